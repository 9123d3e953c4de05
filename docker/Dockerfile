# The image of one RaftBroker node. docker/compose.yaml uses it, and you can use it elsewhere. From the repository root:
#
#   docker build -f docker/Dockerfile -t raftbroker .
#   docker run --rm -p 127.0.0.1:9091:9091 -p 127.0.0.1:9391:9391 raftbroker --dev
#
# docs/getting-started/installation.md describes what a container needs.

FROM docker.io/library/maven:3.10-eclipse-temurin-25 AS build
WORKDIR /src
COPY pom.xml ./
COPY .mvn/ .mvn/
COPY proto/ proto/
COPY broker-model/ broker-model/
COPY broker-storage/ broker-storage/
COPY broker-cluster/ broker-cluster/
COPY broker-raft/ broker-raft/
COPY broker-engine/ broker-engine/
COPY broker-server/ broker-server/
COPY clients/java/ clients/java/
COPY broker-cli/ broker-cli/
COPY deploy/distribution/ deploy/distribution/
COPY bin/ bin/
COPY docker/assemble docker/
COPY LICENSE NOTICE ./
# Not built here, but Maven reads the POM of every module.
COPY clients/junit/pom.xml clients/junit/
COPY clients/spring/pom.xml clients/spring/
COPY testing/launcher/pom.xml testing/launcher/
COPY testing/servers/pom.xml testing/servers/
COPY testing/servers/cassandra/pom.xml testing/servers/cassandra/
COPY testing/simulation/pom.xml testing/simulation/
COPY testing/system/pom.xml testing/system/
# Build only: ./test runs the tests.
RUN --mount=type=cache,target=/maven \
    mvn -B -ntp -Dmaven.repo.local=/maven -Dmaven.test.skip=true -pl deploy/distribution -am package
RUN docker/assemble /image
# docker/compose.yaml uses openssl in this stage to create a certificate. The final image does not need it.
RUN openssl version

# Not a distroless image, because bin/broker-server, which sets the JVM options, needs bash. The script execs Java,
# which becomes PID 1 and receives SIGTERM.
FROM docker.io/library/debian:bookworm-slim
COPY --from=build /image/java/ /opt/java/
COPY --from=build /image/raftbroker/ /opt/raftbroker/
WORKDIR /opt/raftbroker
ENV JAVA_HOME=/opt/java PATH="/opt/raftbroker/bin:$PATH"
# With --dev: a published port does not reach the loopback interface of a container.
ENV RAFTBROKER_DEV_HOST=0.0.0.0
# Fail the build if the base image or this Java lacks something that the programs need.
RUN broker-server --version && brokerctl --version && archive-classes \
    && install --directory --owner=10001 --group=10001 --mode=0700 /var/lib/raftbroker
# A numeric UID, because Kubernetes cannot check that a user given by name is not root.
USER 10001:10001
VOLUME /var/lib/raftbroker
# gRPC, Raft, HTTP
EXPOSE 9091 9191 9291 9391
# Checks readiness rather than liveness, because other services wait on this check. Do not restart a node that fails it:
# without quorum no node is ready, and a restart does not help. Override the check if you change the HTTP port.
HEALTHCHECK --interval=10s --timeout=5s --start-period=2m --retries=3 \
    CMD ["bash", "-c", "exec 3<>/dev/tcp/127.0.0.1/9391 && printf 'GET /readyz HTTP/1.0\\r\\n\\r\\n' >&3 && cat <&3 | tee /dev/stderr | grep -q '^HTTP/1.1 200'"]
ENTRYPOINT ["broker-server"]
CMD ["--config", "/etc/raftbroker/broker.yaml"]
