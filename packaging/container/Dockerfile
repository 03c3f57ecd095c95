# The image of a node. Build it from the Debian package:
#
#   scripts/package deb
#   docker build -t starling:local -f packaging/container/Dockerfile build/package
FROM debian:12-slim

COPY starling_*.deb /tmp/
RUN groupadd --gid 7847 starling \
    && useradd --uid 7847 --gid 7847 --home-dir /var/lib/starling --shell /usr/sbin/nologin starling \
    && apt-get update \
    && apt-get install -y --no-install-recommends /tmp/starling_*.deb \
    && rm -rf /tmp/starling_*.deb /var/lib/apt/lists/*

USER 7847:7847
VOLUME /var/lib/starling
EXPOSE 7847/tcp 7847/udp 7900/tcp
HEALTHCHECK --interval=10s --start-period=60s CMD ["starling", "status", "--wait"]
ENTRYPOINT ["starling"]

# Set STARLING_PEERS, or replace these arguments and add --peers.
CMD ["node", "--dir", "/var/lib/starling/node", "--secret-file", "/run/secrets/mesh", "--api", "0.0.0.0:7900"]
