#include <algorithm>

#include "common/net/pki.hpp"
#include "common/wire/wire_parts.hpp"

namespace tapline::wire {

namespace {

/// Empty members are left out, because hellos are most of an idle device's traffic.
void add_unless_empty(Json& json, const char* name, const std::string& text) {
    if (!text.empty()) {
        json[name] = text;
    }
}

std::string read_word(const Json& item) {
    if (!item.is_string() || item.get_ref<const std::string&>().size() > max_text_bytes) {
        malformed("a capability or a root's id isn't a short text");
    }
    return item.get<std::string>();
}

Json write_trust(const TrustReport& report) {
    Json json = {{"roots", report.roots}};
    add_unless_empty(json, "issuer", report.issuer);
    add_unless_empty(json, "address", report.address);
    return json;
}

Json write_trust(const TrustUpdate& update) {
    Json json = Json::object();
    add_unless_empty(json, "roots", update.roots);
    add_unless_empty(json, "issuer", update.issuer);
    add_unless_empty(json, "address", update.address);
    return json;
}

TrustReport read_trust_report(const Json& json) {
    const Reader reader(json);
    TrustReport report;
    report.roots = reader.list<std::string>("roots", max_reported_roots, read_word);
    report.issuer = reader.text_or("issuer");
    report.address = reader.text_or("address");
    return report;
}

TrustUpdate read_trust_update(const Json& json) {
    const Reader reader(json);
    TrustUpdate update;
    if (json.contains("roots")) {
        update.roots = reader.text("roots", pki::max_bundle_bytes);
    }
    update.issuer = reader.text_or("issuer");
    update.address = reader.text_or("address");
    return update;
}

}  // namespace

std::string encode(const Hello& hello) {
    Json json = {
        {"protocol", {{"min", hello.protocol_min}, {"max", hello.protocol_max}}},
        {"agent_version", hello.agent_version},
        {"controller", hello.controller},
        {"journal",
         {{"id", hello.journal_id},
          {"epoch", hello.epoch},
          {"revision", hello.revision},
          {"oldest_unacked_revision", hello.oldest_unacked_revision},
          {"acked", hello.acked_through},
          {"acked_hash", to_hex(hello.acked_hash)},
          {"acked_before", hello.acked_before},
          {"max_seq", hello.max_seq},
          {"released_through", hello.released_through}}},
        {"fingerprint", hello.fingerprint},
        {"depth", hello.depth},
        {"clock", write(hello.clock)},
        {"capabilities", hello.capabilities},
    };
    if (hello.free_bytes) {
        json["free_bytes"] = *hello.free_bytes;
    }
    if (hello.user_revisions) {
        json["user_revisions"] = write(*hello.user_revisions);
    }
    if (hello.heartbeat_s > 0) {
        json["heartbeat_s"] = hello.heartbeat_s;
    }
    if (hello.last_hello_number > 0) {
        json["last_hello_number"] = hello.last_hello_number;
    }
    if (hello.trust) {
        json["trust"] = write_trust(*hello.trust);
    }
    return dump(json);
}

Hello decode_hello(std::string_view text) {
    const auto json = parse_object(text);
    const Reader reader(json);
    Hello hello;
    const auto* protocol = reader.child("protocol");
    const auto* journal = reader.child("journal");
    if (protocol == nullptr || journal == nullptr) {
        malformed("protocol or journal is missing");
    }
    const Reader versions(*protocol);
    hello.protocol_min = static_cast<int>(versions.number("min", 0, 1'000));
    hello.protocol_max = static_cast<int>(versions.number("max", 0, 1'000));
    const Reader stream(*journal);
    hello.journal_id = stream.text("id");
    hello.epoch = stream.number("epoch", 1);
    hello.revision = stream.text("revision");
    hello.oldest_unacked_revision = stream.text_or("oldest_unacked_revision");
    hello.acked_through = stream.number("acked", 0);
    hello.acked_hash = stream.hash("acked_hash");
    hello.acked_before = stream.number_or("acked_before", 0);
    hello.max_seq = stream.number("max_seq", 0);
    hello.released_through = stream.number_or("released_through", 0);
    hello.agent_version = reader.text_or("agent_version");
    hello.controller = reader.text_or("controller");
    hello.fingerprint = reader.text_or("fingerprint");
    hello.depth = reader.number_or("depth", 0);
    if (json.contains("free_bytes")) {
        hello.free_bytes = reader.number("free_bytes", 0);
    }
    hello.clock = read_clock(reader.child("clock"));
    hello.capabilities = reader.list<std::string>("capabilities", 64, read_word);
    hello.user_revisions = read_revision_report(reader.child("user_revisions"));
    hello.heartbeat_s = std::min(reader.number_or("heartbeat_s", 0), max_heartbeat_s);
    hello.last_hello_number = reader.number_or("last_hello_number", 0);
    if (const auto* trust = reader.child("trust")) {
        hello.trust = read_trust_report(*trust);
    }
    return hello;
}

std::string encode(const HelloReply& reply) {
    Json json = {
        {"protocol", reply.protocol},
        {"central_revision", reply.central_revision},
        {"cursor", reply.cursor},
        {"hash_at_cursor", to_hex(reply.hash_at_cursor)},
        {"prunable_through", reply.prunable_through},
        {"limits", {{"batch_rows", reply.batch_rows}, {"batch_bytes", reply.batch_bytes}}},
        {"server_utc_ms", reply.server_utc_ms},
        {"journal_minimum", reply.journal_minimum},
        {"taps", reply.taps},
        {"released", write(reply.released)},
        {"directives", write(reply.directives)},
    };
    if (reply.user_revisions) {
        json["user_revisions"] = write(*reply.user_revisions);
    }
    if (reply.trust) {
        json["trust"] = write_trust(*reply.trust);
    }
    if (reply.quarantine_waiting) {
        json["quarantine_waiting"] = *reply.quarantine_waiting;
    }
    add_unless_empty(json, "quarantine_code", reply.quarantine_code);
    if (reply.hello_number > 0) {
        json["hello_number"] = reply.hello_number;
    }
    if (reply.pending_approval) {
        json["pending_approval"] = true;
    }
    return dump(json);
}

HelloReply decode_hello_reply(std::string_view text) {
    const auto json = parse_object(text);
    const Reader reader(json);
    HelloReply reply;
    reply.protocol = static_cast<int>(reader.number("protocol", 1, 1'000));
    reply.central_revision = reader.text_or("central_revision");
    reply.cursor = reader.number("cursor", 0);
    reply.hash_at_cursor = reader.hash("hash_at_cursor");
    reply.prunable_through = reader.number_or("prunable_through", 0);
    if (const auto* limits = reader.child("limits"); limits != nullptr) {
        const Reader bounds(*limits);
        reply.batch_rows = std::clamp<std::int64_t>(
            bounds.number_or("batch_rows", max_batch_rows, 1), 1, max_batch_rows
        );
        reply.batch_bytes = std::clamp<std::int64_t>(
            bounds.number_or("batch_bytes", max_batch_bytes, 1), 1024, max_batch_bytes
        );
    }
    reply.server_utc_ms = reader.number_or("server_utc_ms", 0);
    reply.journal_minimum = reader.text_or("journal_minimum");
    reply.taps = reader.list<std::int64_t>("taps", max_taps, read_tap);
    reply.released = reader.list<Released>("released", max_answer_items, read_released);
    reply.directives = read_directives(reader.child("directives"));
    reply.user_revisions = read_revision_directives(reader.child("user_revisions"));
    if (const auto* trust = reader.child("trust")) {
        reply.trust = read_trust_update(*trust);
    }
    if (json.contains("quarantine_waiting")) {
        reply.quarantine_waiting = reader.number("quarantine_waiting", 0);
    }
    reply.quarantine_code = reader.text_or("quarantine_code");
    reply.hello_number = reader.number_or("hello_number", 0);
    reply.pending_approval = reader.flag_or("pending_approval", false);
    return reply;
}

}  // namespace tapline::wire
