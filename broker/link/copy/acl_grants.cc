// ACLs as a kind of grants. Their keys are hashes, so that the list of a large cluster fits a znode.
#include <fmt/format.h>

#include "broker/api/call/authorization.h"
#include "broker/link/copy/grant_copy.h"
#include "broker/link/model/acl_choice.h"
#include "broker/link/model/topic_choice.h"
#include "broker/log/format/key_offsets.h"
#include "lib/base/collections.h"
#include "lib/kafka/admin/cluster.h"
#include "lib/kafka/admin/users.h"

namespace millrace::broker::link {
namespace {

std::string key_of(const kafka::AclBinding& acl) {
    const std::string text = fmt::format(
        "{} {} {} {} {} {} {} {} {}", std::to_underlying(acl.pattern.type),
        std::to_underlying(acl.pattern.pattern_type), std::to_underlying(acl.entry.operation),
        std::to_underlying(acl.entry.permission), acl.pattern.name.size(), acl.pattern.name,
        acl.entry.host.size(), acl.entry.host, acl.entry.principal);
    return fmt::format("{:016x}", log::hash_of(as_bytes(text), {})[0]);
}

Job<bool> ask_for_host_ranges(const LinkContext& link) {
    constexpr int kKafkaWithRanges = 32;  // 4.4-IV1
    if (const int level = CO_TRY(co_await link.ask_source(admin::metadata_version())); level > 0) {
        co_return level >= kKafkaWithRanges;
    }
    co_return CO_TRY(co_await link.ask_opposite_links(false)).has_host_ranges;
}

class AclGrants final : public GrantKind {
 public:
    AclGrants(LinkContext& link, api::Authorization& own) : x_link(link), x_own(own) {}

    Job<> run() {
        const admin::Acls listed =
            CO_TRY(with_context("cannot list the ACLs of the source",
                                co_await x_link.ask_source(admin::describe_acls())));
        if (std::ranges::any_of(listed,
                                [](const auto& acl) { return acl.entry.host.contains('/'); })) {
            x_here.source_has_ranges = CO_TRY(co_await ask_for_host_ranges(x_link));
        }
        const auto super_users =
            kafka::parse_principals(x_link.controls.services.config.values().super_users);
        if (std::ranges::count(*super_users, x_own.controller) == 0) {
            x_here.brokers = x_own.controller.to_string();
        }
        x_here.of_cluster = value_or(
            x_own.authorizer.acls(),
            {.type = kafka::ResourceType::cluster, .name = std::string(kafka::kClusterResource)},
            {});
        const AclChoice choice = choose_acls(listed, x_here);
        for (const kafka::AclBinding& acl : choice.wanted) {
            x_source[x_acls.try_emplace(key_of(acl), acl).first->first];
        }
        CO_TRY(co_await copy_grants(x_link, MadeKind::acls, x_source, *this));
        co_return choice.problems.empty() ? Status()
                                          : fail(Errc::conflict, summary_of(choice.problems));
    }

 private:
    Grants list_own() override {
        x_promoted = x_link.promoted_topics();
        Grants own;
        for (const auto& [pattern, entries] : x_own.authorizer.acls()) {
            for (const kafka::AclEntry& entry : entries) {
                const kafka::AclBinding acl{pattern, entry};
                own[x_acls.try_emplace(key_of(acl), acl).first->first];
                if (covers_promoted(pattern)) {
                    x_moved.insert(entry.principal);
                }
            }
        }
        for (const auto& [key, acl] : x_acls) {
            const bool restricts =
                x_source.contains(key) == denies(acl) && own.contains(key) != denies(acl);
            if (restricts && has_moved(acl)) {
                x_held.insert(acl);
            }
        }
        return own;
    }

    std::string describe(const std::string& key) const override {
        return describe_acl(x_acls.at(key));
    }

    bool covers_promoted(const kafka::ResourcePattern& pattern) const {
        const auto first = x_promoted.lower_bound(pattern.name == "*" ? "" : pattern.name);
        return first != x_promoted.end() &&
               covers_name(pattern, {.type = kafka::ResourceType::topic, .name = *first});
    }

    bool has_moved(const kafka::AclBinding& acl) const {
        if (x_link.record.phase != LinkPhase::open || covers_promoted(acl.pattern)) {
            return true;
        }
        if (acl.pattern.type != kafka::ResourceType::topic) {
            return x_moved.contains(acl.entry.principal);
        }
        const auto record = value_or(x_link.controls.records, acl.pattern.name, nullptr);
        return acl.pattern.pattern_type == kafka::PatternType::literal && record != nullptr &&
               record->link == x_link.name && record->is_failover;
    }

    // A change that grants more waits with a held one that would have limited it.
    std::string_view hold(const std::string& key, bool is_removed) const override {
        const kafka::AclBinding& acl = x_acls.at(key);
        const auto limits = [&](const kafka::AclBinding& held) {
            return is_removed ? may_override(acl, held) : may_override(held, acl);
        };
        if (x_held.contains(acl) || std::ranges::any_of(x_held, limits)) {
            return kHeldForPromotion;
        }
        return x_here.locks_out(acl, is_removed) ? kWouldLockOut : "";
    }

    // Nothing is granted before the new denials are in force.
    Job<> apply(const api::ConfigChanges& changes) override {
        const Status denied =
            co_await edit(changes, [](bool adds, bool is_denial) { return adds && is_denial; });
        CO_TRY(co_await edit(changes, [&](bool adds, bool is_denial) {
            return adds == is_denial ? !adds : denied.has_value();
        }));
        co_return denied;
    }

    Job<> edit(const api::ConfigChanges& changes, std::function<bool(bool, bool)> is_chosen) {
        std::map<kafka::ResourcePattern, acl::Edit> by_pattern;
        for (const auto& [key, value] : changes) {
            if (!is_chosen(value.has_value(), denies(x_acls.at(key)))) {
                continue;
            }
            const auto& [pattern, entry] = x_acls.at(key);
            acl::Edit& edit = by_pattern.try_emplace(pattern, pattern).first->second;
            if (value) {
                edit.added.insert(entry);
            } else {
                edit.removed.push_back({pattern.type, pattern.pattern_type, pattern.name,
                                        entry.principal, entry.host, entry.operation,
                                        entry.permission});
            }
        }
        auto edits = to_vector<acl::Edit>(by_pattern, [](const auto& one) { return one.second; });
        const auto outcomes =
            CO_TRY(co_await Future<api::AclStore::Outcomes>([&](const auto& done) {
                x_own.store.edit(
                    std::move(edits), [done](const auto&, const auto& all) { done(all); },
                    x_link.asker());
            }));
        for (const auto& outcome : outcomes) {
            CO_TRY(outcome);
        }
        co_return {};
    }

    LinkContext& x_link;
    api::Authorization& x_own;
    AclSurroundings x_here;
    std::map<std::string, kafka::AclBinding> x_acls;  // of both clusters
    Grants x_source;
    std::set<kafka::AclBinding> x_held;  // their change would restrict what has moved
    std::set<std::string> x_promoted;
    std::set<std::string> x_moved;  // the principals with ACLs on those topics
};

}  // namespace

Job<> copy_acls(LinkContext& link) {
    if (link.controls.services.authorization == nullptr) {
        co_return fail(Errc::unsupported,
                       "this cluster has no authorizer; set authorizer.class.name on its brokers");
    }
    AclGrants grants(link, *link.controls.services.authorization);
    co_return co_await grants.run();
}

}  // namespace millrace::broker::link
