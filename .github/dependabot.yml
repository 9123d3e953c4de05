version: 2
updates:
  # After reviewing a runtime library, record its checksum with ".mvn/libraries/check --accept".
  - package-ecosystem: maven
    directory: /
    schedule: {interval: weekly}
    ignore:
      # Ratis upgrades follow the checklist in docs/design/ratis.md.
      - dependency-name: "org.apache.ratis:*"
  - package-ecosystem: gomod
    directory: /clients/go
    schedule: {interval: weekly}
  - package-ecosystem: pip
    directory: /clients/python
    schedule: {interval: weekly}
  - package-ecosystem: npm
    directory: /clients/node
    schedule: {interval: weekly}
  - package-ecosystem: github-actions
    directories: [/, /.github/actions/java, /.github/actions/setup]
    schedule: {interval: monthly}
