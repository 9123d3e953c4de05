# Per-client rate limits for each method. Envoy reloads this file when it changes.
#
# A client is identified by its certificate, if Envoy has verified one (client-certificates.yaml), or else by its
# address. For IPv6, the /64 prefix is used, because a client usually owns the whole prefix. Tokens in headers do not
# identify clients: they are not verified at this point, so a client could invent a new one for each call.
#
# tokens_per_fill is the rate in calls per second, and max_tokens is the burst size. Each Envoy counts separately: with
# three sidecars, a client that uses all of them gets three times the limit. See global-limits.yaml for limits shared by
# all instances.
resources:
  - "@type": type.googleapis.com/envoy.config.core.v3.TypedExtensionConfig
    name: limits
    typed_config:
      "@type": type.googleapis.com/envoy.extensions.filters.http.local_ratelimit.v3.LocalRateLimit
      stat_prefix: clients
      filter_enabled: &always {default_value: {numerator: 100, denominator: HUNDRED}}
      filter_enforced: *always
      # Sets the gRPC status of rejected calls. clients.yaml defines the rest of the response.
      rate_limited_as_resource_exhausted: true
      # The number of recent clients that each limit below tracks, at about 300 bytes each. An evicted client starts
      # again with max_tokens.
      max_dynamic_descriptors: 5000
      # No aggregate limit across clients.
      always_consume_default_token_bucket: false
      token_bucket: {max_tokens: 4294967295, tokens_per_fill: 4294967295, fill_interval: 1s}
      # Each limit appears twice, with the same numbers: for clients with a certificate, and for clients without.
      descriptors:
        - entries: [{key: method, value: /broker.Broker/Publish}, &certificate {key: certificate}]
          token_bucket: &publish {tokens_per_fill: 2000, fill_interval: 1s, max_tokens: 4000}
        - entries: [{key: method, value: /broker.Broker/Publish}, &no-certificate {key: certificate, value: none}, &address {key: masked_remote_address}]
          token_bucket: *publish
        # Up to limits.maxBatchMessages (10,000) messages each.
        - entries: [{key: method, value: /broker.Broker/PublishBatch}, *certificate]
          token_bucket: &publish-batch {tokens_per_fill: 200, fill_interval: 1s, max_tokens: 400}
        - entries: [{key: method, value: /broker.Broker/PublishBatch}, *no-certificate, *address]
          token_bucket: *publish-batch
        # Counts opened streams, not the messages on them. Each library client publishes on one stream; limit its
        # messages with a tenant quota (docs/operations/envoy.md).
        - entries: [{key: method, value: /broker.Broker/PublishStream}, *certificate]
          token_bucket: &publish-stream {tokens_per_fill: 100, fill_interval: 1s, max_tokens: 1000}
        - entries: [{key: method, value: /broker.Broker/PublishStream}, *no-certificate, *address]
          token_bucket: *publish-stream
        # Counts opened subscriptions. max_tokens is higher, so that a client can reopen all its subscriptions after it lost its connection.
        - entries: [{key: method, value: /broker.Broker/Subscribe}, *certificate]
          token_bucket: &subscribe {tokens_per_fill: 100, fill_interval: 1s, max_tokens: 1000}
        - entries: [{key: method, value: /broker.Broker/Subscribe}, *no-certificate, *address]
          token_bucket: *subscribe
        - entries: [{key: method, value: /broker.Broker/SubscribeBatches}, *certificate]
          token_bucket: *subscribe
        - entries: [{key: method, value: /broker.Broker/SubscribeBatches}, *no-certificate, *address]
          token_bucket: *subscribe
        - entries: [{key: method, value: /broker.Broker/Fetch}, *certificate]
          token_bucket: &fetch {tokens_per_fill: 5000, fill_interval: 1s, max_tokens: 10000}
        - entries: [{key: method, value: /broker.Broker/Fetch}, *no-certificate, *address]
          token_bucket: *fetch
        # Used by browser and Pull workers. Each worker has one call in flight, with up to 1,000 settlements.
        - entries: [{key: method, value: /broker.Broker/Settle}, *certificate]
          token_bucket: &settle {tokens_per_fill: 1000, fill_interval: 1s, max_tokens: 2000}
        - entries: [{key: method, value: /broker.Broker/Settle}, *no-certificate, *address]
          token_bucket: *settle
        - entries: [{key: method, value: /broker.Broker/Pull}, *certificate]
          token_bucket: *settle
        - entries: [{key: method, value: /broker.Broker/Pull}, *no-certificate, *address]
          token_bucket: *settle
        # Broadcast, IncIdx, Consume, Receive, health, reflection and unknown methods, counted together.
        - entries: [{key: method, value: other}, *certificate]
          token_bucket: &other {tokens_per_fill: 200, fill_interval: 1s, max_tokens: 400}
        - entries: [{key: method, value: other}, *no-certificate, *address]
          token_bucket: *other
      # These rules select the limit for a call.
      rate_limits:
        - actions:
            - &method {request_headers: {header_name: ":path", descriptor_key: method}}
            # Envoy itself sets this header, only if the client has a certificate.
            - &by-certificate {request_headers: {header_name: x-forwarded-client-cert, descriptor_key: certificate}}
        - actions:
            - *method
            - &without-certificate
              header_value_match:
                descriptor_key: certificate
                descriptor_value: none
                expect_match: false
                headers: [{name: x-forwarded-client-cert, present_match: true}]
            - &by-address {masked_remote_address: {v4_prefix_mask_len: 32, v6_prefix_mask_len: 64}}
        - actions:
            - &other-method
              header_value_match:
                descriptor_key: method
                descriptor_value: other
                expect_match: false
                headers:
                  - name: ":path"
                    string_match:
                      safe_regex: {regex: /broker\.Broker/(Publish|PublishBatch|PublishStream|Subscribe|SubscribeBatches|Settle|Pull|Fetch)}
            - *by-certificate
        - actions: [*other-method, *without-certificate, *by-address]
