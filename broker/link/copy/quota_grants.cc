// Quotas as a kind of grants. A key is the path of the entity, a blank and the name of the quota.
#include <fmt/format.h>

#include <cmath>

#include "broker/link/copy/chore.h"
#include "broker/link/copy/grant_copy.h"
#include "broker/quota/entity.h"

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

Result<Grants> quotas_in(const Result<kafka::DescribeClientQuotasResponse>& response) {
    TRY(response ? check_code(response->error_code, response->error_message)
                 : fail(response.error()));
    if (!response->entries) {
        return fail(Errc::malformed, "the answer has no entries");
    }
    Grants grants;
    for (const auto& entry : *response->entries) {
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
    void list_source(std::function<void(const Result<Grants>&)> then) override {
        constexpr std::int8_t kAnyName = 2;
        const auto all = std::make_shared<Grants>();
        Steps listings;
        for (const bool of_addresses : {false, true}) {
            kafka::DescribeClientQuotasRequest request;
            if (of_addresses) {
                request.components.push_back({"ip", kAnyName, std::nullopt});
            }
            x_link.source->call(kafka::AnyBroker{}, std::move(request), {0, 1},
                                [all, done = listings.add()](const auto& response) {
                                    Result<Grants> listed = quotas_in(response);
                                    if (listed) {
                                        all->merge(*listed);
                                    }
                                    done(listed ? Status() : fail(listed.error()));
                                });
        }
        std::move(listings).wait([all, then](const Status& listed) {
            then(with_context("cannot list the quotas of the source",
                              listed ? Result<Grants>(*all) : fail(listed.error())));
        });
    }

    Grants list_own(const Grants& source, const Made& /*made*/) override {
        Grants own;
        for (const auto& [key, value] : source) {
            const auto [path, name] = split_key(key);
            const auto& config = cluster().config_of(path);
            if (const auto found = config.find(name); found != config.end()) {
                own.emplace(key, found->second);
            }
        }
        return own;
    }

    void apply(const GrantPlan& plan, const Done& then) override {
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
        Steps writes;
        for (auto& [path, changes] : by_entity) {
            cluster().alter_config(path, std::move(changes), false,
                                   [done = writes.add()](kafka::ErrorCode error, std::string why) {
                                       done(check_code(std::to_underlying(error), std::move(why)));
                                   });
        }
        std::move(writes).wait(then);
    }

 private:
    api::Cluster& cluster() const { return x_link.controls.services.cluster; }

    LinkContext& x_link;
};

}  // namespace

std::unique_ptr<GrantKind> make_quota_grants(LinkContext& link) {
    return std::make_unique<QuotaGrants>(link);
}

}  // namespace millrace::broker::link
