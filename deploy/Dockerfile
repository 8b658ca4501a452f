# An image that can replace those of Kafka. The node runs as pid 1 and without root.
#
#   docker build -t taffrail -f deploy/Dockerfile .
#   docker run -p 9092:9092 -v taffrail:/var/lib/taffrail taffrail
#
# The file serves x86-64 and 64-bit ARM. The build runs the program, so each image needs a builder with its processor:
#
#   docker buildx build --platform linux/amd64,linux/arm64 -t taffrail -f deploy/Dockerfile .
FROM debian:12-slim AS build
WORKDIR /src
COPY . .
RUN apt-get update && apt-get install -y --no-install-recommends curl net-tools netcat-openbsd procps \
 && ./dev package --program-only && deploy/rootfs build/package/taffrail /rootfs

FROM scratch
COPY --from=build /rootfs/ /
# The data directories once more with their owner, which a new volume takes over.
COPY --from=build --chown=10001:10001 /rootfs/var/lib/ /var/lib/
COPY --from=build --chown=10001:10001 /rootfs/bitnami/ /bitnami/
COPY --from=build --chown=10001:10001 /rootfs/kafka/ /kafka/
COPY --from=build --chown=10001:10001 /rootfs/tmp/ /tmp/
# Start scripts edit the files in these.
COPY --from=build --chown=10001:10001 /rootfs/etc/confluent/ /etc/confluent/
COPY --from=build --chown=10001:10001 /rootfs/etc/kafka/ /etc/kafka/
COPY --from=build --chown=10001:10001 /rootfs/opt/ /opt/
USER 10001:10001
VOLUME /var/lib/taffrail
# Health and metrics: docs/operate/monitoring.md.
ENV TAFFRAIL_HTTP=0.0.0.0:9644
HEALTHCHECK --start-period=60s --interval=10s CMD ["/usr/bin/taffrail", "probe"]
# With -e TAFFRAIL_GATEWAY_BIND=0.0.0.0:8081 the node runs a gateway too: docs/use/gateway.md.
EXPOSE 8081 9092 9644
# A command is a program, such as `sh -c ...`, or a subcommand of taffrail, such as `serve`.
ENTRYPOINT ["/usr/bin/taffrail-entrypoint"]
# It ends in `taffrail serve`: by the KAFKA_... variables if there are any, else by /etc/taffrail/node.toml.
CMD ["/etc/confluent/docker/run"]
