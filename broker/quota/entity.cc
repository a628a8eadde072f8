#include "broker/quota/entity.h"

#include <algorithm>
#include <vector>

#include "lib/base/percent.h"

namespace millrace::broker::quota {

std::string sanitize(std::string_view name) {
    return percent_escape(name, "._-");
}

std::string desanitize(std::string_view name) {
    return percent_unescape(name);
}

std::string Entity::path() const {
    if (!ip.empty()) {
        return "ips/" + ip;
    }
    if (user.empty()) {
        return "clients/" + client;
    }
    return client.empty() ? "users/" + user : "users/" + user + "/clients/" + client;
}

std::optional<Entity> Entity::from_path(std::string_view path) {
    std::vector<std::string> parts;
    for (std::size_t begin = 0; begin <= path.size(); begin += parts.back().size() + 1) {
        const std::string& part =
            parts.emplace_back(path.substr(begin, path.find('/', begin) - begin));
        if (part.empty() || part == "." || part == "..") {
            return std::nullopt;
        }
    }
    if (parts.size() == 4 && parts[0] == "users" && parts[2] == "clients") {
        return Entity{.user = parts[1], .client = parts[3]};
    }
    if (parts.size() != 2) {
        return std::nullopt;
    }
    if (parts[0] == "users") {
        return Entity{.user = parts[1]};
    }
    if (parts[0] == "clients") {
        return Entity{.client = parts[1]};
    }
    return parts[0] == "ips" ? std::optional(Entity{.ip = parts[1]}) : std::nullopt;
}

std::optional<Kind> Entity::kind_of(std::string_view key) const {
    const auto* found = std::ranges::find(kKeys, key);
    if (found == kKeys.end()) {
        return std::nullopt;
    }
    const auto kind = static_cast<Kind>(found - kKeys.begin());
    return (kind == Kind::connection) == ip.empty() ? std::nullopt : std::optional(kind);
}

}  // namespace millrace::broker::quota
