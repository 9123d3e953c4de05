# Global rate limits shared by all Envoy instances. For each call, Envoy queries a rate limit service. Replaces the file
# of the same name in deploy/helm/envoy. The limits are configured in the service; service.yaml is an example.
resources:
  - "@type": type.googleapis.com/envoy.config.core.v3.TypedExtensionConfig
    name: global-limits
    typed_config:
      "@type": type.googleapis.com/envoy.extensions.filters.http.ratelimit.v3.RateLimit
      domain: raftbroker
      rate_limited_as_resource_exhausted: true
      # If the service does not respond in time, calls are allowed, and only the local rate limits apply (limits.yaml).
      # If set to true, calls fail while the service is down.
      failure_mode_deny: false
      # Timeout for the rate limit service's response.
      timeout: 0.1s
      rate_limit_service:
        transport_api_version: V3
        grpc_service:
          # Google's gRPC client needs no cluster in sidecar.yaml or front.yaml. No TLS, because the service is in the nodes' network.
          google_grpc:
            target_uri: dns:///ratelimit:8081
            stat_prefix: ratelimit
      # Counts calls by method, and identifies clients as limits.yaml does.
      rate_limits:
        - actions:
            - &method {request_headers: {header_name: ":path", descriptor_key: method}}
            - {request_headers: {header_name: x-forwarded-client-cert, descriptor_key: certificate}}
        - actions:
            - *method
            - header_value_match:
                descriptor_key: certificate
                descriptor_value: none
                expect_match: false
                headers: [{name: x-forwarded-client-cert, present_match: true}]
            - {masked_remote_address: {v4_prefix_mask_len: 32, v6_prefix_mask_len: 64}}
