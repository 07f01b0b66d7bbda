# Patroni for three hosts, so that a used grant stays used after a failover. All hosts get this file. Names, addresses,
# and passwords come from the environment: see patroni.sh. `make torture` runs this configuration.
# With Patroni 3.0.2, don't add an etcd3 section: a former primary could take over again with old data.
scope: pawl

# Patroni reads this part once, when it creates the cluster. Later, change it with `patronictl edit-config`.
bootstrap:
  dcs:
    # Each commit waits for a standby, and only that standby may take over.
    synchronous_mode: true
    # Without a standby, commits wait. Otherwise, Patroni would let the primary acknowledge unreplicated commits.
    synchronous_mode_strict: true

    # A standby takes over if the primary's host is unresponsive for ttl seconds.
    ttl: 20
    loop_wait: 2
    retry_timeout: 5
    # If only PostgreSQL dies, a standby takes over immediately.
    primary_start_timeout: 0

    postgresql:
      use_pg_rewind: true
      # A former primary that can't be rewound gets a new copy of the data.
      remove_data_directory_on_rewind_failure: true
      parameters:
        # Both sides close an unresponsive replication connection after this time. The default is a minute.
        wal_sender_timeout: 10s
        wal_receiver_timeout: 10s
        # A new primary acknowledges no commits until the other standby has connected to it.
        wal_retrieve_retry_interval: 1s
  initdb:
    - encoding: UTF8
    - data-checksums

restapi:
  listen: 0.0.0.0:8008

postgresql:
  listen: 0.0.0.0:5432
  authentication:
    superuser: {username: postgres}
    replication: {username: replicator}
  # Without this, a standby's base backup first waits several minutes for a checkpoint.
  basebackup: {checkpoint: fast}
  # Replace 10.0.0.0/8 with the network of your hosts.
  pg_hba:
    - host all all 127.0.0.1/32 scram-sha-256
    - host replication replicator 127.0.0.1/32 scram-sha-256
    - host all all 10.0.0.0/8 scram-sha-256
    - host replication replicator 10.0.0.0/8 scram-sha-256

# If Patroni hangs, a watchdog can reset the host. Pawl's guarantees don't need a watchdog, because a primary
# without a standby acknowledges no commits.
watchdog:
  mode: "off"
