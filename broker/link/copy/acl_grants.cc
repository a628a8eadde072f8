// ACLs as a kind of grants. Their keys are hashes, so that the list of a large cluster fits a znode.
#include <fmt/format.h>

#include "broker/api/call/authorization.h"
#include "broker/link/copy/grant_copy.h"
#include "broker/log/format/key_offsets.h"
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

class AclGrants final : public GrantKind {
 public:
    explicit AclGrants(LinkContext& link) : x_link(link) {}

    MadeKind kind() const override { return MadeKind::acls; }

    // An ACL that this cluster cannot store is left out.
    Job<Grants> list_source() override {
        if (authorization() == nullptr) {
            co_return fail(
                Errc::unsupported,
                "this cluster has no authorizer; set authorizer.class.name on its brokers");
        }
        const admin::Acls listed =
            CO_TRY(with_context("cannot list the ACLs of the source",
                                co_await x_link.ask_source(admin::describe_acls())));
        x_acls.clear();
        Grants grants;
        for (const kafka::AclBinding& acl : listed) {
            if (acl::check_binding(acl)) {
                grants[x_acls.try_emplace(key_of(acl), acl).first->first];
            }
        }
        co_return grants;
    }

    Grants list_own(const Grants& /*source*/, const Made& /*made*/) override {
        Grants own;
        for (const auto& [pattern, entries] : authorization()->authorizer.acls()) {
            for (const kafka::AclEntry& entry : entries) {
                const kafka::AclBinding acl{pattern, entry};
                own[x_acls.try_emplace(key_of(acl), acl).first->first];
            }
        }
        return own;
    }

    // The ACLs of other topics go on being copied, and so does every new permission.
    bool is_held(const std::string& key, bool is_removed) const override {
        const auto found = x_acls.find(key);
        if (found == x_acls.end()) {
            return false;
        }
        const auto& [pattern, entry] = found->second;
        if (!is_removed && entry.permission == kafka::AclPermission::allow) {
            return false;
        }
        if (pattern.type != kafka::ResourceType::topic || pattern.name == "*" ||
            pattern.pattern_type != kafka::PatternType::literal) {
            return true;
        }
        const auto record = x_link.controls.records.find(pattern.name);
        return x_link.record.phase != LinkPhase::open ||
               (record != x_link.controls.records.end() &&
                record->second->phase >= mirror::Phase::draining);
    }

    Job<> apply(const GrantPlan& plan) override {
        std::map<kafka::ResourcePattern, acl::Edit> by_pattern;
        const auto edit_of = [&](const kafka::ResourcePattern& pattern) -> acl::Edit& {
            return by_pattern.try_emplace(pattern, pattern).first->second;
        };
        for (const auto& [key, value] : plan.set) {
            if (const auto found = x_acls.find(key); found != x_acls.end()) {
                edit_of(found->second.pattern).added.insert(found->second.entry);
            }
        }
        for (const std::string& key : plan.removed) {
            if (const auto found = x_acls.find(key); found != x_acls.end()) {
                const auto& [pattern, entry] = found->second;
                edit_of(pattern).removed.push_back({pattern.type, pattern.pattern_type,
                                                    pattern.name, entry.principal, entry.host,
                                                    entry.operation, entry.permission});
            }
        }
        std::vector<acl::Edit> edits;
        edits.reserve(by_pattern.size());
        for (auto& [pattern, edit] : by_pattern) {
            edits.push_back(std::move(edit));
        }
        const auto outcomes =
            CO_TRY(co_await Future<api::AclStore::Outcomes>([&](const auto& done) {
                authorization()->store.edit(
                    std::move(edits), [done](const auto&, const auto& all) { done(all); },
                    x_link.asker());
            }));
        for (const auto& outcome : outcomes) {
            CO_TRY(outcome);
        }
        co_return {};
    }

 private:
    api::Authorization* authorization() const { return x_link.controls.services.authorization; }

    LinkContext& x_link;
    std::map<std::string, kafka::AclBinding> x_acls;  // of both clusters, in this round
};

}  // namespace

std::unique_ptr<GrantKind> make_acl_grants(LinkContext& link) {
    return std::make_unique<AclGrants>(link);
}

}  // namespace millrace::broker::link
