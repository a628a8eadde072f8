// Stores in all three formats, and the names in their certificates. The first byte chooses whether keys are read. There is no store
// password, so the digest of a JKS file does not stand in the way. A store names its own rounds of hashing; those of the corpus have one.
#include "lib/base/check.h"
#include "lib/tls/store_reader.h"
#include "tests/fuzz/fuzz_input.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace millrace;
    fuzz::Input input(data, size);
    const tls::StoreAccess access{.wants_keys = input.choice(2) == 1};
    const BytesView store = input.take(size);
    const auto content = tls::read_store(store, access);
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
