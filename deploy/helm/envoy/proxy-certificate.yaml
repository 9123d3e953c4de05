# Envoy's client certificate for connections to nodes. It has no permissions, but nodes trust the client certificates
# that Envoy forwards.
resources:
  - "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.Secret
    name: proxy
    tls_certificate:
      certificate_chain: {filename: /etc/envoy-proxy/tls.crt}
      private_key: {filename: /etc/envoy-proxy/tls.key}
      watched_directory: {path: /etc/envoy-proxy}
