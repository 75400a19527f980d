-- Run this once on the primary. The owner migrates and takes backups, and the gateway role only serves.
-- A failed statement would be logged with its password.
SET log_min_error_statement = panic;
CREATE ROLE tapline_owner LOGIN CREATEDB PASSWORD '@OWNER_PASSWORD@';
CREATE ROLE tapline_gateway LOGIN PASSWORD '@GATEWAY_PASSWORD@';
-- A rollback has to end sessions, and the checks of replication read its statistics.
GRANT pg_signal_backend, pg_monitor TO tapline_owner;
CREATE DATABASE "@DATABASE@" OWNER tapline_owner;
