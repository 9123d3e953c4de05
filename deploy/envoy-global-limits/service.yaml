# Example global rate limit configuration for github.com/envoyproxy/ratelimit. Put this file in config/ under the
# directory given by the service's RUNTIME_ROOT and RUNTIME_SUBDIRECTORY variables.
domain: raftbroker
descriptors:
  # Publishes: first for clients without a certificate, counted by address; then for clients with a certificate.
  - key: method
    value: /broker.Broker/Publish
    descriptors:
      - key: certificate
        value: none
        descriptors:
          - key: masked_remote_address
            rate_limit: {unit: second, requests_per_unit: 2000}
      - key: certificate
        rate_limit: {unit: second, requests_per_unit: 2000}
