# Apply this file separately. If it were part of the chart or an overlay, uninstalling would delete the namespace too,
# and with it the volumes that contain the messages.
apiVersion: v1
kind: Namespace
metadata:
  name: raftbroker
  labels:
    # The strictest profile. Nothing here needs more permissions.
    pod-security.kubernetes.io/enforce: restricted
