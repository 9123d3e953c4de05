# The certificate with which Envoy connects to nodes. It has no permissions, but nodes believe which certificates Envoy's clients have.
resources:
  - "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.Secret
    name: proxy
    tls_certificate:
      certificate_chain: {filename: /etc/envoy-proxy/tls.crt}
      private_key: {filename: /etc/envoy-proxy/tls.key}
      watched_directory: {path: /etc/envoy-proxy}
