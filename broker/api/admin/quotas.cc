// DescribeClientQuotas and AlterClientQuotas (KIP-546), with the checks and messages of Kafka's ZkAdminManager.
#include <fmt/format.h>

#include <cmath>

#include "broker/api/call/handlers.h"
#include "lib/base/java_values.h"
#include "lib/runtime/address.h"

namespace millrace::broker::api {
namespace {

using kafka::AlterClientQuotasRequest;
using kafka::DescribeClientQuotasRequest;
using kafka::DescribeClientQuotasResponse;
using quota::Entity;
using quota::Kind;

struct EntityType {
    std::string_view name;
    std::string Entity::* part;
};
constexpr std::array<EntityType, 3> kTypes{
    {{"user", &Entity::user}, {"client-id", &Entity::client}, {"ip", &Entity::ip}}};

enum MatchType : std::int8_t { match_exact = 0, match_default = 1, match_any = 2 };
// Parts of a filter; no sanitised name looks like them.
constexpr std::string_view kAnyName = "<any>";
constexpr std::string_view kEmptyName = "<empty>";
// The longest client id of a request header.
constexpr std::size_t kNameBytesMax = 32'767;

// nullptr: there is no such entity type.
std::string* part_of(Entity& entity, std::string_view type) {
    const auto* found = std::ranges::find(kTypes, type, &EntityType::name);
    return found == kTypes.end() ? nullptr : &(entity.*found->part);
}

// Java brokers resolve the znode name of an address as it is, so the colons of IPv6 stay.
std::string znode_name(std::string_view type, const std::optional<std::string>& name) {
    if (!name) {
        return std::string(quota::kDefault);
    }
    return type == "ip" && runtime::canonical_address(*name) ? *name : quota::sanitize(*name);
}

bool mixes_ip(const Entity& entity) {
    return !entity.ip.empty() && !(entity.user.empty() && entity.client.empty());
}

std::unexpected<Error> invalid(std::string message) {
    return fail(Errc::invalid_argument, std::move(message));
}

Result<Entity> filter_of(const DescribeClientQuotasRequest& request) {
    Entity filter;
    for (const auto& [type, match_type, match] : request.components) {
        std::string* part = part_of(filter, type);
        if (type.empty()) {
            return invalid("Unexpected empty filter component entity type");
        }
        if (part == nullptr) {
            return fail(Errc::unsupported,
                        fmt::format("Custom entity type '{}' not supported", type));
        }
        if (!part->empty()) {
            return invalid(fmt::format("Duplicate {} filter component entity type", type));
        }
        if (match_type == match_exact && match) {
            *part = match->empty() ? std::string(kEmptyName) : znode_name(type, match);
        } else if (match_type == match_default || match_type == match_any) {
            *part = match_type == match_default ? quota::kDefault : kAnyName;
        } else {
            return invalid(
                fmt::format("Unexpected match type {}, or no name to match", match_type));
        }
    }
    if (mixes_ip(filter)) {
        return invalid(
            "Invalid entity filter component combination, IP filter component should not be used with user or clientId filter component.");
    }
    return filter;
}

bool matches(const Entity& entity, const Entity& filter, bool strict) {
    return std::ranges::all_of(kTypes, [&](const EntityType& type) {
        const std::string& name = entity.*type.part;
        const std::string& wanted = filter.*type.part;
        return name == wanted || (wanted.empty() && !strict) ||
               (wanted == kAnyName && !name.empty());
    });
}

DescribeClientQuotasResponse describe_quotas(const quota::ClientQuotas& quotas,
                                             const Entity& filter, bool strict) {
    DescribeClientQuotasResponse response;
    response.error_message.reset();
    response.entries.emplace();
    for (const auto& [entity, values] : quotas.entities()) {
        if (!matches(entity, filter, strict) || values == quota::ClientQuotas::Values{}) {
            continue;
        }
        auto& entry = response.entries->emplace_back();
        for (const EntityType& type : kTypes) {
            if (const std::string& name = entity.*type.part; !name.empty()) {
                entry.entity.push_back(
                    {std::string(type.name), name == quota::kDefault
                                                 ? std::nullopt
                                                 : std::optional(quota::desanitize(name))});
            }
        }
        for (std::size_t kind = 0; kind < values.size(); ++kind) {
            if (const auto value = values[kind]) {
                entry.values.push_back({std::string(quota::kKeys[kind]), *value});
            }
        }
    }
    return response;
}

Result<Entity> entity_of(const AlterClientQuotasRequest::Entry& entry) {
    if (entry.entity.empty()) {
        return invalid("Invalid empty client quota entity");
    }
    Entity entity;
    for (const auto& [type, name] : entry.entity) {
        std::string* part = part_of(entity, type);
        if (part == nullptr) {
            return invalid("Unhandled client quota entity type: " + type);
        }
        if (name == "") {
            return invalid(fmt::format("Empty {} not supported", type));
        }
        if (name == "." || name == ".." || (name && name->size() > kNameBytesMax)) {
            return invalid(fmt::format("This {} cannot be the name of a znode", type));
        }
        *part = znode_name(type, name);
    }
    if (mixes_ip(entity)) {
        return invalid(
            "Invalid quota entity combination, IP entity should not be used with user/client ID entity.");
    }
    return entity;
}

// As the znode has it. Errors: invalid_argument.
Result<std::string> value_text(const Entity& entity, const std::string& key, double value) {
    const auto kind = entity.kind_of(key);
    if (!kind) {
        return invalid("Invalid configuration key " + key);
    }
    if (kind == Kind::request || kind == Kind::mutation) {
        return java::to_text(value);
    }
    const bool is_ip = kind == Kind::connection;
    if (is_ip && entity.ip != quota::kDefault && !runtime::canonical_address(entity.ip)) {
        return invalid(entity.ip + " is not a valid IP address; host names are not resolved.");
    }
    constexpr double kLongEnd = 0x1p63;  // what Long.MAX_VALUE becomes as a double
    const double whole = std::round(value);
    const bool fits =
        std::abs(whole - value) <= 1e-6 && std::abs(whole) <= (is_ip ? INT32_MAX : kLongEnd);
    if (!fits) {
        return invalid(
            fmt::format("Configuration {} must be a {} value", key, is_ip ? "INT" : "LONG"));
    }
    if (is_ip && whole < 0) {
        return invalid(fmt::format(
            "Invalid value {} for configuration {}: Value must be at least 0", whole, key));
    }
    return java::to_text(whole >= kLongEnd ? INT64_MAX : static_cast<std::int64_t>(whole));
}

struct Write {
    std::size_t entry = 0;
    std::string path;
    ConfigChanges changes;
};

Result<Write> write_of(const AlterClientQuotasRequest& request, std::size_t entry) {
    const Entity entity = TRY(entity_of(request.entries[entry]));
    Write write{.entry = entry, .path = entity.path()};
    for (const auto& op : request.entries[entry].ops) {
        if (!op.remove) {
            write.changes[op.key] = TRY(value_text(entity, op.key, op.value));
        } else if (entity.kind_of(op.key)) {  // the znode of a user also holds its credentials
            write.changes[op.key] = std::nullopt;
        }
    }
    return write;
}

struct QuotaAlteration {
    Call<AlterClientQuotasRequest> call;
    kafka::AlterClientQuotasResponse response;
    std::vector<Write> writes;
};

// One write at a time, in the order of the request. The answer leaves when the quotas are in force on this broker.
void write_from(Services& services, const std::shared_ptr<QuotaAlteration>& alteration,
                std::size_t next) {
    if (next == alteration->writes.size()) {
        services.cluster.catch_up_configs(
            [alteration] { alteration->call.respond(alteration->response); });
        return;
    }
    const Write& write = alteration->writes[next];
    services.cluster.alter_config(
        write.path, write.changes, false,
        [&services, alteration, next](ErrorCode error, std::string message) {
            if (error != ErrorCode::none) {
                auto& answer = alteration->response.entries[alteration->writes[next].entry];
                answer.error_code = wire_code(error);
                answer.error_message = std::move(message);
            }
            services.loop.post(
                [&services, alteration, next] { write_from(services, alteration, next + 1); });
        },
        alteration->call.asker());
}

}  // namespace

void handle_describe_client_quotas(Services& services, DescribeClientQuotasRequest request,
                                   Call<DescribeClientQuotasRequest> call) {
    const Result<Entity> filter = filter_of(request);
    if (!filter) {
        DescribeClientQuotasResponse response;
        response.error_code =
            wire_code(filter.error().code == Errc::unsupported ? ErrorCode::unsupported_version
                                                               : ErrorCode::invalid_request);
        response.error_message = filter.error().message;
        response.entries.reset();
        call.respond(response);
        return;
    }
    services.cluster.catch_up_configs([&services, call, wanted = *filter, strict = request.strict] {
        call.respond(describe_quotas(services.quotas, wanted, strict));
    });
}

void handle_alter_client_quotas(Services& services, AlterClientQuotasRequest request,
                                Call<AlterClientQuotasRequest> call) {
    const auto alteration =
        std::make_shared<QuotaAlteration>(QuotaAlteration{.call = std::move(call)});
    for (std::size_t i = 0; i < request.entries.size(); ++i) {
        auto& answer = alteration->response.entries.emplace_back();
        answer.error_message.reset();
        for (const auto& [type, name] : request.entries[i].entity) {
            answer.entity.push_back({type, name});
        }
        Result<Write> write = write_of(request, i);
        if (!write) {
            answer.error_code = wire_code(ErrorCode::invalid_request);
            answer.error_message = write.error().message;
        } else if (!request.validate_only) {
            alteration->writes.push_back(std::move(*write));
        }
    }
    write_from(services, alteration, 0);
}

}  // namespace millrace::broker::api
