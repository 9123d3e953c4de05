# Envoy as a node's sidecar. It accepts clients as defined in clients.yaml, and sends their calls to the node's port on
# 127.0.0.1. While that node is not ready, it sends them to the other nodes, because a client keeps its connection to
# this Envoy.
node:
  # Envoy requires both fields in order to load other files; they have no other use.
  id: sidecar
  cluster: raftbroker

dynamic_resources:
  lds_config:
    resource_api_version: V3
    path_config_source: {path: /etc/envoy/clients.yaml}

# Begin: for secured nodes. They check permissions, so clients.yaml may pass administration to them.
layered_runtime:
  layers:
    - name: static
      static_layer: {raftbroker.secured: 100}
# End

# Local access only, because the admin port can change Envoy's state. Port 9902 exposes only the Prometheus metrics.
admin:
  address:
    socket_address: {address: 127.0.0.1, port_value: 9901}

# Keeps Envoy within a memory limit of 256 MiB, at the expense of the clients that hold memory without using it. For a
# different limit, scale max_heap_size_bytes.
overload_manager:
  refresh_interval: 0.05s
  # Tracks the streams that buffer at least 16 KiB.
  buffer_factory_config: {minimum_account_to_track_power_of_two: 14}
  resource_monitors:
    - name: envoy.resource_monitors.global_downstream_max_connections
      typed_config:
        "@type": type.googleapis.com/envoy.extensions.resource_monitors.downstream_connections.v3.DownstreamConnectionsConfig
        max_active_downstream_connections: 10000
    - name: &heap envoy.resource_monitors.fixed_heap
      typed_config:
        "@type": type.googleapis.com/envoy.extensions.resource_monitors.fixed_heap.v3.FixedHeapConfig
        max_heap_size_bytes: 201326592
  actions:
    # First close connections that are idle or have not finished their handshake.
    - name: envoy.overload_actions.reduce_timeouts
      triggers:
        - {name: *heap, scaled: {scaling_threshold: 0.3, saturation_threshold: 0.5}}
      typed_config:
        "@type": type.googleapis.com/envoy.config.overload.v3.ScaleTimersOverloadActionConfig
        timer_scale_factors:
          - {timer: HTTP_DOWNSTREAM_CONNECTION_IDLE, min_timeout: 5s}
          - {timer: TRANSPORT_SOCKET_CONNECT, min_timeout: 3s}
    # Then reset the streams that buffer the most.
    - name: envoy.overload_actions.reset_high_memory_stream
      triggers:
        - {name: *heap, scaled: {scaling_threshold: 0.6, saturation_threshold: 0.95}}
    - name: envoy.overload_actions.shrink_heap
      triggers:
        - {name: *heap, threshold: {value: 0.6}}
    # As a last resort, stop accepting new work to protect in-flight calls.
    - name: envoy.overload_actions.stop_accepting_requests
      triggers:
        - {name: *heap, threshold: {value: 1.0}}
  # Envoy resets only HTTP/2 streams, so also abort HTTP/1.1 uploads, which may be large JSON messages.
  loadshed_points:
    - name: envoy.load_shed_points.http1_server_abort_dispatch
      triggers:
        - {name: *heap, threshold: {value: 0.6}}

static_resources:
  listeners:
    - name: metrics
      bypass_overload_manager: true
      address:
        socket_address: {address: 0.0.0.0, port_value: 9902}
      filter_chains:
        - filters:
            - name: envoy.filters.network.http_connection_manager
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: metrics
                http_filters:
                  - name: envoy.filters.http.router
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router
                route_config:
                  virtual_hosts:
                    - name: metrics
                      domains: ["*"]
                      routes:
                        - match: {path: /stats/prometheus}
                          route: {cluster: admin}
  clusters:
    - name: admin
      type: STATIC
      load_assignment:
        cluster_name: admin
        endpoints:
          - lb_endpoints:
              - endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 9901}}}
    - name: nodes
      # Re-resolves the name periodically, because a restarted node may have a new address.
      cluster_type:
        name: envoy.clusters.dns
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.clusters.dns.v3.DnsCluster
          dns_refresh_rate: 5s
          # Both IPv4 and IPv6. The health checks exclude the addresses that do not work.
          dns_lookup_family: ALL
          # Each address is a separate node.
          all_addresses_in_single_endpoint: false
      # Includes the TLS handshake, which takes longer on a busy node. The health checks below detect dead nodes.
      connect_timeout: 5s
      lb_policy: LEAST_REQUEST
      common_lb_config:
        # While at least one node is healthy, unhealthy nodes get no calls. If none is healthy, all get calls: the checks may be wrong.
        healthy_panic_threshold: {value: 1}
      # Each node reports whether it is ready (SERVING), as at /readyz. One failed check is enough, because a false
      # positive only sends new calls to another node. In-flight calls continue.
      health_checks:
        - timeout: 1s
          interval: 1s
          # The check interval for a node with no traffic.
          no_traffic_interval: 1s
          interval_jitter: 0.1s
          unhealthy_threshold: 1
          healthy_threshold: 1
          grpc_health_check: {}
      # Begin: for secured nodes.
      transport_socket:
        name: envoy.transport_sockets.tls
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext
          common_tls_context:
            alpn_protocols: [h2]
            tls_params: {tls_maximum_protocol_version: TLSv1_3}
            tls_certificate_sds_secret_configs:
              - name: proxy
                sds_config:
                  resource_api_version: V3
                  path_config_source: {path: /etc/envoy/proxy-certificate.yaml}
            validation_context_sds_secret_config:
              name: nodes
              sds_config:
                resource_api_version: V3
                path_config_source: {path: /etc/envoy/node-certificates.yaml}
      # End
      per_connection_buffer_limit_bytes: 1048576
      circuit_breakers:
        thresholds:
          # Envoy's default is 1024 concurrent calls, and each subscription is a call. The node has its own limits
          # (limits.…), and its errors name the limit.
          - max_connections: 1024
            max_pending_requests: 10000
            max_requests: 100000
            # At most this percentage of the in-flight calls may be retries, so that retries do not make an outage
            # worse.
            retry_budget: {budget_percent: {value: 20}, min_retry_concurrency: 10}
      typed_extension_protocol_options:
        envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
          "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
          explicit_http_config:
            http2_protocol_options:
              # A frozen or powered-off node does not respond to pings. Its in-flight calls then fail, and clients can
              # retry.
              connection_keepalive: {interval: 3s, timeout: 4s}
              # Clients share these connections. At this number of streams, Envoy opens another connection, before the
              # node would reject streams (limits.maxStreamsPerConnection).
              max_concurrent_streams: 1000
              # Data that a subscriber has not read yet consumes both flow control windows. The connection's window is
              # as large as the windows of all its streams together, so slow subscribers never block the others.
              initial_stream_window_size: 65536
              initial_connection_window_size: 67108864
      load_assignment:
        cluster_name: nodes
        endpoints:
          - lb_endpoints:
              - endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 9091}}}
          # The headless Service has the addresses of all nodes. Outside Kubernetes, list the other nodes here.
          - priority: 1
            lb_endpoints:
              - endpoint: {address: {socket_address: {address: broker-peers, port_value: 9091}}}
