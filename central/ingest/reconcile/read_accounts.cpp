#include "central/ingest/reconcile/read_accounts.hpp"

#include <map>

#include "central/db/pg/decode.hpp"
#include "common/error.hpp"

namespace tapline::reconcile {

namespace {

// $1 the account's key or NULL, $2 'guest' or 'keg'. A pour of ours is one with a receipt; where it
// stands now doesn't matter. No opening is older than {closed}; the tests against it are for
// indexes.
constexpr std::string_view accounts_sql = R"sql(
WITH {bar}, opening AS (
    SELECT DISTINCT ON (o.subject_id) o.subject_id, o.value, o.began_at FROM (
        SELECT b.subject_id, b.change_id, (b.new_value * CASE $2::text WHEN 'guest' THEN 100 ELSE 1 END)::bigint AS value, b.began_at
        FROM tapline.balance_change b WHERE b.subject = $2::text AND b.kind = 'opening' AND b.began_at > {closed}
        UNION ALL
        SELECT b.subject_id::{key}, 0, b.value, p.ends_at
        FROM tapline.period_balance b JOIN tapline.period p USING (period_id) WHERE b.subject = $2::text AND p.ends_at = {closed}) o
    WHERE $1::{key} IS NULL OR o.subject_id = $1::{key}
    ORDER BY o.subject_id, o.change_id DESC),
change AS (
    SELECT c.account, sum(c.effect) AS value, count(*) AS many
    FROM bar_changes c JOIN opening o ON o.subject_id = c.account
    WHERE c.subject = $2::text AND c.changed_at > {closed} AND c.changed_at > o.began_at GROUP BY c.account),
settled AS (
    SELECT o.subject_id AS account, count(*) AS many,
        sum(CASE $2::text WHEN 'guest' THEN r.amount * 100 ELSE r.volume_ml END) AS value
    FROM tapline.receipt r
    JOIN opening o ON o.subject_id = CASE $2::text WHEN 'guest' THEN r.guest_id ELSE r.keg_id END
    WHERE {open} AND r.settled_at > o.began_at GROUP BY o.subject_id),
own AS (
    SELECT o.subject_id AS account, count(*) AS many,
        sum(CASE $2::text WHEN 'guest' THEN p.amount * 100 ELSE p.volume_ml END) AS value
    FROM own_pours p
    JOIN opening o ON o.subject_id = CASE $2::text WHEN 'guest' THEN p.guest_id ELSE p.keg_id END
    WHERE p.created_at > o.began_at GROUP BY o.subject_id),
corrected AS (
    SELECT o.subject_id AS account, sum(e.effect) AS value, count(DISTINCT (k.journal_id, k.epoch, k.seq, k.number)) AS many
    FROM tapline.correction k CROSS JOIN LATERAL (VALUES
        ('guest', k.old_guest_id, k.old_amount * 100), ('guest', k.new_guest_id, -k.new_amount * 100),
        ('keg', k.old_keg_id, k.old_volume_ml), ('keg', k.new_keg_id, -k.new_volume_ml)) AS e (subject, account, effect)
    JOIN opening o ON o.subject_id::text = e.account
    WHERE e.subject = $2::text AND k.created_at > o.began_at GROUP BY o.subject_id),
written_off AS (
    SELECT o.subject_id AS account, sum(f.volume_ml) AS value FROM tapline.write_off f JOIN opening o ON o.subject_id::text = f.keg_id
    WHERE $2::text = 'keg' AND f.written_off_at > o.began_at GROUP BY o.subject_id),
accepted AS (
    SELECT o.subject_id AS account, sum(d.difference) AS value, max(d.accepted_at) AS at
    FROM tapline.accepted_balance d JOIN opening o ON o.subject_id::text = d.subject_id
    WHERE d.subject = $2::text AND d.accepted_at > o.began_at GROUP BY o.subject_id)
SELECT a.id, a.name, o.value,
    to_char(o.began_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"'),
    coalesce(c.value, 0)::bigint, coalesce(c.many, 0),
    coalesce(s.value, 0)::bigint, coalesce(s.many, 0),
    coalesce(w.value, 0)::bigint, coalesce(w.many, 0), a.value,
    coalesce(k.value, 0)::bigint, coalesce(k.many, 0), coalesce(f.value, 0)::bigint, coalesce(d.value, 0)::bigint,
    to_char(d.at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"'),
    o.value IS NULL AND EXISTS (SELECT FROM tapline.erasure e WHERE e.guest_digest = sha256(convert_to(a.id::text, 'UTF8')))
FROM bar_accounts a
LEFT JOIN opening o ON o.subject_id = a.id
LEFT JOIN change c ON c.account = a.id
LEFT JOIN settled s ON s.account = a.id
LEFT JOIN own w ON w.account = a.id
LEFT JOIN corrected k ON k.account = a.id
LEFT JOIN written_off f ON f.account = a.id
LEFT JOIN accepted d ON d.account = a.id
WHERE a.subject = $2::text AND ($1::{key} IS NULL OR a.id = $1::{key})
ORDER BY a.id
)sql";

// $1 the account's key or NULL, $2 'guest' or 'keg'. The documents of transactions that inserted an
// account and then updated it, each with the opening and the sum of those updates.
constexpr std::string_view first_documents_sql = R"sql(
WITH {bar}, opening AS (
    SELECT DISTINCT ON (b.subject_id) b.subject_id, b.change_id, b.new_value, b.began_at
    FROM tapline.balance_change b
    WHERE b.subject = $2::text AND b.kind = 'opening' AND b.began_at > {closed} AND ($1::{key} IS NULL OR b.subject_id = $1::{key})
    ORDER BY b.subject_id, b.change_id DESC),
updated AS (
    SELECT o.subject_id, o.began_at, o.new_value, sum(b.new_value - b.old_value) AS moved
    FROM opening o JOIN tapline.balance_change b
        ON b.subject_id = o.subject_id AND b.change_id > o.change_id AND b.began_at = o.began_at
    WHERE b.subject = $2::text AND b.began_at > {closed} GROUP BY o.subject_id, o.began_at, o.new_value)
SELECT d.subject_id, (d.new_value * unit.factor)::bigint, (d.moved * unit.factor)::bigint, d.id, d.kind,
    to_char(d.began_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"'), d.effect
FROM (
    SELECT u.subject_id, u.began_at, u.new_value, u.moved, c.id, c.kind, c.effect
    FROM updated u JOIN bar_changes c ON c.account = u.subject_id AND c.changed_at = u.began_at
    WHERE c.subject = $2::text AND c.changed_at > {closed}
    UNION ALL
    SELECT u.subject_id, u.began_at, u.new_value, u.moved, p.pour_id, 'pour',
        CASE $2::text WHEN 'guest' THEN -(p.amount * 100)::bigint ELSE -p.volume_ml END
    FROM updated u JOIN own_pours p
        ON u.subject_id = CASE $2::text WHEN 'guest' THEN p.guest_id ELSE p.keg_id END AND p.created_at = u.began_at) AS d,
    (SELECT CASE $2::text WHEN 'guest' THEN 100 ELSE 1 END AS factor) AS unit
ORDER BY d.subject_id, d.id
)sql";

struct FirstDocumentRow {
    std::string account_id;
    std::int64_t opening = 0;
    std::int64_t moved = 0;
    Document document;
};

// $1 subject_id, $2 factor: cents of a balance, millilitres as they are
constexpr std::string_view updates_sql = R"sql(
SELECT b.change_id, to_char(b.began_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"'),
    to_char(b.changed_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"'),
    b.role, b.application, (b.old_value * $2::int)::bigint, (b.new_value * $2::int)::bigint
FROM tapline.balance_change b
WHERE b.subject_id = $1::{key} AND b.kind = 'update' AND b.began_at > {closed} AND b.change_id > (
    SELECT coalesce(max(o.change_id), 0) FROM tapline.balance_change o
    WHERE o.subject_id = $1::{key} AND o.kind = 'opening')
ORDER BY b.change_id
)sql";

// $1 the account's key, $2 'guest' or 'keg', $3 the opening
constexpr std::string_view documents_sql = R"sql(
WITH {bar}
SELECT d.id, d.kind, to_char(d.at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"'), d.effect
FROM (
    SELECT c.id, c.kind, c.changed_at AS at, c.effect FROM bar_changes c
    WHERE c.subject = $2::text AND c.account = $1::{key}
    -- A correction reversed an earlier refund with this row, and logged no update.
    AND c.id NOT IN (SELECT md5('tapline reversal of ' || k.pour_id)::{key} FROM tapline.correction k)
    UNION ALL
    SELECT p.pour_id, 'pour', p.created_at, CASE $2::text WHEN 'guest' THEN -(p.amount * 100)::bigint ELSE -p.volume_ml END
    FROM own_pours p
    WHERE CASE $2::text WHEN 'guest' THEN p.guest_id ELSE p.keg_id END = $1::{key}
    UNION ALL
    -- The bar's program made the update of these receipts, when it inserted or filled their rows.
    SELECT r.pour_id, 'pour', coalesce((SELECT min(b.began_at) FROM tapline.balance_change b
            WHERE b.subject_id = $1::{key} AND b.began_at = p.poured_at), p.created_at, r.settled_at),
        CASE $2::text WHEN 'guest' THEN -(r.amount * 100)::bigint ELSE -r.volume_ml END
    FROM tapline.receipt r LEFT JOIN bar_pours p ON p.pour_id = r.pour_id
    WHERE CASE $2::text WHEN 'guest' THEN r.guest_id ELSE r.keg_id END = $1::{key} AND {booked_by_bar}
        AND r.settled_at > $3::timestamptz) AS d
WHERE d.at > $3::timestamptz ORDER BY d.at, d.id
)sql";

// $1 guest_id or NULL, $2 keg_id or NULL, $3 the opening
constexpr std::string_view receipts_sql = R"sql(
SELECT r.pour_id, r.journal_id, r.epoch, r.seq,
    to_char(r.settled_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"'),
    CASE WHEN $1::{key} IS NULL THEN r.volume_ml ELSE (r.amount * 100)::bigint END
FROM tapline.receipt r
WHERE (r.guest_id = $1::{key} OR r.keg_id = $2::{key}) AND r.settled_at > $3::timestamptz AND NOT {booked_by_bar}
ORDER BY r.settled_at, r.journal_id, r.epoch, r.seq
)sql";

Account read_account(Subject subject, const pg::Row& row) {
    Account account;
    account.subject = subject;
    pg::decode_into(
        row,
        account.id,
        account.name,
        account.opening,
        account.opened_at,
        account.changes,
        account.change_count,
        account.receipts,
        account.receipt_count,
        account.own_pours,
        account.own_pour_count,
        account.actual,
        account.corrections,
        account.correction_count,
        account.written_off,
        account.accepted,
        account.accepted_at,
        account.erased
    );
    return account;
}

/// The transaction that inserted an account. Its documents have the time of the opening, so only
/// their amounts tell whether they are in the inserted value or were booked by an update.
struct FirstTransaction {
    std::int64_t opening = 0;
    std::int64_t moved = 0;  ///< by its updates
    std::vector<Document> documents;

    /// Those that aren't part of the opening.
    [[nodiscard]] std::vector<Document> booked() const {
        constexpr std::size_t most_searched = 12;
        std::int64_t total = 0;
        for (const Document& document : documents) {
            total += document.effect;
        }
        if (opening == 0 || total == moved) {
            return documents;
        }
        const unsigned subsets = documents.size() <= most_searched ? 1U << documents.size() : 0;
        for (unsigned subset = 0; subset < subsets; ++subset) {
            std::vector<Document> chosen;
            std::int64_t sum = 0;
            for (std::size_t i = 0; i < documents.size(); ++i) {
                if (((subset >> i) & 1U) != 0) {
                    chosen.push_back(documents[i]);
                    sum += documents[i].effect;
                }
            }
            if (sum == moved) {
                return chosen;
            }
        }
        return total == opening ? std::vector<Document>() : documents;
    }
};

/// By account; only of those that were updated in that transaction.
std::map<std::string, FirstTransaction> read_first_transactions(
    const Books& books, Subject subject, const std::optional<std::string>& id
) {
    std::map<std::string, FirstTransaction> all;
    for (const pg::Row row : books.query(first_documents_sql, id, to_string(subject))) {
        const auto [account_id, opening, moved, document] = pg::decode<FirstDocumentRow>(row);
        FirstTransaction& first = all[account_id];
        first.opening = opening;
        first.moved = moved;
        first.documents.push_back(document);
    }
    return all;
}

void add_document(Account& account, const Document& document) {
    if (document.kind == "pour") {
        account.own_pours -= document.effect;
        ++account.own_pour_count;
    } else {
        account.changes += document.effect;
        ++account.change_count;
    }
}

}  // namespace

std::vector<Account> read_accounts(
    const Books& books, Subject subject, const std::optional<std::string>& id
) {
    std::vector<Account> accounts;
    auto first = read_first_transactions(books, subject, id);
    for (const pg::Row row : books.query(accounts_sql, id, to_string(subject))) {
        Account& account = accounts.emplace_back(read_account(subject, row));
        for (const Document& document : first[account.id].booked()) {
            add_document(account, document);
        }
    }
    return accounts;
}

std::vector<Account> read_checked_accounts(
    const Books& books, Subject subject, const std::optional<std::string>& id
) {
    std::vector<Account> accounts = read_accounts(books, subject, id);
    for (Account& account : accounts) {
        if (subject == Subject::keg && account.difference() > 0 && account.changes < 0) {
            account.never_there = flow_beyond(account, read_trail(books, account));
        }
    }
    return accounts;
}

Trail read_trail(const Books& books, const Account& account) {
    Trail trail;
    const bool guest = account.subject == Subject::guest;
    trail.updates = pg::decode_all<Update>(books.query(updates_sql, account.id, guest ? 100 : 1));
    trail.documents =
        read_first_transactions(books, account.subject, account.id)[account.id].booked();
    for (const pg::Row row :
         books.query(documents_sql, account.id, to_string(account.subject), account.opened_at)) {
        trail.documents.push_back(pg::decode<Document>(row));
    }
    std::optional<std::string> guest_id;
    std::optional<std::string> keg_id;
    (guest ? guest_id : keg_id) = account.id;
    trail.receipts =
        pg::decode_all<ReceiptLine>(books.query(receipts_sql, guest_id, keg_id, account.opened_at));
    return trail;
}

}  // namespace tapline::reconcile
