# An image with one program in it, which runs as pid 1 and without root.
#
#   docker build -t taffrail -f deploy/Dockerfile .
#   docker run -p 9092:9092 -v taffrail:/var/lib/taffrail taffrail
FROM debian:12-slim AS build
WORKDIR /src
COPY . .
RUN apt-get update && ./dev build taffrail && deploy/rootfs build/release/taffrail /rootfs

FROM scratch
COPY --from=build /rootfs/ /
# The data directories once more with their owner, which a new volume takes over.
COPY --from=build --chown=10001:10001 /rootfs/var/lib/ /var/lib/
COPY --from=build --chown=10001:10001 /rootfs/bitnami/ /bitnami/
COPY --from=build --chown=10001:10001 /rootfs/kafka/ /kafka/
COPY --from=build --chown=10001:10001 /rootfs/tmp/ /tmp/
USER 10001:10001
VOLUME /var/lib/taffrail
# Health and metrics: docs/operate/monitoring.md.
ENV TAFFRAIL_HTTP=0.0.0.0:9644
HEALTHCHECK --start-period=60s --interval=10s CMD ["/usr/bin/taffrail", "probe"]
# With -e TAFFRAIL_GATEWAY_BIND=0.0.0.0:8081 the node runs a gateway too: docs/use/gateway.md.
EXPOSE 8081 9092 9644
ENTRYPOINT ["/usr/bin/taffrail"]
# By the KAFKA_... variables of the container if there are any, else by /etc/taffrail/node.toml.
CMD ["serve"]
