# The Serf sidecar of the Helm chart (serf.enabled). Serf has no official image.
#
#   docker build -f docker/serf.Dockerfile -t raftbroker-serf:0.11.0 docker

FROM docker.io/library/golang:1.27 AS build
RUN CGO_ENABLED=0 GOBIN=/out go install github.com/hashicorp/serf/cmd/serf@v0.11.0

FROM scratch
COPY --from=build /out/serf /bin/serf
ENV PATH=/bin
USER 10001:10001
ENTRYPOINT ["serf"]
