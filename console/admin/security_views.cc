#include "console/admin/security_views.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <map>
#include <nlohmann/json.hpp>

namespace millrace::console {
namespace {

using nlohmann::json;
using QuotaEntry = kafka::admin::Quotas::value_type;
using kafka::admin::ScramUser;

constexpr std::string_view kUserPrefix = "User:";
constexpr std::string_view kEveryUser = "User:*";

struct UserSummary {
    const ScramUser* credentials = nullptr;
    std::int64_t acls = 0;
    std::int64_t quotas = 0;
};

// Brokers list in any order, and a page must keep its rows from one call to the next.
std::vector<Row> by_name(std::vector<Row> rows) {
    std::ranges::sort(rows, {}, &Row::name);
    return rows;
}

json acl_json(const Row& row) {
    const auto& [pattern, entry] = row.as<kafka::AclBinding>();
    return object({{"principal", entry.principal},
                   {"host", entry.host},
                   {"operation", kafka::pascal_name(entry.operation)},
                   {"permission", kafka::pascal_name(entry.permission)},
                   {"type", kafka::pascal_name(pattern.type)},
                   {"name", pattern.name},
                   {"prefixed", pattern.pattern_type == kafka::PatternType::prefixed}});
}

json quota_json(const Row& row) {
    json entity = json::object();
    for (const auto& part : row.as<QuotaEntry>().entity) {
        entity[part.entity_type] = part.entity_name ? json(*part.entity_name) : json();
    }
    json limits = json::object();
    for (const auto& limit : row.as<QuotaEntry>().values) {
        limits[limit.key] = limit.value;
    }
    return object({{"entity", entity}, {"limits", limits}});
}

json mechanisms_json(const ScramUser* user) {
    json list = json::array();
    if (user == nullptr) {
        return list;
    }
    for (const auto& one : user->credential_infos) {
        const char* const name = one.mechanism == 1   ? "SCRAM-SHA-256"
                                 : one.mechanism == 2 ? "SCRAM-SHA-512"
                                                      : "Unknown";
        list.push_back(object({{"name", name}, {"iterations", one.iterations}}));
    }
    return user->error_code == 0 ? list : json();
}

using Users = std::map<std::string_view, UserSummary>;

void count_acls(const kafka::admin::Acls& acls, Users& users) {
    for (const auto& [pattern, acl] : acls) {
        if (acl.principal.starts_with(kUserPrefix) && acl.principal != kEveryUser) {
            ++users[std::string_view(acl.principal).substr(kUserPrefix.size())].acls;
        }
    }
}

void count_quotas(const kafka::admin::Quotas& quotas, Users& users) {
    for (const QuotaEntry& entry : quotas) {
        for (const auto& part : entry.entity) {
            if (part.entity_type == "user" && part.entity_name) {
                users[*part.entity_name].quotas += std::ssize(entry.values);
            }
        }
    }
}

}  // namespace

void show_acls(Call& call, const kafka::admin::Acls& acls) {
    kafka::AclFilter filter;
    if (call.has("topic")) {
        filter = {.type = kafka::ResourceType::topic,
                  .pattern_type = kafka::PatternType::match,
                  .name = call.text("topic")};
    }
    const std::string principal = std::string(kUserPrefix) + call.text("user");
    std::deque<std::string> names;
    std::vector<Row> rows;
    for (const kafka::AclBinding& binding : acls) {
        const auto& [pattern, entry] = binding;
        if (!filter.matches(pattern) ||
            (call.has("user") && entry.principal != principal && entry.principal != kEveryUser)) {
            continue;
        }
        names.push_back(fmt::format(
            "{} {} {} {} {} {} {}", entry.principal, kafka::pascal_name(pattern.type), pattern.name,
            kafka::pascal_name(pattern.pattern_type), kafka::pascal_name(entry.permission),
            kafka::pascal_name(entry.operation), entry.host));
        rows.push_back({names.back(), &binding});
    }
    call.answer({{"acls", call.page(by_name(std::move(rows)), acl_json)}});
}

void show_quotas(Call& call, const kafka::admin::Quotas& quotas) {
    const std::string& user = call.text("user");
    std::deque<std::string> names;
    std::vector<Row> rows;
    for (const QuotaEntry& entry : quotas) {
        bool is_wanted = user.empty();
        std::string& name = names.emplace_back();
        for (const auto& part : entry.entity) {
            const bool is_user = part.entity_type == "user";
            is_wanted |= is_user && part.entity_name.value_or(user) == user;
            name.insert(
                is_user ? 0 : name.size(),
                fmt::format("{} {} ", part.entity_type, part.entity_name.value_or("(default)")));
        }
        if (is_wanted && !entry.values.empty()) {
            rows.push_back({name, &entry});
        }
    }
    call.answer({{"quotas", call.page(by_name(std::move(rows)), quota_json)}});
}

void show_users(Call& call, const UserSources& sources) {
    Users users;
    if (sources.credentials) {
        for (const auto& [name, user] : *sources.credentials) {
            users[name].credentials = &user.value();
        }
    }
    if (sources.acls) {
        count_acls(*sources.acls, users);
    }
    if (sources.quotas) {
        count_quotas(*sources.quotas, users);
    }
    std::vector<Row> rows;
    if (call.has("user")) {
        rows.push_back({call.text("user"), &users[call.text("user")]});
    } else {
        for (const auto& [name, user] : users) {
            rows.push_back({name, &user});
        }
    }
    const auto render = [&sources](const Row& row) {
        const auto& user = row.as<UserSummary>();
        return object(
            {{"name", row.name},
             {"mechanisms", sources.credentials ? mechanisms_json(user.credentials) : json()},
             {"acls", sources.acls ? user.acls : kUnknown},
             {"quotas", sources.quotas ? user.quotas : kUnknown}});
    };
    call.answer({{"users", call.page(std::move(rows), render)}});
}

}  // namespace millrace::console
