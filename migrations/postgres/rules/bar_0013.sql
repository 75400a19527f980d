-- what flows after the valve has closed may overdraw, and beer without a sale has its own table
-- Rules: bar_0013
-- Based On: bar_0012
-- Needs: non_sale_flows.accounted_volume_ml

-- tapline: tell
-- $1 pour_id, each booked or filled by this transaction, in its order; $2 ml that came after the valve closed
-- OFFSET 0 makes it look each pour up. A plan made for a nearly empty table would read all pours in the order of their guests.
WITH paid AS (
    SELECT p.pour_id, p.client_tx_id, p.guest_id, p.card_uid, p.tap_id, p.visit_id, p.short_id, p.volume_ml, p.amount_charged,
        p.sync_status, p.synced_at, i.tail_ml, g.balance + sum(p.amount_charged) OVER (PARTITION BY p.guest_id ORDER BY i.ord DESC) AS had,
        round((p.volume_ml - i.tail_ml) * p.price_per_ml_at_pour, 2) AS without_tail
    FROM unnest($1::uuid[], $2::int[]) WITH ORDINALITY AS i(pour_id, tail_ml, ord)
    CROSS JOIN LATERAL (SELECT o.pour_id, o.client_tx_id, o.guest_id, o.card_uid, o.tap_id, o.visit_id, o.short_id, o.volume_ml,
            o.amount_charged, o.price_per_ml_at_pour, o.sync_status, o.synced_at
        FROM pours o WHERE o.pour_id = i.pour_id OFFSET 0) p
    JOIN guests g ON g.guest_id = p.guest_id)
INSERT INTO audit_logs (log_id, actor_id, action, target_entity, target_id, details, "timestamp")
SELECT gen_random_uuid(), 'stub', 'pos_stub_pour_notified', 'Pour', p.pour_id::text, json_build_object(
    'event_type', 'pour', 'event_id', p.pour_id, 'guest_id', p.guest_id, 'visit_id', p.visit_id,
    'amount_cents', (p.amount_charged * 100)::bigint, 'volume_ml', p.volume_ml,
    'timestamp_db', to_char(p.synced_at::timestamptz AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"+00:00"'),
    'sync_status', p.sync_status, 'client_tx_id', p.client_tx_id, 'source', 'stub')::text, now()
FROM paid p
UNION ALL
SELECT gen_random_uuid(), 'internal_rpi', 'sync_tail_overdraft_accepted', 'Visit', p.visit_id::text, json_build_object(
    'card_uid', p.card_uid, 'guest_id', p.guest_id, 'tap_id', p.tap_id, 'client_tx_id', p.client_tx_id, 'short_id', p.short_id,
    'volume_ml', p.volume_ml, 'tail_volume_ml', p.tail_ml, 'balance_before_charge', p.had::text,
    'non_tail_amount_to_charge', p.without_tail::text, 'amount_to_charge', p.amount_charged::text)::text, now()
FROM paid p WHERE p.tail_ml > 0 AND p.had < p.amount_charged AND p.had >= p.without_tail AND p.visit_id IS NOT NULL

-- tapline: other changes
-- Index: transactions (created_at)
SELECT 'guest', t.guest_id, t.transaction_id, t.type, t.created_at, (t.amount * 100)::bigint FROM transactions t
UNION ALL
SELECT 'keg', f.keg_id, f.non_sale_flow_id, 'flow without a sale', f.created_at, -f.accounted_volume_ml FROM non_sale_flows f

-- tapline: reject empty
-- $1 pour_id of sessions of 0 ml, each booked or filled by this transaction -> those that are no sale, which `tell` skips.
-- The backend rejects them from 0014 on; the last condition recognises 0014 by its table and 0016 by its column.
-- Uses: pours SELECT (pour_id, client_tx_id, guest_id, card_uid, tap_id, visit_id, short_id, duration_ms)
-- Uses: pours UPDATE (sync_status, synced_at)
-- Uses: audit_logs INSERT (log_id, actor_id, action, target_entity, target_id, details, timestamp)
WITH rejected AS (
    UPDATE pours p SET sync_status = 'rejected', synced_at = NULL
    WHERE p.pour_id = ANY($1::uuid[]) AND (to_regclass('tap_display_configs') IS NOT NULL OR EXISTS (
        SELECT FROM pg_attribute a WHERE a.attrelid = to_regclass('visits') AND a.attname = 'operational_status'))
    RETURNING p.pour_id, p.client_tx_id, p.guest_id, p.card_uid, p.tap_id, p.visit_id, p.short_id, p.duration_ms),
logged AS (
    INSERT INTO audit_logs (log_id, actor_id, action, target_entity, target_id, details, "timestamp")
    SELECT gen_random_uuid(), 'internal_rpi', 'sync_rejected_zero_volume', 'Visit', r.visit_id::text, json_build_object(
        'card_uid', r.card_uid, 'guest_id', r.guest_id, 'tap_id', r.tap_id, 'client_tx_id', r.client_tx_id,
        'short_id', r.short_id, 'volume_ml', 0, 'duration_ms', r.duration_ms)::text, now()
    FROM rejected r WHERE r.visit_id IS NOT NULL)
SELECT r.pour_id FROM rejected r
