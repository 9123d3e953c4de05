# Which client certificates Envoy trusts. By default none, and Envoy does not ask clients for a certificate. To identify
# clients by their certificates, put your CA certificates in ca.crt, next to Envoy's own certificate, and replace the
# last line with
#   validation_context: {trusted_ca: {filename: /etc/envoy-tls/ca.crt}, watched_directory: {path: /etc/envoy-tls}}
# Envoy still identifies clients without a certificate by their address. It closes the connection if a certificate is not valid.
resources:
  - "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.Secret
    name: clients
    validation_context: {}
