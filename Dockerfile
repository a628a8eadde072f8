# One image with all programs: `docker run -p 9092:9092 -p 2181:2181` starts a coordinator and a broker, and the variables of the images
# of Kafka and ZooKeeper mean what they mean there (cli/container/container_plan.h). The target `zookeeper` is a coordinator without any variable.
# It begins as root, gives its user the data folders, and goes on as that user; it also begins as any other user.
ARG BASE=debian:bookworm-slim
FROM --platform=${BUILDPLATFORM:-linux} mambaorg/micromamba:2 AS micromamba
# The compiler runs on the building machine, and compiles for the platform that --platform names.
FROM --platform=${BUILDPLATFORM:-linux} ${BASE} AS build
WORKDIR /src
COPY --from=micromamba /bin/micromamba /usr/local/bin/
COPY .python-version .
COPY scripts/packages.txt scripts/check_system.sh scripts/install_packages.sh scripts/toolchain.sh scripts/
RUN scripts/install_packages.sh build run image && scripts/toolchain.sh --install build
COPY . .
ARG TARGETARCH
# The context has no .git, so pass --build-arg MILLRACE_REVISION="$(git rev-parse --short=12 HEAD)" for --version.
ARG MILLRACE_REVISION
RUN make build ARCH="$TARGETARCH" && scripts/image_root.sh build/*/bin /image
# Accepted, and without effect: every image has MIT Kerberos.
ARG KERBEROS

FROM scratch AS root
COPY --from=build /image /
ENV PATH=/opt/kafka/bin:/usr/bin KAFKA_HOME=/opt/kafka ZK_HOME=/opt/kafka
WORKDIR /var/lib/millrace
EXPOSE 2181 8081 9092
ENTRYPOINT ["docker-entrypoint.sh"]

FROM root AS zookeeper
CMD ["zkServer.sh", "start-foreground"]

FROM root AS millrace
CMD []
