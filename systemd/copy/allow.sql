-- Lets one second machine keep a continuous copy of this PostgreSQL (docs/guides/continuous-copy.md).
-- Run it with psql as a superuser: -v copy=ADDRESS allows that machine or network, and -v copy=off ends the copy.
-- After a recovery, -v copy=again allows the earlier machine, and keeps its password.
-- It needs only a connection, so it also works for a server in a container. Other runs set a new password.
\set ON_ERROR_STOP on
\set QUIET on
\if :{?copy}
\else
    \set copy ''
\endif
SELECT :'copy' = 'again' AS is_again,
    CASE :'copy' WHEN 'again' THEN coalesce(shobj_description(to_regrole('tapline_copy'), 'pg_authid'), '') ELSE :'copy' END AS copy \gset
SELECT set_config('tapline.copy', :'copy', false) = 'off' AS is_off,
    set_config('tapline.password', replace(gen_random_uuid()::text, '-', ''), false) AS password,
    set_config('password_encryption', 'scram-sha-256', false) AS encryption,
    set_config('client_min_messages', 'warning', false) AS messages \gset

DO $$
BEGIN
    IF NOT current_setting('is_superuser')::boolean OR pg_is_in_recovery() THEN
        RAISE 'this needs a superuser of the primary server' USING HINT = 'At a hosting service, use its own protection.';
    ELSIF current_setting('tapline.copy') = 'off' THEN
        RETURN;
    ELSIF current_setting('wal_level') = 'minimal' OR current_setting('max_wal_senders')::int < 3
        OR current_setting('max_replication_slots')::int < 2 THEN
        RAISE 'replication is switched off' USING HINT = 'Reset wal_level, max_wal_senders and max_replication_slots.';
    ELSIF current_setting('synchronous_standby_names') LIKE '%*%' THEN
        RAISE 'commits would wait for the copy' USING HINT = 'Name the standbys in synchronous_standby_names.';
    ELSIF EXISTS (SELECT FROM pg_tablespace WHERE spcname NOT IN ('pg_default', 'pg_global')) THEN
        RAISE 'the copy doesn''t support tablespaces' USING HINT = 'Use Barman or pgBackRest.';
    END IF;
    PERFORM current_setting('tapline.copy')::inet;
EXCEPTION WHEN invalid_text_representation THEN
    RAISE 'the second machine''s IP address is missing' USING HINT = 'Give it as in: -v copy=192.0.2.50';
END $$;

-- A dead second machine must not fill this disk, so the limit comes before the role.
SELECT NOT :'is_off'::boolean AND current_setting('max_slot_wal_keep_size') = '-1' AS is_unlimited \gset
\if :is_unlimited
    ALTER SYSTEM SET max_slot_wal_keep_size = '2GB';
\endif

-- The first matching line of pg_hba.conf counts, so ours come first. The file is replaced atomically.
DO $$
DECLARE
    file text := current_setting('hba_file');
    quoted text := '''' || replace(file, '''', '''\''''') || '''';
    lines text := regexp_replace(encode(pg_read_binary_file(file), 'escape'), '^.*# tapline-copy\n', '', 'gn');
    object oid;
BEGIN
    IF current_setting('tapline.copy') <> 'off' THEN
        lines := format(E'host replication tapline_copy %s scram-sha-256 # tapline-copy\n'
            'host all tapline_copy all reject # tapline-copy\nlocal all tapline_copy reject # tapline-copy\n',
            network(current_setting('tapline.copy')::inet)) || lines;
    END IF;
    object := lo_from_bytea(0, decode(lines, 'escape'));
    PERFORM lo_export(object, file || '.new');
    PERFORM lo_unlink(object);
    EXECUTE format('COPY (SELECT WHERE false) TO PROGRAM %L',
        format('chmod 640 %1$s.new && sync %1$s.new && mv -f %1$s.new %1$s', quoted));
    PERFORM pg_reload_conf();
    IF to_regrole('tapline_copy') IS NULL THEN
        CREATE ROLE tapline_copy;
    END IF;
    EXECUTE format('COMMENT ON ROLE tapline_copy IS %L', current_setting('tapline.copy'));
END $$;
\if :is_again
    \echo The second machine may copy again, and begins by itself.
    \quit
\endif
DO $$ BEGIN EXECUTE format('ALTER ROLE tapline_copy LOGIN REPLICATION PASSWORD %L', current_setting('tapline.password')); END $$;

-- A machine with the earlier password would keep the slot from its successor.
SELECT count(pg_terminate_backend(pid, 10000)) AS ended FROM pg_stat_activity WHERE usename = 'tapline_copy' \gset

\if :is_off
    SELECT count(pg_drop_replication_slot(slot_name)) AS dropped FROM pg_replication_slots
    WHERE slot_name = 'tapline_copy' \gset
    DROP ROLE tapline_copy;
    \echo The continuous copy has ended. Delete /var/lib/tapline-copy on the second machine.
\else
    SELECT current_setting('listen_addresses') IN ('', 'localhost', '127.0.0.1')
        AND NOT :'copy'::inet <<= '127.0.0.0/8' AS is_local \gset
    \echo The password for the second machine: :password
    \echo Any earlier password has stopped working. Give this one to "sudo tapline-copy setup SERVER" there.
    \if :is_local
        ALTER SYSTEM SET listen_addresses = '*';
        \echo Restart PostgreSQL, so that it listens on the network. Its pg_hba.conf still decides who may connect.
    \endif
\endif
