# The Prometheus configuration for docker/compose.yaml: like deploy/helm/prometheus/prometheus.yaml, but for the containers.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - raftbroker.rules.yaml

scrape_configs:
  # Each cluster needs its own job, with a name that begins with "raftbroker". Rules and dashboards use it to distinguish clusters.
  - job_name: raftbroker
    static_configs:
      - targets: ["n1:9391", "n2:9391", "n3:9391"]
  - job_name: broker-envoy
    metrics_path: /stats/prometheus
    static_configs:
      - targets: ["envoy:9902"]
