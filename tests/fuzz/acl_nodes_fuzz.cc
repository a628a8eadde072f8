// The znodes of ACLs. The first byte chooses: the ACLs of a pattern, a notice of a literal pattern, a notice of a prefixed one.
#include "broker/acl/nodes.h"
#include "lib/base/check.h"
#include "lib/zk/path.h"
#include "tests/fuzz/fuzz_input.h"

namespace millrace::broker::acl {
namespace {

using kafka::PatternType;
using kafka::ResourceType;

void check_entries(const Bytes& data) {
    const Result<Entries> entries = decode_entries(data);
    if (!entries) {
        return;
    }
    const Result<Entries> again = decode_entries(encode_entries(*entries));
    CHECK(again && *again == *entries, "ACLs changed on their way through a znode");

    Authorizer authorizer({});
    const kafka::ResourcePattern pattern{ResourceType::topic, PatternType::prefixed, "t"};
    authorizer.set(pattern, *entries);
    for (const kafka::AclEntry& entry : *entries) {
        const kafka::Principal principal = *kafka::parse_principal(entry.principal);
        const auto allowed =
            authorizer.allowed({principal, entry.host}, ResourceType::topic, "topic");
        CHECK(entry.permission != kafka::AclPermission::deny ||
                  (allowed & bit_of(entry.operation)) == 0,
              "a denial does not win");
    }
    authorizer.set(pattern, {});
    CHECK(authorizer.size() == 0 &&
          authorizer.allowed({{}, "h"}, ResourceType::topic, "topic") == 0);
}

void check_notice(PatternType folder, const Bytes& data) {
    const auto pattern = decode_notice(folder, data);
    if (!pattern) {
        return;
    }
    CHECK(zk::parent_of(path_of(*pattern)) == folder_of(pattern->type, pattern->pattern_type),
          "a notice leads out of the folders of ACLs");
    const auto again = decode_notice(pattern->pattern_type, encode_notice(*pattern));
    CHECK(again && *again == *pattern);
}

}  // namespace
}  // namespace millrace::broker::acl

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace acl = millrace::broker::acl;
    millrace::fuzz::Input input(data, size);
    const auto choice = input.choice(3);
    const millrace::Bytes bytes = millrace::to_bytes(input.text());
    if (choice == 0) {
        acl::check_entries(bytes);
    } else {
        acl::check_notice(acl::kPatternTypes.at(choice - 1), bytes);
    }
    return 0;
}
