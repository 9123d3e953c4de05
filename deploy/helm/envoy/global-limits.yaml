# Global rate limits shared by all Envoy instances, enforced by a rate limit service. By default there are none: this
# filter allows all calls. The component deploy/envoy-global-limits replaces this file.
resources:
  - "@type": type.googleapis.com/envoy.config.core.v3.TypedExtensionConfig
    name: global-limits
    typed_config:
      "@type": type.googleapis.com/envoy.extensions.filters.http.local_ratelimit.v3.LocalRateLimit
      stat_prefix: none
