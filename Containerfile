# tapline-central, from the Debian packages that ./package has built in dist/. See docs/reference/containers.md.
# Backups need programs of the server's version: bookworm has those of PostgreSQL 15, trixie those of 17.
ARG DEBIAN=bookworm
FROM docker.io/library/debian:${DEBIAN}

# The id is fixed, so that the volumes fit every later image.
RUN groupadd --gid 10001 tapline-central \
    && useradd --uid 10001 --gid 10001 --home-dir /var/lib/tapline-central tapline-central

# Central runs the agent's program to test journal revisions, and a private PostgreSQL where its role lacks a right.
RUN --mount=type=bind,source=dist,target=/dist \
    newest() { printf '%s\n' /dist/"$1"_*_"$(dpkg --print-architecture)".deb | sort --version-sort | tail -n 1; } \
    && mkdir -p /etc/postgresql-common/createcluster.d \
    && echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.d/tapline.conf \
    && apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
        systemd-standalone-sysusers postgresql ca-certificates curl git nano \
        "$(newest tapline-central)" "$(newest tapline-agent)" \
    && apt-get clean \
    && rm -r /var/lib/apt/lists/* /etc/tapline/agent.toml

# A new volume starts with these files and owners. No browser reaches a container's loopback, so the page has TLS.
RUN printf '%s\n' '' '[page]' 'listen = "0.0.0.0:8444"' 'cert = "tls/server.pem"' 'key = "tls/server.pem"' \
        >>/etc/tapline/central.toml \
    && mkdir -m 700 /var/lib/tapline-central \
    && chown -R 10001:10001 /etc/tapline /var/lib/tapline-central

# systemd would set these two. The first lets every command find the database_url that `setup` has stored.
ENV CREDENTIALS_DIRECTORY=/etc/tapline STATE_DIRECTORY=/var/lib/tapline-central
USER 10001:10001
WORKDIR /var/lib/tapline-central
VOLUME /etc/tapline /var/lib/tapline-central
EXPOSE 8443 8444
ENTRYPOINT ["tapline-central"]
CMD ["serve", "--tls", "/etc/tapline/tls"]
