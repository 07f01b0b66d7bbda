# PostgreSQL, two servers, and a load balancer. docs/operating/docker.md explains how to start them.
# Use it with compose.directory.yaml, or the servers won't notice when you replace a file.
name: pawl

services:
  postgres:
    image: postgres:18
    environment: {POSTGRES_USER: pawl, POSTGRES_PASSWORD_FILE: /run/secrets/store-password}
    secrets: [store-password]
    volumes: [postgres:/var/lib/postgresql]
    healthcheck: {test: [CMD, pg_isready, --host=127.0.0.1, --username=pawl], interval: 1s, retries: 60}
    restart: unless-stopped

  pawl-1: &pawl
    image: pawl
    read_only: true
    group_add: ["${KEYS_GROUP:-65532}"]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    volumes: ["./pawl.yaml:/etc/pawl/pawl.yaml:ro"]
    secrets:
      - {source: store-password, target: /etc/pawl/store-password}
      - {source: approvals-app.token, target: /etc/pawl/approvals-app.token}
      - {source: support-app.token, target: /etc/pawl/support-app.token}
    depends_on: {postgres: {condition: service_healthy}}
    stop_grace_period: 180s # See "Graceful shutdown" in docs/reference/server.md.
    restart: unless-stopped

  pawl-2: *pawl

  proxy:
    image: caddy:2
    ports: ["127.0.0.1:7295:80"]
    volumes: ["./Caddyfile:/etc/caddy/Caddyfile:ro", "caddy:/data"]
    restart: unless-stopped

# The servers run as a different user, so make these files world-readable, in a directory that only you can open.
# Pawl rejects a world-readable signing key file. Give that file mode 0640, and set KEYS_GROUP to its group ID.
secrets:
  store-password: {file: secrets/store-password}
  approvals-app.token: {file: secrets/approvals-app.token}
  support-app.token: {file: secrets/support-app.token}

volumes:
  postgres:
  caddy:
