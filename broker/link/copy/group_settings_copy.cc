#include "broker/link/copy/group_settings_copy.h"

#include <fmt/format.h>

#include "broker/api/call/access.h"
#include "broker/api/call/config_entries.h"
#include "broker/settings/group_values.h"
#include "lib/base/text.h"
#include "lib/kafka/admin/cluster.h"

namespace millrace::broker::link {
namespace {

// The value that was last copied stands beside the setting, under a name that clients do not see.
constexpr const char* kCopiedPrefix = "millrace.copied.";

Job<> copy_settings_of(const LinkContext& link, const std::string& group,
                       const std::vector<admin::ConfigEntry>& entries,
                       std::vector<std::string>& differences) {
    const api::Services& services = link.controls.services;
    const auto& own = services.cluster.config_of(api::group_entity(group));
    api::ConfigChanges changes;
    for (const admin::ConfigEntry& entry : entries) {
        const auto theirs =
            entry.config_source == admin::kGroupsOwnConfig ? entry.value : std::nullopt;
        const auto setting = settings::find_group_setting(entry.name);
        auto ours = optional_value(own, entry.name);
        if (ours && setting) {  // this cluster's bounds may be narrower
            ours = settings::group_value(**setting, own, services.config.in_force());
        }
        const std::string copied = kCopiedPrefix + entry.name;
        if (theirs != optional_value(own, copied) && api::has_group_settings(services) && setting) {
            changes[entry.name] = changes[copied] = theirs;
        } else if (theirs != ours) {
            differences.push_back(fmt::format(
                "group {:.200}: {:.100} is {:.250} at the source and {:.250} here", group,
                entry.name, theirs.value_or("not set"), ours.value_or("not set")));
        }
    }
    if (!changes.empty()) {
        CO_TRY(co_await link.alter_config(api::group_entity(group), changes));
    }
    co_return {};
}

// Only the link in the other direction can tell a deletion at the source from a setting made here.
Job<> follow_deletions(const LinkContext& link) {
    const auto links = CO_TRY(co_await link.ask_opposite_links(true)).links;
    for (const auto& other : links) {
        for (const auto& [group, name, value, copied] : other.group_changes) {
            const auto& own = link.controls.services.cluster.config_of(api::group_entity(group));
            if (!value && copied && optional_value(own, name) == copied &&
                link.settings.takes_group(group)) {
                CO_TRY(co_await link.alter_config(api::group_entity(group), {{name, value}}));
            }
        }
    }
    co_return {};
}

}  // namespace

GroupChanges group_changes(const settings::BrokerConfig& config) {
    GroupChanges changes;
    for (const auto& [group, own] : config.group_overrides()) {
        for (const settings::GroupSetting& setting : settings::settings_of_groups()) {
            const std::string name(setting.key.name);
            const auto copied = optional_value(own, kCopiedPrefix + name);
            if (const auto value = optional_value(own, name); value != copied) {
                changes.push_back({group, name, value, copied});
            }
        }
    }
    return changes;
}

Job<std::vector<std::string>> copy_group_settings(const LinkContext& link,
                                                  const admin::ListedGroups& groups) {
    constexpr std::size_t kGroupsPerRequest = 100;
    std::vector<std::string> differences;
    for (std::span rest(groups); !rest.empty();) {
        const auto some = rest.first(std::min(rest.size(), kGroupsPerRequest));
        rest = rest.subspan(some.size());
        const auto queries = to_vector<admin::ConfigQuery>(some, [](const auto& group) {
            return admin::ConfigOwner{admin::ConfigType::group, group.group_id};
        });
        const auto described = co_await link.ask_source(admin::describe_configs(queries));
        CO_TRY(described);
        for (const auto& group : some) {
            const auto entries =
                admin::result_for({admin::ConfigType::group, group.group_id}, described);
            if (entries) {
                CO_TRY(co_await copy_settings_of(link, group.group_id, *entries, differences));
            } else if (admin::refusal_of(entries) == kafka::ErrorCode::invalid_request) {
                co_return fail(Errc::unsupported, "groups have no settings at the source");
            } else if (lower_case(group.group_type) != "classic") {
                differences.push_back(fmt::format(
                    "group {:.200}: its settings are not copied, for which the link's user needs DescribeConfigs on it: {:.300}",
                    group.group_id, entries.error().message));
            }
        }
    }
    if (link.settings.is_reverse && !differences.empty()) {
        (void)co_await follow_deletions(link);  // after a failure they are still shown
    }
    co_return differences;
}

}  // namespace millrace::broker::link
