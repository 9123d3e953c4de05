# The client listener, shared by the sidecar (sidecar.yaml) and front proxy (front.yaml) deployments. Envoy watches this
# file. See docs/operations/envoy.md.
resources:
  - "@type": type.googleapis.com/envoy.config.listener.v3.Listener
    name: clients
    address:
      socket_address: {address: 0.0.0.0, port_value: 8443}
    # Limits the data buffered for a slow connection, and for a call that Envoy may have to retry.
    per_connection_buffer_limit_bytes: 1048576
    filter_chains:
      - transport_socket_connect_timeout: 10s
        transport_socket:
          name: envoy.transport_sockets.tls
          typed_config:
            "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.DownstreamTlsContext
            # Client certificates are optional. Envoy requests one only if client-certificates.yaml trusts a CA.
            require_client_certificate: false
            common_tls_context:
              # gRPC needs HTTP/2. gRPC-web and JSON also work over HTTP/1.1.
              alpn_protocols: [h2, http/1.1]
              tls_params:
                tls_minimum_protocol_version: TLSv1_2
              # Refer to the certificate through a separate file: only then does Envoy load a renewed certificate without a restart.
              tls_certificate_sds_secret_configs:
                - name: server
                  sds_config:
                    resource_api_version: V3
                    path_config_source:
                      path: /etc/envoy/certificate.yaml
              validation_context_sds_secret_config:
                name: clients
                sds_config:
                  resource_api_version: V3
                  path_config_source:
                    path: /etc/envoy/client-certificates.yaml
        filters:
          - name: envoy.filters.network.http_connection_manager
            typed_config:
              "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
              stat_prefix: clients
              codec_type: AUTO
              # Take a client's address from its connection, and ignore its x-forwarded-for header.
              use_remote_address: true
              # Drop any client-supplied x-forwarded-client-cert header, and set it from the verified certificate, if
              # there is one. Nodes and rate limits can therefore trust it.
              forward_client_cert_details: SANITIZE_SET
              set_current_client_cert_details: {subject: true, uri: true}
              normalize_path: true
              path_with_escaped_slashes_action: REJECT_REQUEST
              # No timeout, because a subscription may be idle indefinitely. The pings below detect dead clients, and
              # the routes limit non-streaming calls.
              stream_idle_timeout: 0s
              request_headers_timeout: 10s
              # Half of the node's limit, which leaves room for the client certificate. Larger headers would make the node close the
              # connection that clients share.
              max_request_headers_kb: 8
              common_http_protocol_options:
                # Applies to connections with no active calls.
                idle_timeout: 3600s
                # After this time, the client opens a new connection for further calls, so that clients rebalance across
                # nodes that were added or restarted. In-flight calls and streams continue.
                max_connection_duration: 1800s
              http2_protocol_options:
                # Matches the node's limit: limits.maxStreamsPerConnection plus 4,000 other calls.
                max_concurrent_streams: 5000
                initial_stream_window_size: 262144
                # A throttled stream holds its whole window. This leaves room for other calls beside 63 such streams.
                initial_connection_window_size: 16777216
                connection_keepalive:
                  interval: 30s
                  timeout: 10s
              access_log:
                - name: envoy.access_loggers.stdout
                  # Log every failed call, and this percentage of the others.
                  filter:
                    or_filter:
                      filters:
                        - grpc_status_filter: {statuses: [OK], exclude: true}
                        - runtime_filter: {runtime_key: raftbroker.logged, percent_sampled: {numerator: 0}, use_independent_randomness: true}
                  typed_config:
                    "@type": type.googleapis.com/envoy.extensions.access_loggers.stream.v3.StdoutAccessLog
                    log_format:
                      omit_empty_values: true
                      # One line, written when the call ends.
                      json_format:
                        time: "%START_TIME(%Y-%m-%dT%H:%M:%S.%3fZ)%"
                        method: "%PATH(NQ)%" # without the query, which may contain a token
                        client: "%DOWNSTREAM_REMOTE_ADDRESS%"
                        certificate: "%DOWNSTREAM_PEER_SUBJECT%"
                        grpc_status: "%GRPC_STATUS(SNAKE_STRING)%"
                        http_status: "%RESPONSE_CODE%"
                        flags: "%RESPONSE_FLAGS%"
                        why: "%RESPONSE_CODE_DETAILS%"
                        duration_ms: "%DURATION%"
                        bytes_received: "%BYTES_RECEIVED%"
                        bytes_sent: "%BYTES_SENT%"
                        node: "%UPSTREAM_HOST%"
                        attempts: "%UPSTREAM_REQUEST_ATTEMPT_COUNT%"
              local_reply_config:
                mappers:
                  # Envoy's own errors are plain text. The first mappers give them the form of a node's errors for JSON clients.
                  - filter:
                      metadata_filter:
                        matcher: {filter: raftbroker, path: [{key: problem}], value: {present_match: true}}
                        match_if_key_not_found: false
                    body_format_override:
                      json_format:
                        code: 3
                        message: "%DYNAMIC_METADATA(raftbroker:problem)%" # from json-check
                        details: &malformed
                          - {"@type": type.googleapis.com/google.rpc.ErrorInfo, domain: raftbroker, reason: MALFORMED_REQUEST}
                  - filter:
                      and_filter:
                        filters:
                          - &json
                            or_filter:
                              filters:
                                - header_filter:
                                    header: {name: content-type, string_match: {prefix: application/grpc}, invert_match: true, treat_missing_header_as_empty: true}
                                # The transcoder sets this header when it changes the content type.
                                - header_filter: {header: {name: x-envoy-original-method, present_match: true}}
                          - &limited
                            status_code_filter: {comparison: {op: EQ, value: {default_value: 429, runtime_key: raftbroker.limited}}}
                    body: &advice
                      inline_string: too many calls of this method by this client; try again after a second (docs/operations/envoy.md)
                    body_format_override:
                      json_format:
                        code: 8
                        message: "%LOCAL_REPLY_BODY%"
                        details:
                          - {"@type": type.googleapis.com/google.rpc.ErrorInfo, domain: raftbroker, reason: RATE_LIMITED}
                          - {"@type": type.googleapis.com/google.rpc.RetryInfo, retryDelay: 1s}
                    headers_to_add:
                      - header: {key: retry-after, value: "1"}
                  - filter:
                      and_filter:
                        filters:
                          - *json
                          - status_code_filter: {comparison: {op: EQ, value: {default_value: 404, runtime_key: raftbroker.unknown}}}
                    body_format_override:
                      json_format: {code: 12, message: "there is no such method; POST to /broker.Broker/METHOD, as in /broker.Broker/Publish"}
                  - filter:
                      and_filter:
                        filters:
                          - *json
                          - status_code_filter: {comparison: {op: EQ, value: {default_value: 413, runtime_key: raftbroker.oversized}}}
                    body_format_override:
                      json_format:
                        code: 8
                        message: a JSON request may have at most 12 MiB; send less data
                        details:
                          - {"@type": type.googleapis.com/google.rpc.ErrorInfo, domain: raftbroker, reason: BODY_TOO_LARGE}
                  - filter:
                      and_filter:
                        filters:
                          - *json
                          - or_filter:
                              filters:
                                - &stalled
                                  status_code_filter: {comparison: {op: EQ, value: {default_value: 408, runtime_key: raftbroker.stalled}}}
                                - status_code_filter: {comparison: {op: GE, value: {default_value: 500, runtime_key: raftbroker.failed}}}
                    status_code: 503
                    body_format_override:
                      json_format: {code: 14, message: "%LOCAL_REPLY_BODY%"}
                  - filter: *json
                    body_format_override:
                      json_format: {code: 3, message: "%LOCAL_REPLY_BODY%", details: *malformed}
                  # Envoy responds with 408 if a request stalls, and with 507 if it overflows its buffer while it waits for
                  # a retry. gRPC clients would receive UNKNOWN, which they do not retry. 503 becomes UNAVAILABLE.
                  - filter:
                      or_filter:
                        filters:
                          - *stalled
                          - status_code_filter: {comparison: {op: EQ, value: {default_value: 507, runtime_key: raftbroker.overflowed}}}
                    status_code: 503
                  # The other mappers turn 429 into RESOURCE_EXHAUSTED, with details.
                  # gRPC-web clients: without this, Envoy would convert 429 to UNAVAILABLE.
                  - filter:
                      and_filter:
                        filters:
                          - *limited
                          - header_filter:
                              header: {name: x-grpc-web, present_match: true}
                    status_code: 200
                    body_format_override:
                      text_format_source: {inline_string: ""}
                      content_type: application/grpc
                    headers_to_add:
                      - header: {key: grpc-status, value: "8"}
                      - header: {key: grpc-message, value: too many calls of this method by this client; try again after a second (docs/operations/envoy.md)}
                      - &details
                        header: {key: grpc-status-details-bin, value: "CAgSYXRvbyBtYW55IGNhbGxzIG9mIHRoaXMgbWV0aG9kIGJ5IHRoaXMgY2xpZW50OyB0cnkgYWdhaW4gYWZ0ZXIgYSBzZWNvbmQgKGRvY3Mvb3BlcmF0aW9ucy9lbnZveS5tZCkaRgoodHlwZS5nb29nbGVhcGlzLmNvbS9nb29nbGUucnBjLkVycm9ySW5mbxIaCgxSQVRFX0xJTUlURUQSCnJhZnRicm9rZXIaMAoodHlwZS5nb29nbGVhcGlzLmNvbS9nb29nbGUucnBjLlJldHJ5SW5mbxIECgIIAQ=="}
                  - filter: *limited
                    body: *advice
                    headers_to_add:
                      # The delay in milliseconds for gRPC's built-in retries.
                      - header: {key: grpc-retry-pushback-ms, value: "1000"}
                      - *details
              http_filters:
                - name: envoy.filters.http.cors
                  typed_config:
                    "@type": type.googleapis.com/envoy.extensions.filters.http.cors.v3.Cors
                - name: envoy.filters.http.grpc_web
                  typed_config:
                    "@type": type.googleapis.com/envoy.extensions.filters.http.grpc_web.v3.GrpcWeb
                # The limits precede every filter that parses or buffers a request. When these three files change, Envoy
                # reloads them without a restart and without closing connections.
                - name: limits
                  config_discovery:
                    config_source:
                      resource_api_version: V3
                      path_config_source:
                        path: /etc/envoy/limits.yaml
                        watched_directory: {path: /etc/envoy}
                    type_urls:
                      - type.googleapis.com/envoy.extensions.filters.http.local_ratelimit.v3.LocalRateLimit
                - name: global-limits
                  config_discovery:
                    config_source:
                      resource_api_version: V3
                      path_config_source:
                        path: /etc/envoy/global-limits.yaml
                        watched_directory: {path: /etc/envoy}
                    type_urls:
                      - type.googleapis.com/envoy.extensions.filters.http.local_ratelimit.v3.LocalRateLimit
                      - type.googleapis.com/envoy.extensions.filters.http.ratelimit.v3.RateLimit
                - name: publish-rate
                  config_discovery:
                    config_source:
                      resource_api_version: V3
                      path_config_source:
                        path: /etc/envoy/publish-rate.yaml
                        watched_directory: {path: /etc/envoy}
                    type_urls:
                      - type.googleapis.com/envoy.extensions.filters.http.header_mutation.v3.HeaderMutation
                # The transcoder ignores unknown fields, so a misspelled "body" would publish an empty message, and it decodes
                # plain text as if it were Base64. It also needs memory for each value. This filter buffers nothing, so the
                # node can reject an unauthenticated call while it is still being uploaded. Only the json route enables it.
                - name: json-check
                  disabled: true
                  typed_config:
                    "@type": type.googleapis.com/envoy.extensions.filters.http.lua.v3.Lua
                    default_source_code:
                      inline_string: |
                        -- The transcoder's descriptor set, so that both know the same fields.
                        local DESCRIPTORS = "/etc/envoy-contract/raftbroker.protoset"
                        local TYPE_BYTES = 12
                        local MAX_VALUES = 200000
                        local MAX_TRAILING_BYTES = 8 -- room for a line break, but not for a message
                        local NOT_JSON = '!"!"!' -- invalid both inside and outside a string

                        -- Decodes a descriptor, which has only varints and strings. Returns a list of values per field number.
                        local function decode(bytes)
                          local fields, at = setmetatable({}, {__index = function() return {} end}), 1
                          local function varint()
                            local byte = bytes:byte(at)
                            at = at + 1
                            return byte < 128 and byte or byte - 128 + 128 * varint()
                          end
                          while at <= #bytes do
                            local tag, value = varint(), varint()
                            if tag % 8 == 2 then value, at = bytes:sub(at, at + value - 1), at + value end
                            local number = math.floor(tag / 8)
                            fields[number] = fields[number]
                            table.insert(fields[number], value)
                          end
                          return fields
                        end

                        -- The message types by name, and the request types by path. The numbers are those of descriptor.proto.
                        -- A map's entry type is nested, and so stays unknown: any key is allowed.
                        local types, requests = {}, {}
                        for _, encoded in ipairs(decode(assert(io.open(DESCRIPTORS, "rb")):read("*a"))[1]) do
                          local file = decode(encoded)
                          for _, encoded in ipairs(file[4]) do
                            local message, fields, names = decode(encoded), {}, {}
                            for _, encoded in ipairs(message[2]) do
                              local field = decode(encoded)
                              local name = field[10][1]
                              fields[name] = {name = name, is_bytes = field[5][1] == TYPE_BYTES, type = field[6][1]}
                              fields[field[1][1]] = fields[name]
                              table.insert(names, name)
                            end
                            types["." .. file[2][1] .. "." .. message[1][1]] = {fields = fields, names = table.concat(names, " ")}
                          end
                          for _, encoded in ipairs(file[6]) do
                            local service = decode(encoded)
                            for _, encoded in ipairs(service[2]) do
                              local method = decode(encoded)
                              requests["/" .. file[2][1] .. "." .. service[1][1] .. "/" .. method[1][1]] =
                                {type = types[method[2][1]], is_stream = method[5][1] == 1}
                            end
                          end
                        end

                        local function publishes(type)
                          for _, field in pairs(type and type.fields or {}) do
                            if publishes(types[field.type]) then return true end
                          end
                          return type == types[".broker.PublishRequest"]
                        end

                        -- Checks a string for canonical Base64 (RFC 4648, sections 3.5 and 4), piece by piece.
                        local function base64_check()
                          local length, tail, is_valid = 0, "", true
                          local function add(piece)
                            -- Many encoders escape these three characters.
                            if piece:find("\\", 1, true) then
                              piece = piece:gsub("\\/", "/"):gsub("\\u002[fF]", "/"):gsub("\\u002[bB]", "+"):gsub("\\u003[dD]", "=")
                            end
                            is_valid = is_valid and piece:find(tail:find("=$") and "^=*$" or "^[A-Za-z0-9+/]*=*$")
                            length, tail = length + #piece, (tail .. piece:sub(-4)):sub(-4)
                          end
                          local function passes()
                            return is_valid and length % 4 == 0 and
                              (not tail:find("=") or tail:find("^.[AQgw]==$") or tail:find("^..[AEIMQUYcgkosw048]=$"))
                          end
                          return {add = add, passes = passes}
                        end

                        -- Returns a function that takes consecutive chunks and the number of bytes still to come, and returns the first problem.
                        -- The transcoder checks the rest of the syntax.
                        local function scanner(request)
                          local is_strict = publishes(request.type)
                          -- expected[depth] is the type of the objects at that depth of the current field.
                          local expected, depth, values, seen = {request.type}, 0, 0, {}
                          local key, in_string, field, base64, rest, is_complete = "", false, nil, nil, "", false

                          local function on_quote()
                            in_string = not in_string
                            if in_string then
                              key, base64 = "", field and field.is_bytes and base64_check()
                            elseif base64 and not base64.passes() then
                              return "'" .. field.name .. "' is not Base64 with padding and without line breaks; " ..
                                "encode text first, as in: printf %s 'hello world' | base64 -w0"
                            end
                          end
                          local function on_key()
                            local type = expected[depth]
                            field = type and type.fields[key]
                            expected[depth + 1] = field and types[field.type]
                            if not (is_strict and type) then return end
                            if not field then return "unknown field '" .. key:gsub("[^%w_-]", "?") .. "'; use one of: " .. type.names end
                            if seen[depth][field] then return "the field '" .. field.name .. "' occurs twice; send it once" end
                            seen[depth][field] = true
                          end
                          local function on_token(token)
                            if token == '"' then return on_quote()
                            elseif in_string then
                              key = "?"
                              return not token:find('^\\["\\/bfnrtu]') and "a string has an invalid escape; write a backslash as \\\\"
                            elseif token == ":" then return on_key()
                            elseif token == "'" then return "JSON strings need double quotes"
                            elseif token == "n" then return is_strict and not field and "a list element or a header is null; omit it"
                            elseif token == "{" then
                              depth = depth + 1
                              seen[depth] = expected[depth] and {}
                            elseif token == "}" then
                              depth = depth - 1
                              is_complete = depth == 0 and not request.is_stream
                            elseif token == "," then values = values + 1
                            elseif field and field.is_bytes then return "'" .. field.name .. "' must be a string"
                            end
                            key, field = "", nil
                            if values > MAX_VALUES then return "the request has more than " .. MAX_VALUES .. " values; send smaller requests" end
                          end

                          return function(chunk, remaining)
                            local json, at = rest .. chunk, 1
                            rest = ""
                            while not is_complete do
                              local found
                              if in_string and base64 then -- in one piece, up to the quote or to an incomplete escape
                                local last = json:sub(-5)
                                found = json:find('"', at, true) or #json - #last + (last:find("\\u?%x?%x?%x?$") or #last + 1)
                                base64.add(json:sub(at, found - 1))
                                if json:sub(found, found) ~= '"' then rest = json:sub(found) return end
                              else
                                found = json:find(in_string and '["\\]' or "[\"'{}:,%[n]", at) or #json + 1
                                if in_string and #key < 64 then key = key .. json:sub(at, math.min(found - 1, at + 63)) end
                              end
                              at = found + (json:sub(found, found) == "\\" and 2 or 1)
                              if at > #json + 1 then rest = json:sub(found) return end
                              local problem = on_token(json:sub(found, at - 1))
                              if problem then return problem end
                            end
                            -- The transcoder ignores the chunks after the end of a request, so this is the last chance to reject them.
                            if json:find("%S", at) or remaining > MAX_TRAILING_BYTES then
                              return "the request continues after its first object; send one, without trailing spaces, or use PublishBatch"
                            end
                          end
                        end

                        function envoy_on_request(call)
                          local scan, problem = scanner(requests[call:headers():get(":path")] or {}), nil
                          local remaining = tonumber(call:headers():get("content-length")) or 0
                          for chunk in call:bodyChunks() do
                            remaining = remaining - chunk:length()
                            problem = problem or scan(chunk:getBytes(0, chunk:length()), remaining)
                            -- A script cannot respond once the headers have passed, so make the transcoder respond.
                            if problem then
                              call:streamInfo():dynamicMetadata():set("raftbroker", "problem", problem)
                              chunk:setBytes(NOT_JSON)
                            end
                          end
                        end
                # Accepts protobuf's JSON form (https://protobuf.dev/programming-guides/json) at POST /broker.Broker/METHOD.
                - name: envoy.filters.http.grpc_json_transcoder
                  typed_config:
                    "@type": type.googleapis.com/envoy.extensions.filters.http.grpc_json_transcoder.v3.GrpcJsonTranscoder
                    # The protobuf descriptor set, generated by the proto/ build.
                    proto_descriptor: /etc/envoy-contract/raftbroker.protoset
                    services: [broker.Broker]
                    auto_mapping: true
                    convert_grpc_status: true
                    request_validation_options: {reject_unknown_method: true, reject_unknown_query_parameters: true}
                    # Fits the highest configurable body size limit (8 MiB) in Base64.
                    max_request_body_size: &json-bytes 12582912
                    max_response_body_size: *json-bytes
                    print_options:
                      # Stream subscription messages as they arrive, one per line.
                      stream_newline_delimited: true
                # The node needs a client's intermediate CAs, but no header formatter provides them. In x-forwarded-client-cert,
                # they would let a client vary its rate limit key.
                - name: certificate-chain
                  typed_config:
                    "@type": type.googleapis.com/envoy.extensions.filters.http.lua.v3.Lua
                    default_source_code:
                      inline_string: |
                        -- The node's limit, less the headers that the router adds. HTTP/2 counts 32 extra bytes per header.
                        local MAX_HEADER_BYTES = 15 * 1024

                        function envoy_on_request(call)
                          local info = call:streamInfo()
                          local tls = info:downstreamSslConnection()
                          if not (tls and tls:peerCertificatePresented()) then return end
                          -- A client can append any certificates to its chain, so forward only those that fit.
                          local room = MAX_HEADER_BYTES
                          for name, value in pairs(call:headers()) do room = room - #name - #value - 32 end
                          local chain = tls:urlEncodedPemEncodedPeerCertificateChain():sub(1, math.max(room, 0)):match("^.*END%%20CERTIFICATE%-%-%-%-%-")
                          info:dynamicMetadata():set("raftbroker", "chain", chain or tls:urlEncodedPemEncodedPeerCertificate())
                        end
                - name: envoy.filters.http.router
                  typed_config:
                    "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router
              route_config:
                name: clients
                # Forward the client's certificate chain to the node. A client must not be able to set this header
                # itself.
                request_headers_to_remove: [raftbroker-client-certificate]
                request_headers_to_add:
                  - header: {key: raftbroker-client-certificate, value: "%DYNAMIC_METADATA(raftbroker:chain)%"}
                    append_action: OVERWRITE_IF_EXISTS_OR_ADD
                virtual_hosts:
                  - name: clients
                    domains: ["*"]
                    typed_per_filter_config:
                      envoy.filters.http.cors:
                        "@type": type.googleapis.com/envoy.extensions.filters.http.cors.v3.CorsPolicy
                        # Allowed CORS origins. None by default. For example:
                        #   - exact: https://console.example
                        allow_origin_string_match: []
                        allow_methods: POST
                        allow_headers: content-type,x-grpc-web,x-user-agent,grpc-timeout,authorization,traceparent,tracestate,baggage
                        expose_headers: grpc-status,grpc-message,grpc-status-details-bin,retry-after
                        max_age: "600"
                    # Only client-facing services are routed. Peer RPCs are not exposed.
                    routes:
                      # Reads are idempotent, so retry after any failure, on another node if possible.
                      - name: fetch
                        match:
                          path: /broker.Broker/Fetch
                          headers: &grpc
                            - name: content-type
                              # The transcoder would treat any other suffix as JSON, without json-check.
                              string_match: {safe_regex: {regex: 'application/grpc(\+.*|-web(-text)?(\+proto)?)?'}}
                        route:
                          cluster: nodes
                          # No timeout here: the node enforces call deadlines.
                          timeout: 0s
                          idle_timeout: 60s
                          retry_policy:
                            retry_on: connect-failure,refused-stream,reset,unavailable
                            num_retries: 2
                            retry_back_off: &pause {base_interval: 0.025s, max_interval: 0.25s}
                            retry_host_predicate: &another-node
                              - name: envoy.retry_host_predicates.previous_hosts
                                typed_config:
                                  "@type": type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate
                            # In a sidecar, remote nodes have a lower priority than the local node.
                            retry_priority: &other-priority
                              name: envoy.retry_priorities.previous_priorities
                              typed_config:
                                "@type": type.googleapis.com/envoy.extensions.retry.priority.previous_priorities.v3.PreviousPrioritiesConfig
                                update_frequency: 1
                            host_selection_retry_max_attempts: 3
                      # Streams may run indefinitely.
                      - name: streams
                        match:
                          safe_regex: {regex: /broker\.Broker/(Subscribe|SubscribeBatches|PublishStream|Consume|Receive|Pull)}
                          headers: *grpc
                        route:
                          cluster: nodes
                          timeout: 0s
                          idle_timeout: 0s
                          retry_policy: &if-unsent
                            # Retry only calls that cannot have reached a node: no connection, or a refused stream. A
                            # publish that was sent may have been committed. Envoy cannot see whether it has an
                            # idempotency_key, so the client must retry it.
                            retry_on: connect-failure,refused-stream
                            num_retries: 2
                            retry_back_off: *pause
                            retry_host_predicate: *another-node
                            retry_priority: *other-priority
                            host_selection_retry_max_attempts: 3
                      - name: broker
                        match: {prefix: /broker.Broker/, headers: *grpc}
                        route:
                          cluster: nodes
                          timeout: 0s
                          idle_timeout: 60s
                          retry_policy: *if-unsent
                      # Only if the nodes check permissions (sidecar.yaml).
                      - name: admin
                        match:
                          prefix: /broker.admin.Admin/
                          headers: *grpc
                          runtime_fraction: {runtime_key: raftbroker.secured, default_value: {numerator: 0}}
                        route: {cluster: nodes, timeout: 0s, idle_timeout: 60s, retry_policy: *if-unsent}
                      - name: health
                        match: {prefix: /grpc.health.v1.Health/, headers: *grpc}
                        route: &without-end {cluster: nodes, timeout: 0s, idle_timeout: 0s, retry_policy: *if-unsent}
                      - name: reflection
                        match: {prefix: /grpc.reflection., headers: *grpc}
                        route: *without-end
                      # CORS preflight requests. Envoy accepts them if the origin is listed above.
                      - name: may-i
                        match:
                          prefix: /broker.Broker/
                          headers:
                            - name: ":method"
                              string_match: {exact: OPTIONS}
                        route: {cluster: nodes, timeout: 5s}
                      # A JSON request matches this route until it is transcoded, and then a route above. It must not be a
                      # direct response, for which the CORS filter would add no headers.
                      - name: json
                        match:
                          prefix: /broker.Broker/
                          headers:
                            - name: content-type
                              string_match: {prefix: application/json}
                            # The transcoder accepts other spellings, which the limits and json-check would not recognize.
                            - name: ":path"
                              string_match: {safe_regex: {regex: '/broker\.Broker/[A-Za-z]+'}}
                        request_body_buffer_limit: *json-bytes
                        typed_per_filter_config:
                          json-check:
                            "@type": type.googleapis.com/envoy.extensions.filters.http.lua.v3.LuaPerRoute
                        route: {cluster: nodes, idle_timeout: 60s}
                      # Pages of any origin can send other content types without a preflight request. So do not accept them as JSON.
                      - name: no-such-content
                        match: {prefix: /broker.Broker/}
                        typed_per_filter_config:
                          envoy.filters.http.grpc_json_transcoder:
                            "@type": type.googleapis.com/envoy.config.route.v3.FilterConfig
                            disabled: true
                        direct_response:
                          status: 415
                          body: {inline_string: "POST to /broker.Broker/METHOD, without a query, with content-type application/json, application/grpc or application/grpc-web\n"}
