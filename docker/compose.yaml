# Three RaftBroker nodes on one machine. From the repository root:
#
#   docker compose -f docker/compose.yaml up --build --wait   builds, starts, and returns when all services are ready
#   docker compose -f docker/compose.yaml --profile '*' down  stops and keeps the data; --volumes deletes the data
#
# Profiles add services; specify each one before "up":
#
#   --profile envoy        Envoy in front of the nodes
#   --profile monitoring   Prometheus and Grafana
#   --profile databases    Cassandra and PostgreSQL. The nodes use them if BROKER_ARCHIVE_ENABLED=true is set at every start
#
# From this machine, clients reach node N at 127.0.0.1:909N; its metrics and health are at 127.0.0.1:939N. Only brokerctl cluster does
# not work with these addresses: it calls the members by their names in the containers' network, and would report them as down. Run it
# in a container:
#
#   docker compose -f docker/compose.yaml exec n1 brokerctl --server n1:9091 cluster
#
# Through Envoy, with TLS and rate limits, clients reach all nodes at 127.0.0.1:8443 (docs/operations/envoy.md). The
# first start creates a self-signed certificate for Envoy. Clients must trust it; this command copies it to ca.crt:
#
#   docker compose -f docker/compose.yaml cp envoy-files:/etc/envoy-tls/tls.crt ca.crt
#
# Prometheus is at 127.0.0.1:9090; Grafana, with the dashboards, at 127.0.0.1:3000 (docs/operations/monitoring.md).
#
# The nodes are not secured: every user of this machine has full access (docs/operations/security.md). Only the
# containers can reach the databases. Cassandra requires no login.
#
# The nodes may use 2.3 GiB of memory, and all containers together 6.5 GiB. If this machine fails, everything fails: in production, run
# each node and each database on its own machine.
name: raftbroker

x-broker: &broker
  # Each node has its own image name, because parallel builds of one name conflict. The images share their layers.
  build:
    context: ..
    dockerfile: docker/Dockerfile
  configs:
    - source: broker
      target: /etc/raftbroker/broker.yaml
  depends_on:
    cassandra: {condition: service_healthy, required: false}
    postgres: {condition: service_healthy, required: false}
  # A node that is out of memory exits and must be restarted.
  restart: unless-stopped
  # Longer than shutdown.timeout plus the 10 s after which a node forces its own exit.
  stop_grace_period: 45s
  mem_limit: 768m
  read_only: true
  tmpfs:
    # Netty unpacks its native library here.
    - /tmp:exec,size=64m
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-broker-environment: &broker-environment
  # Keeps the right time after a laptop sleeps.
  BROKER_NODE_TRUSTCLOCK: "true"
  BROKER_ARCHIVE_ENABLED: ${BROKER_ARCHIVE_ENABLED:-false}
  # One Cassandra node holds the only copy of evicted messages. Use three in production.
  BROKER_CASSANDRA_REPLICATIONFACTOR: "1"
  # The default is safe only if you are the only user of this machine. Otherwise set the variable before the first start, because
  # PostgreSQL reads its password only when it creates its database.
  BROKER_POSTGRES_PASSWORD: ${BROKER_POSTGRES_PASSWORD:-local_only}

