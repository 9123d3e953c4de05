# The Serf sidecar of the Helm chart (serf.enabled). Serf has no official image.
#
#   docker build -f docker/serf.Dockerfile -t raftbroker-serf:0.9.4 docker

FROM docker.io/library/debian:bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends serf && rm -rf /var/lib/apt/lists/*
USER 10001:10001
ENTRYPOINT ["serf"]
