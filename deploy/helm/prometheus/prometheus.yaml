# Prometheus configuration for a ./quickstart cluster on the same machine. From the repository root:
#
#   prometheus --config.file=deploy/helm/prometheus/prometheus.yaml --storage.tsdb.path=target/prometheus
#
# For other clusters, change the targets. See docs/operations/monitoring.md.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - raftbroker.rules.yaml

scrape_configs:
  # Each cluster needs its own job, with a name that begins with "raftbroker". Rules and dashboards use it to distinguish clusters.
  - job_name: raftbroker
    static_configs:
      - targets: ["127.0.0.1:9391", "127.0.0.1:9392", "127.0.0.1:9393"]
