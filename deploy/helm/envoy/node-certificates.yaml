# Which certificates Envoy accepts from nodes.
resources:
  - "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.Secret
    name: nodes
    validation_context:
      trusted_ca: {filename: /etc/envoy-proxy/ca.crt}
      watched_directory: {path: /etc/envoy-proxy}
      match_typed_subject_alt_names:
        - san_type: URI
          matcher: {contains: /nodes/}
