# Patroni runs PostgreSQL on this machine, and promotes a standby when the primary fails.
scope: tapline
name: @MACHINE@

# This is etcd's v2 API. With `etcd3`, Patroni 3.0.2 acts on a stale cache when a machine hangs: a standby keeps following
# the hung primary, and that primary takes the leader lock back when it wakes.
etcd:
  hosts: @DB1@:@ETCD_PORT@,@DB2@:@ETCD_PORT@,@DB3@:@ETCD_PORT@
  protocol: https
  cacert: @ROOT@/etc/tapline-cluster/ca.pem
  cert: @ROOT@/etc/tapline-cluster/machine.pem
  key: @ROOT@/etc/tapline-cluster/postgres.key

restapi:
  listen: @ADDRESS@:@PATRONI_PORT@
  connect_address: @ADDRESS@:@PATRONI_PORT@
  cafile: @ROOT@/etc/tapline-cluster/ca.pem
  certfile: @ROOT@/etc/tapline-cluster/machine.pem
  keyfile: @ROOT@/etc/tapline-cluster/postgres.key
  authentication:
    username: patroni
    password: "@PATRONI_PASSWORD@"

ctl:
  cacert: @ROOT@/etc/tapline-cluster/ca.pem

watchdog:
  mode: "@WATCHDOG@"
  device: @ROOT@/dev/watchdog

# This section is read only when the cluster is created. Later, `patronictl edit-config` changes what is under dcs.
bootstrap:
  method: initdb
  initdb:
    - encoding: UTF8
    - locale: C.UTF-8
    - data-checksums
  # docs/runbooks/point-in-time.md selects this method.
  pgbackrest:
    command: pgbackrest --stanza=tapline restore
    keep_existing_recovery_conf: true
    no_params: true
  dcs:
    # A silent primary is replaced after ttl seconds. loop_wait + 2 * retry_timeout must not exceed ttl.
    ttl: 20
    loop_wait: 2
    retry_timeout: 9
    primary_start_timeout: 30
    synchronous_mode: @SYNCHRONOUS@
    synchronous_mode_strict: @SYNCHRONOUS@
    # Each archive_timeout skips up to 16 MiB of WAL, which the default of 1 MiB would take for lag.
    maximum_lag_on_failover: 33554432
    # The primary keeps working without etcd, as long as it reaches both standbys.
    failsafe_mode: true
    postgresql:
      use_pg_rewind: true
      parameters:
        max_connections: 200
        # Standbys don't read the archive, because a dead repository would then delay each failover. The primary keeps
        # WAL for them, but a dead standby must not fill its disk.
        wal_keep_size: 1GB
        max_slot_wal_keep_size: 8GB
        # Commits wait for a silent synchronous standby until it is dropped.
        wal_sender_timeout: 10s
        wal_receiver_timeout: 10s
        wal_receiver_status_interval: 2s
        wal_retrieve_retry_interval: 1s
        archive_mode: "on"
        # A shutdown waits for this command.
        archive_command: pgbackrest --stanza=tapline --io-timeout=10 archive-push %p
        archive_timeout: 60s

postgresql:
  listen: @ADDRESS@:@POSTGRES_PORT@
  connect_address: @ADDRESS@:@POSTGRES_PORT@
  bin_dir: @POSTGRES_BIN@
  data_dir: @ROOT@/var/lib/postgresql/tapline
  pgpass: @ROOT@/var/lib/postgresql/patroni.pgpass
  use_unix_socket: true
  basebackup:
    checkpoint: fast
  authentication:
    superuser:
      username: postgres
      password: "@SUPERUSER_PASSWORD@"
      sslmode: verify-full
      sslrootcert: @ROOT@/etc/tapline-cluster/ca.pem
    replication:
      username: replicator
      password: "@REPLICATION_PASSWORD@"
      sslmode: verify-full
      sslrootcert: @ROOT@/etc/tapline-cluster/ca.pem
  parameters:
    shared_buffers: @SHARED_BUFFERS@
    unix_socket_directories: @ROOT@/run/postgresql
    password_encryption: scram-sha-256
    ssl: "on"
    ssl_cert_file: @ROOT@/etc/tapline-cluster/machine.pem
    ssl_key_file: @ROOT@/etc/tapline-cluster/postgres.key
  pg_hba:
    - local all postgres peer map=administrators
    - hostssl replication replicator @NETWORK@ scram-sha-256
    - hostssl all all @NETWORK@ scram-sha-256
  pg_ident:
    - administrators postgres postgres
    - administrators @ADMINISTRATOR@ postgres
