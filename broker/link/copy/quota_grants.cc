// Quotas as a kind of grants. A key is the path of the entity, a blank and the name of the quota.
#include <fmt/format.h>

#include <cmath>

#include "broker/link/copy/grant_copy.h"
#include "broker/quota/entity.h"
#include "lib/jobs/in_parallel.h"
#include "lib/kafka/admin/users.h"

namespace millrace::broker::link {
namespace {

// Nothing for a kind of entity that this cluster does not have.
std::optional<quota::Entity> entity_of(const kafka::DescribeClientQuotasResponse::Entry& entry) {
    quota::Entity entity;
    for (const auto& part : entry.entity) {
        std::string* name = part.entity_type == "user"        ? &entity.user
                            : part.entity_type == "client-id" ? &entity.client
                            : part.entity_type == "ip"        ? &entity.ip
                                                              : nullptr;
        if (name == nullptr || part.entity_name == "" || part.entity_name == "." ||
            part.entity_name == "..") {
            return std::nullopt;
        }
        *name =
            part.entity_name ? quota::sanitize(*part.entity_name) : std::string(quota::kDefault);
    }
    return quota::Entity::from_path(entity.path()) == entity ? std::optional(entity) : std::nullopt;
}

Grants grants_of(const admin::Quotas& quotas) {
    Grants grants;
    for (const auto& entry : quotas) {
        const auto entity = entity_of(entry);
        for (const auto& [key, value] : entry.values) {
            if (entity && entity->kind_of(key) && std::isfinite(value) && value > 0) {
                // Kafka reads most quotas as whole numbers.
                const double number = std::min(value, 9e18);
                grants[entity->path() + " " + key] = number == std::round(number)
                                                         ? fmt::format("{:.0f}", number)
                                                         : fmt::format("{}", number);
            }
        }
    }
    return grants;
}

std::pair<std::string, std::string> split_key(const std::string& key) {
    const std::size_t blank = std::min(key.rfind(' '), key.size());
    return {key.substr(0, blank), key.substr(std::min(blank + 1, key.size()))};
}

class QuotaGrants final : public GrantKind {
 public:
    explicit QuotaGrants(LinkContext& link) : x_link(link) {}

    MadeKind kind() const override { return MadeKind::quotas; }

    // Kafka in ZooKeeper mode lists addresses only when it is asked for them.
    Job<Grants> list_source() override {
        const std::vector<std::vector<admin::QuotaPart>> filters{{}, {{"ip", std::nullopt}}};
        Grants all;
        for (const auto& filter : filters) {
            const auto listed = co_await x_link.ask_source(admin::describe_quotas(filter));
            all.merge(
                grants_of(CO_TRY(with_context("cannot list the quotas of the source", listed))));
        }
        co_return all;
    }

    Grants list_own(const Grants& source, const Made& /*made*/) override {
        Grants own;
        for (const auto& [key, value] : source) {
            const auto [path, name] = split_key(key);
            const auto& config = x_link.controls.services.cluster.config_of(path);
            if (const auto found = config.find(name); found != config.end()) {
                own.emplace(key, found->second);
            }
        }
        return own;
    }

    Job<> apply(const GrantPlan& plan) override {
        std::map<std::string, api::ConfigChanges> by_entity;
        for (const auto& [key, value] : plan.set) {
            const auto [path, name] = split_key(key);
            by_entity[path][name] = value;
        }
        for (const std::string& key : plan.removed) {
            const auto [path, name] = split_key(key);
            const auto entity = quota::Entity::from_path(path);
            if (entity && entity->kind_of(name)) {
                by_entity[path][name] = std::nullopt;
            }
        }
        std::vector<Future<>> writes;
        writes.reserve(by_entity.size());
        for (auto& [path, changes] : by_entity) {
            writes.push_back(x_link.alter_config(path, std::move(changes)));
        }
        return jobs::all_of(std::move(writes));
    }

 private:
    LinkContext& x_link;
};

}  // namespace

std::unique_ptr<GrantKind> make_quota_grants(LinkContext& link) {
    return std::make_unique<QuotaGrants>(link);
}

}  // namespace millrace::broker::link
