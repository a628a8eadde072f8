// Texts of clients and users of ZooKeeper. The first byte chooses: a path, permissions, a connect string.

#include "lib/base/check.h"
#include "lib/zk/acl.h"
#include "lib/zk/connect_string.h"
#include "lib/zk/path.h"
#include "tests/fuzz/fuzz_input.h"

namespace millrace::zk {
namespace {

void check_path(std::string_view path) {
    if (!validate_path(path)) {
        CHECK(!path.ends_with('/') || !validate_path(path.substr(0, path.size() - 1), true) ||
              path.size() > 1);
        return;
    }
    // A valid path is also one for a sequential create, and it is put together again from its parts.
    CHECK(validate_path(path, true));
    if (path != "/") {
        CHECK(join_path(parent_of(path), path.substr(path.rfind('/') + 1)) == path);
        CHECK(validate_path(parent_of(path)) && is_at_or_below(parent_of(path), path));
        CHECK(validate_path(sequential_path(path, 7)));
        CHECK(strip_chroot(path, add_chroot(path, "/a/b")) == "/a/b");
    }
    CHECK(strip_chroot("/c", add_chroot("/c", path)) == path);
}

void check_permissions(std::string_view text) {
    if (const Result<std::int32_t> permissions = parse_permissions(text)) {
        const Result<std::int32_t> copy = parse_permissions(permissions_text(*permissions));
        CHECK(copy && *copy == *permissions, "permissions changed on their way through text");
    }
}

void check_servers(std::string_view text) {
    const Result<ConnectString> servers = ConnectString::parse(text);
    if (!servers) {
        return;
    }
    CHECK(!servers->servers.empty());
    CHECK(servers->chroot.empty() || validate_path(servers->chroot));
    std::string again;
    for (const runtime::Endpoint& one : servers->servers) {
        again += (again.empty() ? "" : ",") + one.to_string();
    }
    const Result<ConnectString> copy = ConnectString::parse(again + servers->chroot);
    CHECK(copy && copy->servers == servers->servers && copy->chroot == servers->chroot);
}

}  // namespace
}  // namespace millrace::zk

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    millrace::fuzz::Input input(data, size);
    switch (input.choice(3)) {
        case 0:
            millrace::zk::check_path(input.text());
            break;
        case 1:
            millrace::zk::check_permissions(input.text());
            break;
        default:
            millrace::zk::check_servers(input.text());
    }
    return 0;
}
