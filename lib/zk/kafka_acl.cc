#include "lib/zk/kafka_acl.h"

#include <algorithm>

#include "lib/zk/acl.h"

namespace millrace::zk {

std::vector<Acl> kafka_acl(std::string_view path) {
    constexpr auto kSecret = std::to_array<std::string_view>(
        {"/config/users", "/config/brokers", "/delegation_token/tokens", "/millrace_links"});
    if (path == "/consumers") {
        return {{Permission::kAll, world_anyone()}};
    }
    std::vector<Acl> acl{{Permission::kAll, Id{std::string(kAuthScheme), ""}}};
    if (std::ranges::none_of(kSecret, [path](auto root) { return path.starts_with(root); })) {
        acl.push_back({Permission::kRead, world_anyone()});
    }
    return acl;
}

}  // namespace millrace::zk
