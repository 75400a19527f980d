#include "central/ingest/settle/recovery/evidence.hpp"

#include <string>

#include <catch2/catch.hpp>

#include "common/hex.hpp"
#include "common/wire/wire.hpp"

namespace tapline::settle {

namespace {

struct EvidenceFixture {
    EvidenceSigner signer{std::string(32, 'k')};
    std::string journal = "00000000-0000-4000-8004-000000000001";
    RowHash hash = sha256("row");
    FirstCharge charge{"01234567-89ab-cdef-0123-456789abcdef", "17", "", 500, 700, 1'400, 32};
};

}  // namespace

TEST_CASE_METHOD(EvidenceFixture, "Evidence keeps format 1, which journals store", "[evidence]") {
    const std::string evidence = signer.sign(journal, hash, charge);
    // The tag was computed with Python's hmac module.
    CHECK(
        hex_of(evidence) ==
        "01f403bc05f80a20000123456789abcdef0123456789abcdef0331370166ec431373b8693b5c21b5ac"
    );
    CHECK(signer.verify(journal, hash, evidence) == charge);
}

TEST_CASE_METHOD(EvidenceFixture, "Keys that resemble UUIDs keep their spelling", "[evidence]") {
    charge.keg_id = "01234567-89AB-cdef-0123-456789abcdef";
    charge.visit_id = "01234567-89ab-cdef-0123_456789abcdef";
    CHECK(signer.verify(journal, hash, signer.sign(journal, hash, charge)) == charge);
}

TEST_CASE_METHOD(EvidenceFixture, "Evidence holds for one key, journal and row", "[evidence]") {
    const std::string evidence = signer.sign(journal, hash, charge);
    CHECK(!EvidenceSigner(std::string(32, 'x')).verify(journal, hash, evidence));
    CHECK(!signer.verify("00000000-0000-4000-8004-000000000002", hash, evidence));
    CHECK(!signer.verify(journal, sha256("another row"), evidence));
}

TEST_CASE_METHOD(EvidenceFixture, "Evidence that is altered or cut is refused", "[evidence]") {
    const std::string evidence = signer.sign(journal, hash, charge);
    for (std::size_t i = 0; i < evidence.size(); ++i) {
        std::string altered = evidence;
        ++altered[i];
        CHECK(!signer.verify(journal, hash, altered));
        CHECK(!signer.verify(journal, hash, evidence.substr(0, i)));
    }
}

TEST_CASE_METHOD(EvidenceFixture, "Evidence never exceeds the wire's limit", "[evidence]") {
    charge.keg_id = std::string(344, 'k');
    const std::string longest = signer.sign(journal, hash, charge);
    CHECK(longest.size() == wire::max_evidence_bytes);
    CHECK(signer.verify(journal, hash, longest) == charge);
    charge.keg_id += 'k';
    CHECK(signer.sign(journal, hash, charge).empty());
}

}  // namespace tapline::settle