services:
  n1:
    <<: *broker
    environment:
      <<: *broker-environment
      BROKER_NODE_ID: n1
    ports: ["127.0.0.1:9091:9091", "127.0.0.1:9391:9391"]
    volumes: ["n1:/var/lib/raftbroker"]

  n2:
    <<: *broker
    environment:
      <<: *broker-environment
      BROKER_NODE_ID: n2
    ports: ["127.0.0.1:9092:9091", "127.0.0.1:9392:9391"]
    volumes: ["n2:/var/lib/raftbroker"]

  n3:
    <<: *broker
    environment:
      <<: *broker-environment
      BROKER_NODE_ID: n3
    ports: ["127.0.0.1:9093:9091", "127.0.0.1:9393:9391"]
    volumes: ["n3:/var/lib/raftbroker"]

  cassandra:
    profiles: [databases]
    image: docker.io/library/cassandra:5.0
    environment:
      # By default Cassandra takes half of the machine's memory, up to 8 GiB. Its start script needs both variables or
      # neither.
      MAX_HEAP_SIZE: 512M
      HEAP_NEWSIZE: 128M
    volumes: ["cassandra:/var/lib/cassandra"]
    healthcheck:
      test: [CMD, cqlsh, --execute, SELECT release_version FROM system.local]
      interval: 15s
      timeout: 10s
      start_period: 3m
      retries: 4
    restart: unless-stopped
    stop_grace_period: 1m
    mem_limit: 2g

  postgres:
    profiles: [databases]
    image: docker.io/library/postgres:18
    environment:
      POSTGRES_USER: raftbroker
      POSTGRES_DB: raftbroker
      POSTGRES_PASSWORD: ${BROKER_POSTGRES_PASSWORD:-local_only}
    # Before version 18, this was /var/lib/postgresql/data.
    volumes: ["postgres:/var/lib/postgresql"]
    healthcheck:
      # Over TCP, because PostgreSQL listens only on a Unix socket while it creates its database.
      test: [CMD, pg_isready, --host=127.0.0.1, --username=raftbroker, --dbname=raftbroker]
      interval: 5s
      timeout: 5s
      start_period: 2m
      retries: 6
    restart: unless-stopped
    stop_grace_period: 1m
    mem_limit: 512m

  # Creates the files that Envoy needs but the repository does not contain: a certificate (once) and the protobuf
  # descriptor set. Then it sleeps, because "up --wait" would treat a service that exits as failed.
  envoy-files:
    profiles: [envoy]
    build:
      context: ..
      dockerfile: docker/Dockerfile
      # This stage has openssl.
      target: build
    init: true
    entrypoint: [bash, -euc]
    command:
      - |
        [ -f /etc/envoy-tls/tls.crt ] || openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 3650 \
          -keyout /etc/envoy-tls/tls.key -out /etc/envoy-tls/tls.crt \
          -subj /CN=localhost -addext subjectAltName=DNS:localhost,IP:127.0.0.1
        # The user of Envoy's image.
        chown -R 101:101 /etc/envoy-tls
        cp /image/raftbroker/proto/raftbroker.protoset /etc/envoy-contract/
        exec sleep infinity
    volumes: ["envoy-tls:/etc/envoy-tls", "envoy-contract:/etc/envoy-contract"]
    healthcheck:
      test: [CMD, test, -f, /etc/envoy-contract/raftbroker.protoset]
      interval: 2s
      timeout: 5s
      start_period: 30s
      retries: 6
    restart: unless-stopped
    stop_grace_period: 5s
    mem_limit: 64m

  envoy:
    profiles: [envoy]
    image: docker.io/envoyproxy/envoy:v1.40.2
    depends_on:
      envoy-files: {condition: service_healthy}
    user: "101:101"
    command: [envoy, --config-path, /etc/envoy/front.yaml, --concurrency, "2", --disable-hot-restart, --reject-unknown-dynamic-fields]
    ports: ["127.0.0.1:8443:8443"]
    volumes:
      - ../deploy/helm/envoy:/etc/envoy:ro
      - envoy-tls:/etc/envoy-tls:ro
      - envoy-contract:/etc/envoy-contract:ro
    healthcheck:
      # The image has no curl or wget, so bash opens a connection.
      test: [CMD, bash, -c, "exec 3<>/dev/tcp/127.0.0.1/8443"]
      interval: 5s
      timeout: 5s
      start_period: 30s
      retries: 6
    restart: unless-stopped
    stop_grace_period: 10s
    mem_limit: 256m
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]

  prometheus:
    profiles: [monitoring]
    image: docker.io/prom/prometheus:v3.5.0
    command: [--config.file=/etc/prometheus/prometheus.yaml, --storage.tsdb.path=/prometheus]
    configs:
      - source: prometheus
        target: /etc/prometheus/prometheus.yaml
      - source: rules
        target: /etc/prometheus/raftbroker.rules.yaml
    ports: ["127.0.0.1:9090:9090"]
    volumes: ["prometheus:/prometheus"]
    healthcheck:
      test: [CMD, wget, --quiet, --spider, "http://127.0.0.1:9090/-/ready"]
      interval: 5s
      timeout: 5s
      start_period: 30s
      retries: 6
    restart: unless-stopped
    stop_grace_period: 30s
    mem_limit: 512m

  grafana:
    profiles: [monitoring]
    image: docker.io/grafana/grafana:12.1.0
    environment:
      RAFTBROKER_DASHBOARDS: /etc/raftbroker-dashboards
      PROMETHEUS_URL: http://prometheus:9090
      # Everyone can view dashboards without a login. To change them, log in as admin with the password admin, then change the password.
      GF_AUTH_ANONYMOUS_ENABLED: "true"
    ports: ["127.0.0.1:3000:3000"]
    volumes:
      - grafana:/var/lib/grafana
      - ../deploy/helm/grafana/provisioning:/etc/grafana/provisioning:ro
      - ../deploy/helm/grafana:/etc/raftbroker-dashboards:ro
    healthcheck:
      test: [CMD, curl, --fail, --silent, --output, /dev/null, "http://127.0.0.1:3000/api/health"]
      interval: 5s
      timeout: 5s
      start_period: 1m
      retries: 6
    restart: unless-stopped
    stop_grace_period: 30s
    mem_limit: 512m

configs:
  broker:
    file: broker.yaml
  prometheus:
    file: prometheus.yaml
  rules:
    file: ../deploy/helm/prometheus/raftbroker.rules.yaml

volumes:
  n1:
  n2:
  n3:
  cassandra:
  postgres:
  envoy-tls:
  envoy-contract:
  prometheus:
  grafana:
