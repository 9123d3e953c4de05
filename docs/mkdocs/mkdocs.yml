# The documentation site. docs/site builds it.
site_name: RaftBroker
site_description: A clustered gRPC message broker that never loses an acknowledged message
docs_dir: ..
site_dir: ../../target/site
# Links in HTML, which MkDocs does not rewrite, then work as in the repository.
use_directory_urls: false
exclude_docs: |
  /mkdocs/
  /site
hooks: [hooks.py]
extra_css: [site.css]

strict: true
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

theme:
  name: material
  font: false # the theme's fonts come from another host
  features: [navigation.sections, navigation.footer, search.highlight, content.code.copy]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default}
    - {media: "(prefers-color-scheme: dark)", scheme: slate}

plugins:
  - search:
      # Also splits at dots, so that "shards" finds cluster.shards.
      separator: '[\s\-,:;=()\[\]"`/]+|\.(?!\d)'

markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      # The anchors that LinksTest expects.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}

# A path that begins with "repository/" is a file outside docs; see hooks.py.
nav:
  - Home: index.md
  - Getting started:
      - Installation: getting-started/installation.md
      - getting-started/tutorial.md
      - getting-started/concepts.md
      - Java: getting-started/java.md
      - Spring Boot: repository/clients/spring/README.md
      - Go: getting-started/go.md
      - Python: getting-started/python.md
      - Node.js: getting-started/node.md
      - repository/examples/README.md
  - Guides:
      - guides/delivery-guarantees.md
      - guides/groups.md
      - guides/retention.md
      - guides/backpressure.md
      - guides/outbox.md
      - guides/event-sourcing.md
      - guides/browser.md
      - guides/grpc.md
      - guides/console.md
      - guides/tracing.md
  - Operations:
      - operations/production-checklist.md
      - operations/high-availability.md
      - Tarball and systemd: repository/deploy/distribution/README.md
      - operations/kubernetes.md
      - operations/security.md
      - operations/envoy.md
      - operations/proxies.md
      - operations/databases.md
      - operations/cluster.md
      - operations/membership.md
      - operations/scaling.md
      - operations/upgrade.md
      - operations/backup.md
      - operations/disaster-recovery.md
      - operations/monitoring.md
      - operations/troubleshooting.md
      - Runbooks:
          - Nodes: operations/runbooks/nodes.md
          - Replication: operations/runbooks/replication.md
          - Storage: operations/runbooks/storage.md
          - Performance: operations/runbooks/performance.md
          - Requests: operations/runbooks/requests.md
          - Consumers: operations/runbooks/consumers.md
  - Reference:
      - reference/api.md
      - reference/admin-api.md
      - Client libraries:
          - Overview: repository/clients/README.md
          - Java: repository/clients/java/README.md
          - Go: repository/clients/go/README.md
          - Python: repository/clients/python/README.md
          - Node.js: repository/clients/node/README.md
      - reference/configuration.md
      - reference/errors.md
      - reference/metrics.md
      - reference/limits.md
      - reference/compatibility.md
      - reference/fault-report.md
      - repository/CHANGELOG.md
  - Design:
      - repository/ARCHITECTURE.md
      - design/internals.md
      - design/publisher.md
      - design/ratis.md
      - design/performance.md
      - design/comparison.md
      - Decisions: [] # hooks.py lists them
      - repository/CONTRIBUTING.md
