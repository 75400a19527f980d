# Central beside a PostgreSQL that another compose project runs. docs/reference/containers.md has the commands.
name: tapline

services:
  central:
    build:
      context: ../..
      dockerfile: Containerfile
      args:
        DEBIAN: ${DEBIAN:-bookworm}
    # Central reports its health under this name. With a random one, each replaced container would count as lost.
    hostname: tapline-central
    init: true
    restart: unless-stopped
    stop_grace_period: 30s
    networks: [bar]
    ports:
      - "8443:8443" # the taps
      - "127.0.0.1:8444:8444" # the page
    volumes:
      - config:/etc/tapline
      - state:/var/lib/tapline-central
    read_only: true
    tmpfs: [/tmp, /var/tmp]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    ulimits:
      nofile: 65536
    logging:
      driver: local # The default driver never deletes a log.
    healthcheck:
      # The certificate names the server as the taps know it, so curl can't check it on the loopback.
      test: [CMD, curl, --fail, --silent, --insecure, --noproxy, "*", "https://127.0.0.1:8443/readyz"]
      interval: 10s
      timeout: 10s
      start_period: 2m

networks:
  bar:
    external: true
    name: ${BAR_NETWORK:?name the network of the PostgreSQL container; docker network ls lists them}

volumes:
  config:
  state:
