# The publish rate of each client on each node, for all ways to publish together. Envoy reloads this file when it changes.
#
# Envoy cannot count the messages in a batch or stream, so it states the limit, and the node delays the client's
# messages accordingly. 0 means no limit. With Helm, set envoy.publishRate instead.
resources:
  - "@type": type.googleapis.com/envoy.config.core.v3.TypedExtensionConfig
    name: publish-rate
    typed_config:
      "@type": type.googleapis.com/envoy.extensions.filters.http.header_mutation.v3.HeaderMutation
      mutations:
        request_mutations:
          - append:
              header: {key: raftbroker-messages-per-second, value: "10000"}
              append_action: OVERWRITE_IF_EXISTS_OR_ADD
          - append:
              header: {key: raftbroker-bytes-per-second, value: "32MiB"}
              append_action: OVERWRITE_IF_EXISTS_OR_ADD
