#include "common/problem_catalog.hpp"

#include <algorithm>
#include <array>

#include "common/system/shell.hpp"

namespace tapline {

namespace {

namespace problem_table {

constexpr auto notice = ProblemSeverity::notice;
constexpr auto warning = ProblemSeverity::warning;
constexpr auto critical = ProblemSeverity::critical;

constexpr auto rows = std::to_array<ProblemType>({
    // The device's hardware and system. These codes are also the ids of the doctor's checks.
    {"settings", critical},
    {"check_failed",
     warning,
     "A fault would be missed there. If this repeats, look for an overloaded device (top) or a "
     "failing SD card (dmesg)."},
    {"memory_available",
     warning,
     "Find what uses the memory (top -o %MEM) and restart that service."},
    {"memory_limit",
     warning,
     "Raise MemoryMax= of the unit (or the container's), or find what uses the memory: "
     "systemd-cgtop -m."},
    {"temperature", warning, "Ventilate the case and keep it away from the cooler's exhaust."},
    {"under_voltage",
     warning,
     "Change the power supply or its cable: 5.1 V, 3 A, short and thick."},
    {"throttled", warning, "Fix under_voltage first, then look at temperature."},
    {"clock_year",
     warning,
     "Connect the network and wait for NTP, or set the clock: sudo date -s."},
    {"clock_synchronized", notice, "See timedatectl; allow UDP port 123 to the time server."},
    {"clock_offset",
     warning,
     "Check the time and the time server, on the device and at central:",
     "timedatectl"},
    {"rtc_time",
     warning,
     "Change the clock module's battery. Once the system time is right, run sudo hwclock "
     "--systohc."},
    {"filesystem_errors",
     warning,
     "See dmesg. Copy the journal with its -wal to a safe place, then run fsck at the next boot."},
    {"card_wear",
     warning,
     "Replace the card now, and copy the journal with its -wal to the new one."},
    {"service_state", critical},
    {"unit_disabled", warning, "Run on that machine:", "sudo systemctl enable {}"},
    {"service_restarts",
     warning,
     "The service keeps exiting. See why: journalctl -u tapline-agent -e."},

    // The connection to central.
    {"network_link", warning, "Plug the cable in, or check the Wi-Fi: ip link; nmcli device."},
    {"network_address",
     warning,
     "No address was assigned. Check the router's DHCP and `ip address`, or set a static address."},
    {"default_route", warning, "Set the gateway, or check the router's DHCP: ip route."},
    {"central_name",
     warning,
     "Check /etc/resolv.conf and the router. You can also give central's IP address instead of its "
     "name, if central's certificate lists that address."},
    {"central_reachable",
     critical,
     "Pours are kept meanwhile. Check the network, and that tapline-central is running and its "
     "port is open."},
    {"central_not_ready",
     critical,
     "Pours are kept meanwhile. Central's operator can find the cause in its /readyz and its log."},
    {"not_tapline",
     critical,
     "Another server answers in place of tapline-central. If it is a proxy, check that central "
     "runs behind it. Otherwise check the address of central."},
    {"central_accepts", critical, "Central's operator has to act:", "tapline-central devices list"},
    {"identity", critical},
    {"not_enrolled",
     critical,
     "If the device should have enrolled from tapline.toml on the boot partition, `sudo "
     "tapline-agent enroll --unattended` tries again and prints the cause. Otherwise get a token "
     "and run:",
     "sudo tapline-agent enroll {}"},
    {"state_in_memory",
     warning,
     "Keep this directory on a writable partition, or leave the read-only root "
     "(docs/guides/images.md)."},
    {"identity_mode",
     warning,
     "Others may have read the key, so enrol this device again. First run:",
     "sudo chmod 600 {}"},
    {"certificate_dates", critical},
    {"certificate_renewal",
     warning,
     "Once the certificate has expired, pours wait on the device until it is renewed. To find the "
     "cause, run on the device:",
     "tapline-agent doctor"},
    {"renewal_refused", critical},
    {"authority_dates", critical},
    {"pending",
     critical,
     "If the device is yours, run on the server:",
     "tapline-central devices approve {}"},
    {"revoked",
     critical,
     "Ask central's operator for a token, and run on the device:",
     "sudo tapline-agent enroll URL --again"},
    {"not_yours",
     critical,
     "If this device was enrolled with another tap's token, get the right one and run `sudo "
     "tapline-agent enroll URL --again`. If the journal belongs in this device, run at central: "
     "`tapline-central devices move JOURNAL --device NAME --reason WHY`, with the journal's id "
     "from the error and this device's name."},
    {"fork",
     critical,
     "An SD card was copied, moved or restored. Keep the journal; no pour is lost. If two devices "
     "came from an image that held identity.pem, enrol one of them again. To choose the right "
     "device, run on the server:",
     "tapline-central devices forks"},

    // The journal and its disk.
    {"stray_journal",
     critical,
     "A tap's program may have been started in another directory, and the pours in that file are "
     "not sent. Stop that program, run `tapline-agent journal adopt` on the file, and add the file "
     "to agent.toml (journal = [\"ONE\", \"OTHER\"]). If the file is only an old copy, rename it."},
    {"unsent_copy", critical},
    {"journal_file", critical},
    {"disk_space",
     critical,
     "Make room on the journal's file system: see df, du -xh; never delete a journal or its -wal."},
    {"disk_inodes",
     critical,
     "The file system has too many small files: find the directory that holds them and empty it."},
    {"mount_read_only",
     critical,
     "If dmesg shows errors of the card, copy the journal with its -wal and replace the card. "
     "Otherwise somebody mounted it read-only: `findmnt -T` on the journal shows where."},
    {"journal_in_memory", warning},
    {"silent_drops",
     warning,
     "SQLite may skip or replace a pour without telling the tap. Have the tap's developer drop "
     "that trigger or column."},
    {"journal_hard_links",
     critical,
     "A -wal beside another name of the file may hold pours: save those first "
     "(docs/reference/forks.md, "
     "\"Pours in another -wal\"). Then remove the other names, and make the tap's program use this "
     "path. To find them, run:",
     "find / -samefile {}"},
    {"journal_mounted_alone", critical},
    {"companion_owner", critical},
    {"wal_size",
     warning,
     "The WAL could not be checkpointed. See wal_pinned. If no process pins the WAL, start "
     "tapline-agent."},
    {"wal_pinned",
     warning,
     "End that process, or its open transaction; it may be a forgotten sqlite3 shell."},
    {"journal_swapped", critical},
    {"journal_adopted",
     critical,
     "To find out why the journal can't be read, run:",
     "sudo tapline-agent doctor"},
    {"journal_integrity",
     critical,
     "The running agent salvages the journal by itself. If no agent is running, run:",
     "tapline-agent journal salvage {}"},
    {"unreadable_schema",
     warning,
     "The tap uses a newer syntax, or a collation or function of its own. Update the agent, or "
     "have the tap's developer rewrite that object; until then the journal can't be migrated. If "
     "the tap's program can't open the journal either, see docs/reference/salvage.md."},
    {"schema_drift", critical, "List the changes:", "tapline-agent journal check {}"},
    {"migration", warning},
    {"backlog",
     warning,
     "Nothing is lost. See service_state and central_reachable, then run `tapline-agent status`. "
     "To carry the pours to central by hand, use `journal export`."},
    {"quarantined",
     critical,
     "These pours don't count until central's operator reviews them:",
     "tapline-central quarantine list"},
    {"tap_not_yours",
     critical,
     "First check TAP_ID in the tap's settings; without a valid one, it pours as tap 1. If it is "
     "wrong, correct it, and settle these pours with `tapline-central quarantine resolve --tap N`. "
     "If they came with an SD image, see docs/reference/forks.md. Only if the number is right, "
     "central's operator must run `tapline-central devices taps NAME --tap N`, then:",
     "tapline-central quarantine retry --all"},
    {"oversized_pours",
     critical,
     "Move those files off this device, and have the tap's program store smaller values."},

    // The tap's program.
    {"tap_program", critical, "Start the tap's program, and see in its log why it ended."},
    {"backend",
     critical,
     "Check that the bar's backend runs and that the taps can reach it, and read its log. Then try "
     "a card."},
    {"authorisation", critical},
    {"tap_can_pour", critical},
    {"journal_mode",
     critical,
     "Take PRAGMA journal_mode out of the tap's program and restart it. Ignore this if the journal "
     "was just restored from a backup. The tap's next pour clears the message."},
    {"source_table", critical},
    {"source_changed", warning},
    {"pour_trigger",
     critical,
     "Drop that trigger; the agent prunes old pours by itself "
     "(docs/reference/service.md#disk-space-on-the-sd-card)."},
    {"revision_not_reverted",
     critical,
     "See the agent's log for what keeps it from reverting:",
     "journalctl -u tapline-agent"},
    {"foreign_status",
     warning,
     "If central was restored from a backup, the agent made these marks itself, and the warning "
     "ends once the pours are sent again. Otherwise the tap's old sync loop is running, or has "
     "run. Stop it with:",
     "tapline-agent journal handover {}"},
    {"writer_sqlite",
     warning,
     "With this SQLite version, pours can be lost if two programs checkpoint the journal: see "
     "other_programs, and keep only one of them."},
    {"other_programs",
     warning,
     "Stop every such process except the tap's program. It may be a forgotten sqlite3 shell, or "
     "another forwarder, which would change `status` too (journal handover --check detects that)."},
    {"old_loop_settings", warning},
    {"endpoint", critical},
    {"backend_fallback",
     warning,
     "The guests have paid. Central checks these charges when it gets the pours."},
    {"second_sender",
     critical,
     "Point the tap at the local endpoint:",
     "sudo tapline-agent journal handover {}"},

    // The agent. `status` means that it is stopped.
    {"status", critical},
    {"agent_state", critical, "See the agent's last error."},
    {"journal_missing",
     critical,
     "Check the path of the journal; the tap's program creates the file."},
    {"not_adopted", critical, "Run:", "tapline-agent journal adopt FILE"},
    {"storage_error", critical, "Check the disk: first its free space, then the card itself."},
    {"journal_damaged",
     critical,
     "The agent salvages the journal by itself. If the last error says that it can't, stop the "
     "agent and run:",
     "tapline-agent journal salvage FILE"},
    {"upgrade", critical, "Upgrade tapline-agent or tapline-central, whichever is older."},
    {"held",
     notice,
     "Central has asked the agent to keep its pours. Wait, unless the hold's reason asks for "
     "more."},
    {"agent_stalled",
     critical,
     "Run systemctl restart tapline-agent. If that hangs, the SD card is not responding: see "
     "dmesg."},

    // What central finds out about a device.
    {"silent",
     critical,
     "Its pours stay on the device, and don't count until it is back. Check its power and "
     "network, then run there:",
     "tapline-agent doctor"},
    {"unheard",
     critical,
     "None of its pours counts until it does. Check that tapline-agent runs there, then run on "
     "the device:",
     "tapline-agent doctor"},
    {"replaced_card",
     critical,
     "They don't count. If you have the card, run `tapline-agent journal export` on its "
     "journal, "
     "and `tapline-central import` on the result. If it is lost, run on the server:"},
    {"report_overdue",
     warning,
     "A fault of the tap would go unnoticed. Run on the device:",
     "sudo systemctl restart tapline-report.timer tapline-report"},
    {"stuck", critical, "To see why, run on the device:", "tapline-agent status"},
    {"idle",
     warning,
     "Try a pour. If it fails, check the keg, the card reader and the tap's program, and run on "
     "the device:",
     "tapline-agent doctor"},
    {"old_root", notice, "Switch the device on before you finish the rotation."},
    {"old_issuer", notice, "Switch the device on and let it renew before you remove the old CA."},
    {"old_address",
     notice,
     "Keep the old address. Check that the device is on and can reach the new one."},

    // Central and its database.
    {"database",
     critical,
     "Check that PostgreSQL runs and has disk space. Central's log has the error:",
     "journalctl -u tapline-central"},
    {"open_transaction",
     critical,
     "Commit or close it in its program. To discard what it has written, run in psql:",
     "SELECT pg_terminate_backend({});"},
    {"table_locked",
     critical,
     "Commit or close its transaction in its program. To discard what it has written, run in psql:",
     "SELECT pg_terminate_backend({});"},
    {"start_failed",
     critical,
     "The service keeps trying, and returns once the cause is gone. To read its log:",
     "journalctl -u tapline-central"},
    {"no_rules",
     critical,
     "The taps keep their pours. If a table was dropped by mistake, `tapline-central rebuild` "
     "restores it. Otherwise see docs/reference/settling.md, and run on the server:",
     "tapline-central rules list"},
    {"hold",
     warning,
     "The taps keep pouring. When the work is done, run on the server:",
     "tapline-central hold close"},
    {"change_hold",
     warning,
     "The taps keep pouring. To see how far the change is, run on the server:",
     "tapline-central change status"},
    {"flagged",
     notice,
     "Check these pours, and mark them as seen. To list them, run on the server:",
     "tapline-central pours list --unseen"},
    {"gap",
     critical,
     "Enter that period's card handovers, keg and price changes and top-ups again. "
     "Pours may wait until you then run on the server:",
     "tapline-central gap close"},
    {"lost_decision",
     warning,
     "If it still fails, decide again by hand. To try it as the database's owner, run on the "
     "server:",
     "tapline-central gap close"},
    {"card_in_gap",
     warning,
     "Bring them back as in docs/guides/usb-export.md#after-a-restore. An export from before the "
     "card's last pour isn't enough. Afterwards, or if the card is lost, run on the server:"},
    {"history_trigger",
     critical,
     "Late pours wait in quarantine, because their guest, keg or price is in doubt. Run this with "
     "the database URL of the table's owner:"},
    {"no_history",
     warning,
     "Late pours wait in quarantine, because the guest, keg or price of their time isn't known. "
     "Run "
     "on the server:",
     "tapline-central rules history"},
    {"value_misfit",
     warning,
     "The pours are settled, and their values are kept. Correct the tap's program; a day later "
     "this "
     "is only a notice. Or give the column a type or rule that takes them, in a revision, and run:",
     "tapline-central deploy"},
    {"value_without_rule",
     notice,
     "The values are kept until you archive them. To get them into a column, run `tapline-central "
     "revision --add-column NAME:TYPE` and then:",
     "tapline-central deploy"},
    {"altered", warning, "To list them, run on the server:", "tapline-central reconcile"},
    {"keg_empty", warning, "Change the keg, and enter the new one in the bar's program."},
    {"keg_low", notice, "Have the next keg ready."},
    {"backup",
     warning,
     "Check that tapline-backup.timer is on, and run on the server:",
     "tapline-central backup take"},
    {"server_certificate",
     critical,
     "Run this on the server, then restart tapline-central:",
     "tapline-central tls renew"},
    {"page_certificate",
     warning,
     "Replace the files that cert and key under [page] name. If they are systemd's credentials, "
     "then run:",
     "sudo systemctl restart tapline-central"},
    {"page_off",
     warning,
     "Pours are still settled, and the page starts by itself once the cause is gone. To read "
     "central's log:",
     "journalctl -u tapline-central"},
    {"rollout_failed",
     warning,
     "To see the cause and the ways to go on, run on the server:",
     "tapline-central rollout status"},
    {"rollout_stuck",
     warning,
     "It goes on after 20 pours without that column. If the tap's new program can't record any, "
     "bring the folder `journal` to the Pi, "
     "stop that program and the agent, run this, and start both again:",
     "tapline-agent journal upgrade FILE --dir DIR --writer-stopped"},
    {"lost_deployment",
     warning,
     "The taps keep pouring, and their values are kept. To repeat the deployment, run:",
     "tapline-central deploy --recorded"},
    {"other_revisions",
     warning,
     "If your files have that revision, `tapline-central deploy` publishes it. If it was undone, "
     "as on an older SD card, install today's tap program on that Pi. Then stop the program and "
     "the agent, run this for its journal, and start both again:",
     "tapline-agent journal downgrade FILE -1 --writer-stopped"},
    {"rollback_outdated",
     notice,
     "It is paused, and the taps keep pouring. To replace it, run this with your newest files:",
     "tapline-central deploy"},
    {"rollout_paused",
     notice,
     "The taps keep pouring. To continue, run on the server:",
     "tapline-central rollout resume"},
    {"change_rehearsed", notice, "Open it, read its SQL, and approve it if it is right."},
    {"change_failed",
     critical,
     "Follow docs/runbooks/failed-step.md. Begin on the server with:",
     "tapline-central change status {}"},
    {"change_cut",
     critical,
     "Follow docs/runbooks/failed-step.md. Begin on the server with:",
     "tapline-central change status {}"},
    {"change_broken", warning, "To see where, run on the server:", "tapline-central audit verify"},
    {"unread",
     warning,
     "This list may be incomplete. If it stays so, read PostgreSQL's log, and run on the server:",
     "tapline-central serve --check"},
    {"unread_denied",
     warning,
     "A role lacks a right, so this list may be incomplete. As the database's owner, repeat "
     "`tapline-central grants` with --gateway-role and --page-role."},
    {"unread_busy",
     warning,
     "A lock or an overloaded server kept it waiting, so this list may be incomplete. Look again "
     "in "
     "a minute; a lock that lasts is then named with its process."},
    {"database_damaged",
     critical,
     "PostgreSQL's files are damaged. Check the disk (dmesg), and keep your backups. Then follow "
     "docs/runbooks/restore.md."},
    {"shared_tap",
     warning,
     "One of them has the wrong TAP_ID, so its pours count for another tap. Correct it, "
     "and amend those pours. To see its settings, run on each device:",
     "tapline-agent doctor"},
    {"outage",
     notice,
     "Each of these pours has a receipt now. To list those of the backend, run on the server:",
     "tapline-central pours list --flag booked_by_backend"},
    {"shared_identity",
     warning,
     "An SD image was made after the enrolment. Get a token for another name, and run on one of "
     "the devices:",
     "sudo tapline-agent enroll URL --again"},

    // The servers and their replication.
    {"backup_copy",
     warning,
     "Devices keep their pours until a backup is copied, unless `tapline-central backup copy "
     "--off` ends that "
     "rule. Check backup.copy_command and its destination (a remote one has a colon), and run on "
     "the server:",
     "tapline-central backup copy"},
    {"database_read_only",
     critical,
     "Name the primary in DATABASE_URL, or switch default_transaction_read_only off. If there is "
     "no primary, follow docs/runbooks/failover.md."},
    {"connections",
     warning,
     "See in pg_stat_activity which program holds them, or raise max_connections."},
    {"wal_archive",
     warning,
     "WAL fills the primary's disk meanwhile, and a point-in-time recovery ends before this file. "
     "PostgreSQL's log says why archive_command fails."},
    {"webhook",
     warning,
     "Correct the receiver, or its URL in central.toml, and run `tapline-central alerts test`. "
     "Dropped alerts aren't sent again."},
    {"ping",
     warning,
     "Nobody would notice if this machine died. Compare alerts.ping_url with the address that the "
     "service shows, and restart tapline-central if you correct it. To try it, run:",
     "tapline-central alerts test"},
    {"no_curl", warning, "No alert or ping leaves this machine. Run:", "sudo apt install curl"},
    {"synchronous_standby",
     critical,
     "The taps keep their pours. Start the standby, or switch synchronous replication off. See "
     "docs/runbooks/failover.md."},
    {"standby_missing",
     warning,
     "Start the missing server, or take it out of each central's DATABASE_URL. To see which it is, "
     "run on the server:",
     "tapline-central doctor"},
    {"standby_lag",
     warning,
     "A failover to it would lose the newest entries. Check its disk, its network and PostgreSQL's "
     "log there."},
    {"continuous_copy",
     warning,
     "Switch the second machine on, and the copy continues by itself. After a restore, or to end "
     "it for good, see docs/guides/continuous-copy.md. If that machine runs, mount the copy's disk "
     "if it has one. Then run this there, which says why the copy has stopped:",
     "sudo journalctl -u tapline-copy"},
    {"continuous_copy_overdue",
     warning,
     "It still receives each commit, but its disk will fill, and erased guests stay in it. It "
     "tries again each hour. On the second machine, this says why that fails:",
     "sudo journalctl -u tapline-copy"},
    {"continuous_copy_kept",
     warning,
     "The database has gone back to an earlier state. Get what you need from that copy, and then "
     "remove it. On the second machine, this says how:",
     "sudo tapline-copy kept"},
    {"continuous_copy_lag",
     warning,
     "A lost disk would cost the newest entries. Check the second machine's disk and network."},
    {"unused_slot",
     warning,
     "It can fill the primary's disk. Start its standby. If that is gone for good, remove the slot "
     "with pg_drop_replication_slot()."},
    {"lost_slot",
     warning,
     "Its standby can't catch up, so build that anew from the primary. Remove the slot in psql "
     "with "
     "pg_drop_replication_slot()."},
    {"central_silent",
     warning,
     "Check that machine and its service tapline-central. If it is gone for good, run:",
     "tapline-central doctor forget {}"},
    {"missing_grants", warning, "Run as the database's owner:", "sudo tapline-central deploy"},
    {"tls_differs",
     warning,
     "A rotation waits until they agree. Copy the TLS directory from the machine where it was last "
     "changed to the others, and restart tapline-central there."},
    {"ca_certificate",
     critical,
     "No device can connect after that. Replace the CA as in docs/reference/trust.md. Begin on the "
     "server "
     "with:",
     "tapline-central tls rotate"},
    {"server_disk",
     critical,
     "Free space there, for example with a lower backup.keep_days. Never delete files in "
     "PostgreSQL's pg_wal."},
    {"server_clock",
     warning,
     "A pour's time decides where it counts. Check the time server on both machines:",
     "timedatectl"},

    // What the checks of central's doctor find.
    {"no_central",
     critical,
     "`journalctl -u tapline-central` says why, such as a taken port or an outdated password in "
     "/etc/tapline/database_url. Then run:",
     "sudo systemctl restart tapline-central"},
    {"invalid_settings",
     warning,
     "Backups fail, and central won't start again. Correct the file, and check it with:",
     "sudo tapline-central doctor"},
    {"restart_needed", warning, "To apply that, run:", "sudo systemctl restart tapline-central"},
    {"recovery_key_here",
     notice,
     "It would be lost with the server, and it opens every backup. Keep it in two other places, "
     "and "
     "then run:",
     "sudo rm {}"},
    {"utc_days",
     notice,
     "To keep UTC, add utc_days to alerts.ignore. Otherwise run this and restart central; past "
     "days are then counted anew:",
     "sudo tapline-central settings set page.zone {}"},
    {"database_host",
     warning,
     "Central can't fail over to this host. Check that PostgreSQL runs there, and that its "
     "pg_hba.conf admits this machine."},
    {"two_primaries",
     critical,
     "Centrals may be settling in different databases. Stop the server that should not be primary, "
     "keep its files, and follow docs/runbooks/failover.md."},
    {"records_not_shared",
     warning,
     "A change can't be continued on another central. See docs/reference/shared-records.md, and "
     "run as the "
     "database's owner:",
     "tapline-central change sync"},
    {"record_diverged",
     warning,
     "Compare `change report` on each central. This says whether you must choose a version with "
     "--keep:",
     "tapline-central change sync"},
    {"fsync_off",
     warning,
     "A power cut can destroy the database. Set fsync = on, and reload PostgreSQL."},
    {"full_page_writes_off",
     warning,
     "A power cut can damage the database. Set full_page_writes = on, and reload PostgreSQL."},
    {"autovacuum_off",
     warning,
     "Tables grow and settling slows down. Set autovacuum = on, and reload PostgreSQL."},
    {"collation",
     warning,
     "Indexes on text may miss rows. As the owner, run REINDEX DATABASE CONCURRENTLY NAME, and "
     "then "
     "ALTER DATABASE NAME REFRESH COLLATION VERSION or ALTER COLLATION NAME REFRESH VERSION."},
    {"encoding",
     warning,
     "Ordinary pours settle, but text outside this encoding is refused, and SQL_ASCII checks no "
     "text. Move the bar into a UTF8 database with pg_dump, and run `change transfer`."},
    {"missing_index",
     warning,
     "Create the index in a revision of the bar's schema (docs/reference/settling.md)."},
    {"tls_not_loaded",
     warning,
     "To load the new files, run:",
     "sudo systemctl restart tapline-central"},
    {"no_ca_key",
     warning,
     "Put the file back. Every backup has it, if you have a recovery key "
     "(docs/reference/rebuild.md)."},
    {"no_recovery_key",
     warning,
     "Create one, keep its file away from this machine, and take a new backup:",
     "sudo tapline-central backup key FILE"},
    {"no_copy_command",
     warning,
     "The backups would be lost with the server. Set copy_command under [backup]; see "
     "docs/reference/backups.md. To accept the risk, add no_copy_command to `ignore` under "
     "[alerts]."},
    {"backup_missing",
     warning,
     "Devices keep the pours that it held. Check that its disk is mounted, and run on the server:",
     "tapline-central backup take"},
    {"backup_damaged",
     warning,
     "Check the disk, and run `tapline-central backup take`. Then remove the damaged one:",
     "tapline-central backup remove {}"},
    {"backup_failed",
     warning,
     "Remove the cause, and run on the server:",
     "tapline-central backup take"},
    {"drift",
     warning,
     "`tapline-central check --sql` drafts the repair, with each DROP commented out. To keep a "
     "difference, use "
     "`tapline-central change apply --accept 'OBJECT=WHY'`. Then run:",
     "tapline-central doctor --full"},
    {"unbalanced",
     warning,
     "`tapline-central reconcile` explains them, and how to correct or accept them. Then run:",
     "tapline-central doctor --full"},
    {"check_error",
     warning,
     "Remove the cause, and run on the server:",
     "tapline-central doctor --full"},
    {"stale_check",
     warning,
     "A disk may hang. Read `journalctl -u tapline-central`, and run:",
     "sudo systemctl restart tapline-central"},
    {"stale_nightly",
     warning,
     "It follows each `backup take`, so read `journalctl -u tapline-backup`. To run it now:",
     "tapline-central doctor --full"},
    {"backup_incomplete",
     warning,
     "A rebuild would lack these parts. See docs/reference/backups.md, then run:",
     "tapline-central backup take"},
    {"backup_space",
     warning,
     "Free space there, lower backup.keep_days, or move backup.dir to a larger disk."},
});

}  // namespace problem_table

constexpr std::array<std::string_view, 3> severity_names{"notice", "warning", "critical"};

}  // namespace

std::span<const ProblemType> problem_types() noexcept {
    return problem_table::rows;
}

const ProblemType* find_problem_type(std::string_view code) noexcept {
    const auto types = problem_types();
    const auto found = std::ranges::find(types, code, &ProblemType::code);
    return found == types.end() ? nullptr : &*found;
}

ProblemSeverity problem_severity(std::string_view code) noexcept {
    const ProblemType* type = find_problem_type(code);
    return type == nullptr ? ProblemSeverity::warning : type->severity;
}

std::string problem_command(std::string_view code, const std::string& subject) {
    const ProblemType* type = find_problem_type(code);
    std::string command(type == nullptr ? "" : type->command);
    const auto at = command.find("{}");
    if (at == std::string::npos) {
        return command;
    }
    return command.substr(0, at) + in_shell_quotes(subject) + command.substr(at + 2);
}

std::string problem_remedy(std::string_view code, const std::string& subject) {
    const ProblemType* type = find_problem_type(code);
    if (type == nullptr) {
        return {};
    }
    std::string remedy(type->advice);
    if (!remedy.empty() && !type->command.empty()) {
        remedy += ' ';
    }
    return remedy + problem_command(code, subject);
}

std::string_view severity_name(ProblemSeverity severity) noexcept {
    return severity_names[static_cast<std::size_t>(severity)];
}

std::optional<ProblemSeverity> parse_severity(std::string_view name) noexcept {
    const auto* found = std::ranges::find(severity_names, name);
    if (found == severity_names.end()) {
        return std::nullopt;
    }
    return static_cast<ProblemSeverity>(found - severity_names.begin());
}

}  // namespace tapline
