#include "central/ingest/trust/authority.hpp"

#include <algorithm>

#include <fmt/format.h>
#include <openssl/bn.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::trust {

namespace {

constexpr std::size_t max_names = 32;
constexpr std::size_t max_name_chars = 253;
constexpr int serial_bits = 127;  // positive, 16 bytes (RFC 5280: at most 20)
constexpr const char* root_name_prefix = "tapline fleet ";
constexpr const char* server_name = "tapline central";

struct Validity {
    UtcTime from;
    UtcTime until;
};

void set_time(ASN1_TIME* field, UtcTime time) {
    const auto seconds = std::chrono::floor<std::chrono::seconds>(time).time_since_epoch().count();
    TAPLINE_CHECK(ASN1_TIME_set(field, static_cast<time_t>(seconds)) != nullptr);
}

void set_serial(X509* certificate) {
    const std::unique_ptr<BIGNUM, decltype(&BN_free)> number(BN_new(), &BN_free);
    TAPLINE_CHECK(BN_rand(number.get(), serial_bits, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1);
    ASN1_INTEGER* serial = X509_get_serialNumber(certificate);
    TAPLINE_CHECK(BN_to_ASN1_INTEGER(number.get(), serial) != nullptr);
}

void set_name(X509_NAME* name, const std::string& text) {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast): bytes are bytes
    const auto* bytes = reinterpret_cast<const unsigned char*>(text.data());
    const int size = static_cast<int>(text.size());
    TAPLINE_CHECK(X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_UTF8, bytes, size, -1, 0) == 1);
}

/// issuer nullptr: the certificate is its own.
void add(X509* certificate, X509* issuer, int nid, const std::string& value) {
    X509V3_CTX context;
    X509V3_set_ctx(
        &context, issuer == nullptr ? certificate : issuer, certificate, nullptr, nullptr, 0
    );
    X509_EXTENSION* extension = X509V3_EXT_nconf_nid(nullptr, &context, nid, value.c_str());
    TAPLINE_CHECK(extension != nullptr && X509_add_ext(certificate, extension, -1) == 1);
    X509_EXTENSION_free(extension);
}

X509* begin(EVP_PKEY* subject_key, const std::string& name, Validity validity) {
    X509* certificate = X509_new();
    TAPLINE_CHECK(certificate != nullptr && X509_set_version(certificate, X509_VERSION_3) == 1);
    set_serial(certificate);
    set_time(X509_getm_notBefore(certificate), validity.from);
    set_time(X509_getm_notAfter(certificate), validity.until);
    set_name(X509_get_subject_name(certificate), name);
    TAPLINE_CHECK(X509_set_pubkey(certificate, subject_key) == 1);
    return certificate;
}

pki::Certificate sign_leaf(X509* certificate, const Authority& authority, const char* usage) {
    X509* root = authority.root.handle();
    X509_set_issuer_name(certificate, X509_get_subject_name(root));
    add(certificate, root, NID_basic_constraints, "critical,CA:FALSE");
    add(certificate, root, NID_key_usage, "critical,digitalSignature");
    add(certificate, root, NID_ext_key_usage, usage);
    add(certificate, root, NID_subject_key_identifier, "hash");
    add(certificate, root, NID_authority_key_identifier, "keyid:always");
    TAPLINE_CHECK(X509_sign(certificate, authority.key.handle(), EVP_sha256()) > 0);
    return pki::Certificate(certificate);
}

bool is_host(const std::string& name) {
    const auto plain = name.starts_with("*.") ? name.substr(2) : name;
    const auto fits = [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               c == '.' || c == '-' || c == '_';
    };
    return !plain.empty() && plain.size() <= max_name_chars &&
           std::all_of(plain.begin(), plain.end(), fits) && plain.front() != '.' &&
           plain.find("..") == std::string::npos;
}

/// "DNS:a,IP:b"; the names hold neither ',' nor ':' but in an IPv6 address, which OpenSSL expects.
std::string alternative_names(const std::vector<std::string>& names) {
    std::vector<std::string> parts;
    for (const auto& name : names) {
        const bool address = is_ip_address(name);
        if (!address && !is_host(name)) {
            throw Error(
                ErrorKind::usage,
                "bad_name",
                fmt::format("'{}' is neither a host name nor an IP address", printable(name, 80)),
                "give the name that agents connect to: --name central.example --name 10.0.0.5"
            );
        }
        parts.push_back((address ? "IP:" : "DNS:") + name);
    }
    if (names.empty() || names.size() > max_names) {
        throw Error(
            ErrorKind::usage,
            "bad_name",
            fmt::format("the server's certificate can't be created with {} names", names.size()),
            fmt::format("give --name, at least once and at most {} times", max_names)
        );
    }
    return joined(parts, ",");
}

