# For a Grafana instance with no Prometheus data source yet. Set PROMETHEUS_URL in Grafana's environment, for example to
# http://127.0.0.1:9090
apiVersion: 1
datasources:
  - name: Prometheus
    type: prometheus
    access: proxy
    url: $PROMETHEUS_URL
    isDefault: true
    jsonData:
      # Matches the scrape interval in deploy/helm/prometheus/prometheus.yaml; $__rate_interval is derived from it.
      timeInterval: 15s
