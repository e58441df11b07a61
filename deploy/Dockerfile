# Build an image with kedge, kedgectl and kedgeutl, also available under etcd's names:
#
#   docker build -f deploy/Dockerfile -t kedge .
#
# Or build one with the layout of etcd's official image, for installers that expect /usr/local/bin/etcd:
#
#   docker build -f deploy/Dockerfile --target etcd -t etcd .
#
# `make image` builds both with buildah, and tests them.
FROM debian:12-slim AS build
WORKDIR /src
# Install the packages first, so that this layer stays cached when the sources change.
COPY bootstrap ./
RUN ./bootstrap packages && apt-get install -y --no-install-recommends ca-certificates
COPY . .
# The build context has no .git. To record the commit, add: --build-arg KEDGE_COMMIT="$(deploy/dist/source commit)"
ARG KEDGE_COMMIT
RUN make -s -j"$(nproc)" RELEASE=1 install DESTDIR=/out PREFIX=/usr ETCD_NAMES=1

FROM build AS static
ARG KEDGE_COMMIT
RUN make -s -j"$(nproc)" RELEASE=1 static \
    && for p in "" ctl utl; do install -D "build/obj-release/bin/static/kedge$p" "/etcd/usr/local/bin/etcd$p"; done \
    && install -D -m 644 -t /etcd/etc/ssl/certs /etc/ssl/certs/ca-certificates.crt \
    && install -d -m 1777 /etcd/tmp

FROM scratch AS etcd
COPY --from=static /etcd/ /
WORKDIR /var/lib/etcd
EXPOSE 2379 2380
CMD ["/usr/local/bin/etcd"]

# The base is Debian because the backup CronJob and the restore Jobs are shell scripts, and a shell helps with debugging.
# Only the libraries that the binaries link to are added, and the CA certificates for backups to a bucket.
FROM debian:12-slim
RUN apt-get update \
    && apt-get install -y --no-install-recommends \
        ca-certificates liblmdb0 libnghttp2-14 libprotobuf-c1 libssl3 libuv1 libyaml-0-2 libzstd1 zlib1g \
    && rm -rf /var/lib/apt/lists/* /var/cache/apt/*.bin /var/log/apt /var/log/dpkg.log \
    && mkdir -m 700 /var/lib/kedge \
    && chown 65532:65532 /var/lib/kedge
COPY --from=build /out/ /
# Kubernetes needs a numeric user to verify runAsNonRoot.
USER 65532:65532
WORKDIR /var/lib/kedge
EXPOSE 2379 2380 2381
CMD ["kedge", "--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://localhost:2379"]
