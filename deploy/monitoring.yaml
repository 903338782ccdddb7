# Prometheus (127.0.0.1:9090) and Grafana (127.0.0.1:3000, admin/admin) for the cluster of compose.yaml:
#   docker compose -f deploy/compose.yaml -f deploy/monitoring.yaml up -d --wait
services:
  prometheus:
    image: prom/prometheus:v3.5.0
    restart: unless-stopped
    ports: ["127.0.0.1:${PROMETHEUS_PORT:-9090}:9090"]
    configs:
      - { source: prometheus, target: /etc/prometheus/prometheus.yml }
      - { source: alerts, target: /etc/prometheus/alerts.yaml }
    volumes: ["prometheus:/prometheus"]
  grafana:
    image: grafana/grafana:12.1.0
    restart: unless-stopped
    ports: ["127.0.0.1:${GRAFANA_PORT:-3000}:3000"]
    environment:
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/millrace.json
    configs:
      - { source: datasource, target: /etc/grafana/provisioning/datasources/millrace.yaml }
      - { source: dashboards, target: /etc/grafana/provisioning/dashboards/millrace.yaml }
      - { source: dashboard, target: /etc/grafana/dashboards/millrace.json }
    volumes: ["grafana:/var/lib/grafana"]

configs:
  alerts: { file: ./alerts.yaml }
  dashboard: { file: ./dashboard.json }
  prometheus:
    content: |
      global: { scrape_interval: 10s, evaluation_interval: 10s }
      rule_files: [/etc/prometheus/alerts.yaml]
      scrape_configs:
        - job_name: millrace
          static_configs:
            - targets: ["n1:${MILLRACE_HTTP_1:-29092}", "n2:${MILLRACE_HTTP_2:-29093}", "n3:${MILLRACE_HTTP_3:-29094}"]
  datasource:
    content: |
      apiVersion: 1
      datasources:
        - name: Prometheus
          uid: millrace
          type: prometheus
          url: http://prometheus:9090
          isDefault: true
          # The scrape interval, from which Grafana derives the window of rate().
          jsonData: { timeInterval: 10s }
  dashboards:
    content: |
      apiVersion: 1
      providers:
        - { name: millrace, type: file, options: { path: /etc/grafana/dashboards } }

volumes:
  prometheus:
  grafana:
