FROM debian:bookworm-slim AS build
LABEL dkv.stage=build
RUN apt-get update -q && \
    apt-get install -y -q --no-install-recommends build-essential autoconf automake \
        libzstd-dev libexpat1-dev librocksdb-dev \
        pkg-config libevent-dev libcrypt-dev libjansson-dev liblmdb-dev libxxhash-dev libhiredis-dev libssl-dev \
        libcurl4-openssl-dev libnghttp2-dev libprotobuf-c-dev protobuf-c-compiler zlib1g-dev && \
    rm -rf /var/lib/apt/lists/*
COPY . /src
WORKDIR /build
RUN cd /src && ./autogen.sh && cd /build && \
    /src/configure -q --prefix=/usr --sysconfdir=/etc --localstatedir=/var --with-systemdsystemunitdir=no \
        --with-storage-rocksdb --disable-dependency-tracking CFLAGS=-O2 && \
    make -j"$(nproc)" && make install-strip DESTDIR=/image && \
    rm -rf /image/usr/include /image/usr/share/man /image/usr/lib/pkgconfig /image/etc && \
    ln -s dkv-make-certs /image/usr/bin/make-certs

FROM debian:bookworm-slim
LABEL org.opencontainers.image.title="dkv" \
      org.opencontainers.image.description="A distributed key-value store with Raft, REST, etcd's API and storage plugins" \
      org.opencontainers.image.licenses="Apache-2.0"
RUN apt-get update -q && \
    apt-get install -y -q --no-install-recommends libevent-core-2.1-7 libevent-openssl-2.1-7 \
        libzstd1 libexpat1 librocksdb7.8 ca-certificates \
        libjansson4 liblmdb0 libssl3 libxxhash0 libhiredis0.14 libcurl4 libnghttp2-14 libprotobuf-c1 zlib1g openssl && \
    rm -rf /var/lib/apt/lists/* /var/cache/apt /var/log/* /etc/machine-id && \
    groupadd --gid 10001 dkv && \
    useradd --uid 10001 --gid 10001 --no-create-home --home-dir /var/lib/dkv --shell /usr/sbin/nologin dkv && \
    install -d -m 700 -o 10001 -g 10001 /var/lib/dkv
COPY --from=build /image/ /
# A bare port listens on all addresses of the container, IPv4 and IPv6.
ENV DKV_HTTP_LISTEN=8500 DKV_NODE_DATA_DIR=/var/lib/dkv
USER 10001:10001
VOLUME /var/lib/dkv
EXPOSE 8500 2379 8300
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=2s --timeout=2s --start-period=5m --retries=15 CMD ["dkvd", "--health"]
ENTRYPOINT ["dkvd"]
