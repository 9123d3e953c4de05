# Rejects floods of calls before they are buffered or authenticated. Envoy reloads this file when it changes. To limit
# messages, use publish-rate.yaml.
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
      # The number of token buckets that each limit below keeps, at about 300 bytes each. An evicted bucket starts
      # again with max_tokens.
      max_dynamic_descriptors: 5000
      # No aggregate limit across clients.
      always_consume_default_token_bucket: false
      token_bucket: {max_tokens: 4294967295, tokens_per_fill: 4294967295, fill_interval: 1s}
      # Each limit appears twice, with the same numbers: for clients with a certificate, and for clients without.
      descriptors:
        # Above the message rate in publish-rate.yaml, so that a client is slowed down before it is rejected.
        - entries: [{key: kind, value: publish}, &certificate {key: certificate}]
          token_bucket: &publish {tokens_per_fill: 12000, fill_interval: 1s, max_tokens: 12000}
        - entries: [{key: kind, value: publish}, &no-certificate {key: certificate, value: none}, &address {key: masked_remote_address}]
          token_bucket: *publish
        # The next two limits apply to each method separately, so that a flood of reads cannot block settlements or publishes.
        - entries: [{key: kind, value: read}, &method {key: method}, *certificate]
          token_bucket: &read {tokens_per_fill: 5000, fill_interval: 1s, max_tokens: 10000}
        - entries: [{key: kind, value: read}, *method, *no-certificate, *address]
          token_bucket: *read
        # The burst lets a client reopen all its streams after it has lost its connection.
        - entries: [{key: kind, value: stream}, *method, *certificate]
          token_bucket: &stream {tokens_per_fill: 500, fill_interval: 1s, max_tokens: 3500}
        - entries: [{key: kind, value: stream}, *method, *no-certificate, *address]
          token_bucket: *stream
        # Administration, health, reflection and unknown methods.
        - entries: [{key: kind, value: other}, *certificate]
          token_bucket: &other {tokens_per_fill: 500, fill_interval: 1s, max_tokens: 3500}
        - entries: [{key: kind, value: other}, *no-certificate, *address]
          token_bucket: *other
      # These rules select the limit for a call.
      rate_limits:
        - actions:
            - &is-publish
              header_value_match:
                descriptor_key: kind
                descriptor_value: publish
                headers:
                  - name: ":path"
                    string_match: &publish-methods {safe_regex: {regex: /broker\.Broker/(Publish|PublishBatch|Broadcast|IncIdx)}}
            # Envoy itself sets this header, only if the client has a certificate.
            - &by-certificate {request_headers: {header_name: x-forwarded-client-cert, descriptor_key: certificate}}
        - actions:
            - *is-publish
            - &without-certificate
              header_value_match:
                descriptor_key: certificate
                descriptor_value: none
                expect_match: false
                headers: [{name: x-forwarded-client-cert, present_match: true}]
            - &by-address {masked_remote_address: {v4_prefix_mask_len: 32, v6_prefix_mask_len: 64}}
        - actions:
            - &is-read
              header_value_match:
                descriptor_key: kind
                descriptor_value: read
                headers:
                  - name: ":path"
                    string_match: &read-methods {safe_regex: {regex: /broker\.Broker/(Pull|Settle|Fetch)}}
            - &by-method {request_headers: {header_name: ":path", descriptor_key: method}}
            - *by-certificate
        - actions: [*is-read, *by-method, *without-certificate, *by-address]
        - actions:
            - &is-stream
              header_value_match:
                descriptor_key: kind
                descriptor_value: stream
                headers:
                  - name: ":path"
                    string_match: &stream-methods {safe_regex: {regex: /broker\.Broker/(PublishStream|Subscribe|SubscribeBatches|Consume|Receive)}}
            - *by-method
            - *by-certificate
        - actions: [*is-stream, *by-method, *without-certificate, *by-address]
        - actions:
            - &is-other
              header_value_match:
                descriptor_key: kind
                descriptor_value: other
                headers:
                  - {name: ":path", string_match: *publish-methods, invert_match: true}
                  - {name: ":path", string_match: *read-methods, invert_match: true}
                  - {name: ":path", string_match: *stream-methods, invert_match: true}
            - *by-certificate
        - actions: [*is-other, *without-certificate, *by-address]