X509* begin_authority(EVP_PKEY* key, const std::string& name, Validity validity) {
    X509* root = begin(key, name, validity);
    X509_set_issuer_name(root, X509_get_subject_name(root));
    add(root, nullptr, NID_basic_constraints, "critical,CA:TRUE,pathlen:0");
    add(root, nullptr, NID_key_usage, "critical,keyCertSign,cRLSign");
    add(root, nullptr, NID_subject_key_identifier, "hash");
    return root;
}

Authority self_signed(pki::Key key, const std::string& name, UtcTime now) {
    X509* root = begin_authority(key.handle(), name, {now - backdated, now + root_lifetime});
    TAPLINE_CHECK(X509_sign(root, key.handle(), EVP_sha256()) > 0);
    return {std::move(key), pki::Certificate(root)};
}

pki::Certificate sign_server(
    const Authority& authority,
    EVP_PKEY* key,
    const std::vector<std::string>& names,
    Validity validity
) {
    const std::string alternatives = alternative_names(names);
    validity.until = std::min(validity.until, authority.root.not_after());
    X509* certificate = begin(key, server_name, validity);
    add(certificate, nullptr, NID_subject_alt_name, alternatives);
    return sign_leaf(certificate, authority, "serverAuth");
}

}  // namespace

Authority make_authority(pki::Key key, UtcTime now) {
    const std::string name = fmt::format("{}{:.8}", root_name_prefix, to_hex(key.public_hash()));
    return self_signed(std::move(key), name, now);
}

Authority make_issuer_of(pki::Key key, const pki::Certificate& issued, UtcTime now) {
    X509* root =
        begin_authority(key.handle(), root_name_prefix, {now - backdated, now + root_lifetime});
    // An operator's own CA may have more than a common name.
    const X509_NAME* name = X509_get_issuer_name(issued.handle());
    TAPLINE_CHECK(X509_set_subject_name(root, name) == 1 && X509_set_issuer_name(root, name) == 1);
    TAPLINE_CHECK(X509_sign(root, key.handle(), EVP_sha256()) > 0);
    return {std::move(key), pki::Certificate(root)};
}

Authority make_successor(pki::Key key, const pki::Certificate& previous, UtcTime now) {
    const std::string name = previous.common_name();
    if (!name.starts_with(root_name_prefix)) {
        return make_authority(std::move(key), now);
    }
    return self_signed(std::move(key), name, now);
}

std::optional<pki::Certificate> cross_sign(
    const Authority& previous, const pki::Certificate& next
) {
    if (previous.root.common_name() != next.common_name()) {
        return std::nullopt;
    }
    X509* cross = begin_authority(
        X509_get0_pubkey(next.handle()), next.common_name(), {next.not_before(), next.not_after()}
    );
    add(cross, previous.root.handle(), NID_authority_key_identifier, "keyid:always");
    TAPLINE_CHECK(X509_sign(cross, previous.key.handle(), EVP_sha256()) > 0);
    return pki::Certificate(cross);
}

bool is_own_server(const Authority& authority, const pki::Certificate& server) {
    return server.common_name() == server_name && server.is_signed_by(authority.root);
}

pki::Certificate extend_server(
    const Authority& authority, const pki::Certificate& server, UtcTime now
) {
    const Validity validity{server.not_before(), now + server_lifetime};
    return sign_server(authority, X509_get0_pubkey(server.handle()), server.names(), validity);
}

pki::Certificate issue_server(
    const Authority& authority,
    const pki::Key& key,
    const std::vector<std::string>& names,
    UtcTime now
) {
    return sign_server(authority, key.handle(), names, {now - backdated, now + server_lifetime});
}

pki::Certificate issue_client(
    const Authority& authority,
    const pki::Request& request,
    const std::string& name,
    UtcTime now,
    std::chrono::seconds lifetime
) {
    const auto until = std::min<UtcTime>(now + lifetime, authority.root.not_after());
    EVP_PKEY* key = X509_REQ_get0_pubkey(request.handle());
    X509* certificate = begin(key, name, {now - backdated, until});
    return sign_leaf(certificate, authority, "clientAuth");
}

}  // namespace tapline::trust
