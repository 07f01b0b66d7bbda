# Mounts the configuration and its secrets as one directory. A mount of a single file keeps the old contents after an
# editor replaces the file, so a removed approver or token would keep working. Copy this file to compose.override.yaml.
services:
  pawl-1: &mounts
    volumes: !override ["./secrets/pawl:/etc/pawl:ro"]
    secrets: !reset []

  pawl-2: *mounts

secrets: !override
  store-password: {file: secrets/pawl/store-password}
