# A single Envoy front proxy for all nodes, instead of a sidecar per node. It accepts clients as defined in
# clients.yaml, and sends their calls to any healthy node, without TLS. n1, n2 and n3 are the host names in
# docker/compose.yaml; elsewhere, replace them with yours. For secured nodes, add the two sections of sidecar.yaml that
# are marked as such.
node:
  # Envoy requires both fields in order to load other files; they have no other use.
  id: front
  cluster: raftbroker

dynamic_resources:
  lds_config:
    resource_api_version: V3
    path_config_source: {path: /etc/envoy/clients.yaml}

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
      # Re-resolves the names periodically, because a restarted node may have a new address.
      cluster_type:
        name: envoy.clusters.dns
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.clusters.dns.v3.DnsCluster
          dns_refresh_rate: 5s
          # Both IPv4 and IPv6. The health checks exclude the addresses that do not work.
          dns_lookup_family: ALL
          # Each address is a separate node.
          all_addresses_in_single_endpoint: false
      connect_timeout: 1s
      # Each running subscription counts as a request, so subscriptions spread evenly over the nodes.
      lb_policy: LEAST_REQUEST
      common_lb_config:
        # While at least one node is healthy, unhealthy nodes get no calls. If none is healthy, all get calls: the checks may be wrong.
        healthy_panic_threshold: {value: 1}
      # Each node reports its readiness (SERVING). Two failed checks take it out of rotation, and one successful check
      # restores it. In-flight calls continue.
      health_checks:
        - timeout: 1s
          interval: 2s
          # The check interval for a node with no traffic.
          no_traffic_interval: 2s
          interval_jitter: 0.2s
          unhealthy_threshold: 2
          healthy_threshold: 1
          grpc_health_check: {}
      # Reacts faster than health checks: a node that refuses connections or breaks calls is ejected for 5 s, and longer
      # the next time. Error responses do not count: UNAVAILABLE mostly means that a shard has lost quorum, and then
      # other nodes cannot help either.
      outlier_detection:
        split_external_local_origin_errors: true
        consecutive_local_origin_failure: 3
        enforcing_consecutive_local_origin_failure: 100
        enforcing_local_origin_success_rate: 0
        enforcing_consecutive_5xx: 0
        enforcing_consecutive_gateway_failure: 0
        enforcing_success_rate: 0
        interval: 1s
        base_ejection_time: 5s
        max_ejection_time: 60s
        # Two of three nodes. The remaining one may be unhealthy, too.
        max_ejection_percent: 67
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
              - endpoint: {address: {socket_address: {address: n1, port_value: 9091}}}
              - endpoint: {address: {socket_address: {address: n2, port_value: 9091}}}
              - endpoint: {address: {socket_address: {address: n3, port_value: 9091}}}
