#include "common/net/pki.hpp"
#include "common/wire/wire_parts.hpp"

namespace tapline::wire {

std::string encode(const EnrollRequest& request) {
    return dump({
        {"code", request.code},
        {"csr", request.csr},
        {"agent_version", request.agent_version},
        {"name", request.name},
        {"taps", request.taps},
    });
}

EnrollRequest decode_enroll_request(std::string_view text) {
    const auto json = parse_object(text);
    const Reader reader(json);
    EnrollRequest request;
    request.code = reader.text("code");
    request.csr = reader.text("csr", pki::max_request_bytes);
    request.agent_version = reader.text_or("agent_version");
    request.name = reader.text_or("name");
    request.taps = reader.list<std::int64_t>("taps", max_taps, read_tap);
    return request;
}

std::string encode(const RenewRequest& request) {
    return dump({{"csr", request.csr}});
}

RenewRequest decode_renew_request(std::string_view text) {
    const auto json = parse_object(text);
    RenewRequest request;
    request.csr = Reader(json).text("csr", pki::max_request_bytes);
    return request;
}

std::string encode(const Enrolled& enrolled) {
    return dump({
        {"name", enrolled.name},
        {"certificate", enrolled.certificate},
        {"roots", enrolled.roots},
        {"taps", enrolled.taps},
        {"server_utc_ms", enrolled.server_utc_ms},
        {"pending", enrolled.pending},
    });
}

Enrolled decode_enrolled(std::string_view text) {
    const auto json = parse_object(text);
    const Reader reader(json);
    Enrolled enrolled;
    enrolled.name = reader.text("name");
    enrolled.certificate = reader.text("certificate", pki::max_bundle_bytes);
    enrolled.roots = reader.text("roots", pki::max_bundle_bytes);
    enrolled.taps = reader.list<std::int64_t>("taps", max_taps, read_tap);
    enrolled.server_utc_ms = reader.number_or("server_utc_ms", 0);
    enrolled.pending = reader.flag_or("pending", false);
    return enrolled;
}

}  // namespace tapline::wire
