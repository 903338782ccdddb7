# Prometheus (127.0.0.1:9090), Alertmanager (127.0.0.1:9089) and Grafana (127.0.0.1:3000, admin/admin) for the cluster of compose.yaml:
#   docker compose -f deploy/compose.yaml -f deploy/monitoring.yaml up -d --wait
# ALERT_URL says where alerts go: https://HOST/PATH for a webhook, or smtp://USER:PASSWORD@HOST:PORT/RECIPIENT for e-mail.
# PROMETHEUS_TARGETS lists further nodes, such as n4:29095.
x-service: &service
  restart: unless-stopped
  mem_limit: 1g
  logging: { driver: json-file, options: { max-size: 20m, max-file: "5" } }

services:
  prometheus:
    <<: *service
    image: prom/prometheus:v3.5.0
    ports: ["127.0.0.1:${PROMETHEUS_PORT:-9090}:9090"]
    configs:
      - { source: prometheus, target: /etc/prometheus/prometheus.yml }
      - { source: alerts, target: /etc/prometheus/alerts.yaml }
    volumes: ["prometheus:/prometheus"]
  alertmanager:
    <<: *service
    image: prom/alertmanager:v0.28.1
    entrypoint: ["/bin/sh", "/etc/alertmanager/start.sh"]
    command: ["--storage.path=/alertmanager", "--web.external-url=http://127.0.0.1:${ALERTMANAGER_PORT:-9089}"]
    ports: ["127.0.0.1:${ALERTMANAGER_PORT:-9089}:9093"]
    environment:
      ALERT_URL: ${ALERT_URL:-}
    configs: [{ source: alertmanager, target: /etc/alertmanager/start.sh }]
    volumes: ["alertmanager:/alertmanager"]
    healthcheck: { test: ["CMD", "amtool", "--alertmanager.url=http://127.0.0.1:9093", "config", "show"], interval: 5s }
  grafana:
    <<: *service
    image: grafana/grafana:12.1.0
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
  alertmanager: { file: ./alertmanager.sh }
  dashboard: { file: ./dashboard.json }
  prometheus:
    content: |
      global: { scrape_interval: 10s, evaluation_interval: 10s }
      rule_files: [/etc/prometheus/alerts.yaml]
      alerting: { alertmanagers: [{ static_configs: [{ targets: ["alertmanager:9093"] }] }] }
      scrape_configs:
        - job_name: millrace
          static_configs:
            - targets: ["n1:${MILLRACE_HTTP_1:-29092}", "n2:${MILLRACE_HTTP_2:-29093}", "n3:${MILLRACE_HTTP_3:-29094}", ${PROMETHEUS_TARGETS:-}]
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
  alertmanager:
  grafana:
