# Adds an S3 server to compose.yaml, and makes it the cluster's tiered storage:
#   docker compose -f deploy/compose.yaml -f deploy/tiered.yaml up -d --wait
# Topics use it once they set remote.storage.enable=true. See docs/operate/tiered-storage.md.
# The server has one copy of the data and publishes no port. It is meant for trying tiered storage. S3_SECRET_KEY changes its password.
x-node: &node
  depends_on:
    s3: { condition: service_healthy }
  environment:
    MILLRACE_REMOTE_LOG_STORAGE_URL: s3://millrace/cluster?endpoint=http://s3:7070&region=us-east-1&forcePathStyle=true
    AWS_ACCESS_KEY_ID: millrace
    AWS_SECRET_ACCESS_KEY: ${S3_SECRET_KEY:-millrace-secret}
    AWS_EC2_METADATA_DISABLED: "true"

services:
  n1: *node
  n2: *node
  n3: *node
  s3:
    image: versity/versitygw:v1.8.0
    command: ["--health", "/_health", "--keep-alive", "--quiet", "posix", "/buckets"]
    restart: unless-stopped
    mem_limit: 1g
    logging: { driver: json-file, options: { max-size: 20m, max-file: "5" } }
    environment:
      ROOT_ACCESS_KEY: millrace
      ROOT_SECRET_KEY: ${S3_SECRET_KEY:-millrace-secret}
    # Each subdirectory is a bucket, so this mount creates the bucket `millrace`.
    volumes: ["s3:/buckets/millrace"]
    healthcheck: { test: ["CMD", "wget", "-q", "-O", "/dev/null", "http://127.0.0.1:7070/_health"], interval: 2s, retries: 30 }

volumes:
  s3:
