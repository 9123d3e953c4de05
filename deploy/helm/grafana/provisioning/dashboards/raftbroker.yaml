# Loads the dashboards from deploy/helm/grafana. Set RAFTBROKER_DASHBOARDS in Grafana's environment to the path of that
# directory.
apiVersion: 1
providers:
  - name: raftbroker
    folder: RaftBroker
    type: file
    allowUiUpdates: false
    options:
      path: $RAFTBROKER_DASHBOARDS
