// Stores in the formats that we parse ourselves, JKS and PEM, and the names in their certificates. The first byte chooses whether keys
// are read. There is no store password, so the digest of a JKS file does not stand in the way.
#include "lib/base/check.h"
#include "lib/tls/store_reader.h"
#include "tests/fuzz/fuzz_input.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace millrace;
    fuzz::Input input(data, size);
    const tls::StoreAccess access{.wants_keys = input.choice(2) == 1};
    const BytesView store = input.take(size);
    // Encrypted PEM keys and PKCS12 are OpenSSL's to read, and name their own number of rounds.
    const bool is_pem =
        as_text(store).starts_with("-----BEGIN ") && !as_text(store).contains("ENCRYPTED");
    const auto content = is_pem ? tls::read_store(store, access) : tls::read_jks(store, access);
    if (!content) {
        return 0;
    }
    for (const tls::KeyEntry& entry : content->keys) {
        CHECK(access.wants_keys && !entry.chain.empty());
    }
    for (const tls::OwnedCertificate& each : content->trusted) {
        const tls::Certificate certificate = tls::describe(each.get());
        for (const std::string& address : certificate.addresses) {
            CHECK(certificate.names_host(address));
        }
        CHECK(!certificate.names_host(""));
    }
    return 0;
}
