# klamm in place of Kafka's images: `docker build -t klamm .`, or `make image`. docs/guide/containers.md describes it.
# It needs Docker 25 or later, for the health check's --start-interval.
# go.sum pins the modules. Change the release of Go when `make vulncheck` names a later one.
ARG GO=docker.io/library/golang:1.27.5
ARG BASE=debian:12-slim

FROM ${GO} AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN make build

FROM ${BASE}
# Health checks of compose files call nc, curl, wget and ps. sh must be bash, because dash drops variables with a dash
# in their names, as those for SCRAM-SHA-512. appuser is the user of Apache's and Confluent's images.
RUN apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates curl netcat-openbsd procps wget \
 && rm -r /var/lib/apt/lists/* \
 && ln -sf bash /bin/sh \
 && useradd --uid 1000 --user-group --no-create-home --no-log-init --shell /bin/bash appuser \
 && groupadd --gid 65532 klamm \
 && useradd --uid 65532 --gid 65532 --no-create-home --no-log-init --home-dir /data klamm
COPY --from=build /src/bin/klamm /klamm
RUN /klamm image files /
USER 65532:65532
# Where relative paths lie, as those of the defaults: in the volume.
WORKDIR /data
VOLUME /data
EXPOSE 9092 2380 8080
# Testcontainers for Node waits for the first success. A broker may check its logs for long after a crash.
HEALTHCHECK --interval=2s --timeout=20s --start-period=10m --start-interval=250ms --retries=15 CMD ["/klamm", "image", "health"]
# It runs one of klamm's commands, or else another program.
ENTRYPOINT ["/klamm", "image", "enter"]
CMD ["/etc/kafka/docker/run"]
