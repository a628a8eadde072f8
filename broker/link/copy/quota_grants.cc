// Quotas as a kind of grants. A key is the path of the entity, a blank and the name of the quota.
#include <fmt/format.h>

#include <cmath>

#include "broker/link/copy/grant_copy.h"
#include "broker/quota/client_quotas.h"
#include "lib/base/collections.h"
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

// Kafka reads most quotas as whole numbers.
std::string quota_text(double value) {
    const double number = std::min(value, 9e18);
    return number == std::round(number) ? fmt::format("{:.0f}", number) : fmt::format("{}", number);
}

class QuotaGrants final : public GrantKind {
 public:
    explicit QuotaGrants(LinkContext& link) : x_link(link) {}

    Grants list_own() override {
        x_is_held = x_link.record.phase != LinkPhase::open || !x_link.promoted_topics().empty();
        Grants own;
        for (const auto& [entity, values] : x_link.controls.services.quotas.entities()) {
            for (std::size_t kind = 0; kind < values.size(); ++kind) {
                if (const auto value = values[kind]) {
                    own[fmt::format("{} {}", entity.path(), quota::kKeys[kind])] =
                        quota_text(*value);
                }
            }
        }
        return own;
    }

    std::string describe(const std::string& key) const override { return key; }
    std::string_view hold(const std::string& /*key*/, bool /*is_removed*/) const override {
        return x_is_held ? kHeldForPromotion : "";
    }

    Job<> apply(const api::ConfigChanges& changes) override {
        std::map<std::string, api::ConfigChanges> by_entity;
        for (const auto& [key, value] : changes) {
            by_entity[key.substr(0, key.rfind(' '))][key.substr(key.rfind(' ') + 1)] = value;
        }
        const Status written =
            co_await jobs::all_of(to_vector<Future<>>(by_entity, [this](const auto& one) {
                return x_link.alter_config(one.first, one.second);
            }));
        CO_TRY(co_await Future<>([this](const auto& done) {
            x_link.controls.services.cluster.catch_up_configs([done] { done({}); });
        }));
        co_return written;
    }

 private:
    LinkContext& x_link;
    bool x_is_held = false;
};

}  // namespace

// Kafka in ZooKeeper mode lists addresses only when it is asked for them.
Job<> copy_quotas(LinkContext& link) {
    const std::vector<std::vector<admin::QuotaPart>> filters{{}, {{"ip", std::nullopt}}};
    Grants source;
    Status usable;
    for (const auto& filter : filters) {
        const auto listed = co_await link.ask_source(admin::describe_quotas(filter));
        for (const auto& entry :
             CO_TRY(with_context("cannot list the quotas of the source", listed))) {
            const auto entity = entity_of(entry);
            for (const auto& [key, value] : entry.values) {
                if (entity && entity->kind_of(key) && std::isfinite(value) && value > 0) {
                    source[entity->path() + " " + key] = quota_text(value);
                } else {
                    usable =
                        fail(Errc::unsupported,
                             fmt::format("the quota {:.100}={} cannot be set here", key, value));
                }
            }
        }
    }
    QuotaGrants grants(link);
    CO_TRY(co_await copy_grants(link, MadeKind::quotas, source, grants));
    co_return usable;
}

}  // namespace millrace::broker::link
