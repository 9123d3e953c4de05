# The site of the documentation. docs/site builds it.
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
  - Tutorial: getting-started/tutorial.md
  - Guides:
      - Clients: repository/clients/README.md
      - Spring Boot: repository/clients/spring/README.md
      - guides/groups.md
      - Installation: repository/deploy/distribution/README.md
      - operations/security.md
      - operations/cluster.md
      - Upgrade: operations/upgrade.md
      - operations/databases.md
      - operations/backup.md
      - operations/disaster-recovery.md
      - operations/kubernetes.md
      - operations/monitoring.md
      - guides/tracing.md
      - Console: guides/console.md
      - Envoy: operations/envoy.md
  - Reference:
      - reference/api.md
      - reference/configuration.md
      - reference/errors.md
      - reference/limits.md
      - reference/compatibility.md
      - repository/CHANGELOG.md
  - Explanation:
      - getting-started/concepts.md
      - design/comparison.md
      - design/performance.md
      - operations/scaling.md
      - repository/ARCHITECTURE.md
      - design/internals.md
      - design/ratis.md
      - Decisions: [] # hooks.py lists them
      - repository/CONTRIBUTING.md
