#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <set>

#include "broker/api/call/access.h"
#include "broker/api/call/config_entries.h"
#include "broker/api/call/handlers.h"
#include "broker/events/event.h"
#include "broker/metadata/zk_paths.h"
#include "broker/settings/consistency.h"
#include "broker/settings/group_values.h"
#include "broker/settings/password_encoder.h"
#include "lib/base/text.h"

namespace millrace::broker::api {
namespace {

constexpr events::Kind kLogLevelChanged{"log_level_changed", "config", LogLevel::warning,
                                        events::Weight::change, true};

enum class Operation : std::int8_t { set = 0, remove = 1, append = 2, subtract = 3 };

// What a resource's part of a request comes to before anything is written.
struct Planned {
    ErrorCode error = ErrorCode::none;
    std::string message;
    std::string entity;
    ConfigChanges changes;
};

// Whose settings change, and what they are checked against.
class Subject {
 public:
    virtual ~Subject() = default;
    virtual std::string entity() const = 0;
    // What a client is told of a setting that does not pass.
    virtual ErrorCode refusal() const = 0;
    // ok, or why there is no such setting, or none that can be changed.
    virtual Status find(const std::string& name) const = 0;
    virtual bool is_list(const std::string& name) const = 0;
    // What an addition to a list adds to: as in Kafka the subject's own value, else the key's default.
    virtual std::string own_value(const std::string& name) const = 0;
    // The value as it is stored.
    virtual Result<std::string> read(const std::string& name, const std::string& value) const = 0;
};

class Topic final : public Subject {
 public:
    Topic(const Cluster& cluster, std::string_view name)
        : x_cluster(cluster), x_entity(controller::paths::topic_entity(name)) {}

    std::string entity() const override { return x_entity; }
    ErrorCode refusal() const override { return ErrorCode::invalid_config; }
    Status find(const std::string& name) const override {
        if (settings::find_topic_setting(name) == nullptr) {
            return fail(Errc::invalid_argument, fmt::format("Unknown topic config name: {}", name));
        }
        return {};
    }
    bool is_list(const std::string& name) const override {
        return settings::find_topic_setting(name)->key.type == KeyType::list;
    }
    std::string own_value(const std::string& name) const override {
        const settings::ConfigMap& own = x_cluster.config_of(x_entity);
        const auto found = own.find(name);
        return found == own.end() ? settings::find_topic_setting(name)->fallback : found->second;
    }
    Result<std::string> read(const std::string& name, const std::string& value) const override {
        return settings::read_topic_value(name, value);
    }

 private:
    const Cluster& x_cluster;
    std::string x_entity;
};

class GroupSubject final : public Subject {
 public:
    explicit GroupSubject(std::string_view group_id) : x_entity(group_entity(group_id)) {}

    std::string entity() const override { return x_entity; }
    ErrorCode refusal() const override { return ErrorCode::invalid_config; }
    // read() refuses an unknown name. Deleting one is allowed, since anyone may have stored it.
    Status find(const std::string& /*name*/) const override { return {}; }
    bool is_list(const std::string& /*name*/) const override { return false; }
    std::string own_value(const std::string& /*name*/) const override { return ""; }
    Result<std::string> read(const std::string& name, const std::string& value) const override {
        const settings::GroupSetting* setting = TRY(settings::find_group_setting(name));
        return settings::read_client_value(setting->key, value);
    }

 private:
    std::string x_entity;
};

// One broker, which is this one, or all of them.
class Brokers final : public Subject {
 public:
    Brokers(const settings::BrokerConfig& config, std::optional<std::int32_t> id)
        : x_config(config),
          x_for_all(!id),
          x_entity(id ? controller::paths::broker_entity(*id)
                      : std::string(controller::paths::kAllBrokersEntity)) {}

    std::string entity() const override { return x_entity; }
    ErrorCode refusal() const override { return ErrorCode::invalid_request; }
    Status find(const std::string&) const override { return {}; }
    bool is_list(const std::string& name) const override {
        const ConfigKey* key = settings::find_key(name);
        return key != nullptr && key->type == KeyType::list;
    }
    std::string own_value(const std::string& name) const override {
        const settings::ConfigMap& set = x_for_all ? x_config.for_all() : x_config.own();
        if (const auto own = set.find(name); own != set.end()) {
            return own->second;
        }
        return std::string(settings::find_key(name)->default_value.value_or(""));
    }
    Result<std::string> read(const std::string& name, const std::string& value) const override {
        TRY(settings::check_dynamic({{name, value}}, x_for_all));
        return settings::is_password(name) ? settings::encode_password(x_config.in_force(), value)
                                           : value;
    }

 private:
    const settings::BrokerConfig& x_config;
    bool x_for_all;
    std::string x_entity;
};

Planned refused_plan(ErrorCode error, std::string message) {
    return {error, std::move(message), {}, {}};
}

// Null with what is wrong in the plan.
std::unique_ptr<Subject> find_subject(const Services& services, std::int8_t type,
                                      const std::string& name, Planned& plan) {
    if (type == kTopicResource) {
        if (services.metadata.topic(name) != nullptr) {
            return std::make_unique<Topic>(services.cluster, name);
        }
        plan = refused_plan(ErrorCode::unknown_topic_or_partition,
                            fmt::format("The topic '{}' does not exist.", name));
        return nullptr;
    }
    if (type == kGroupResource) {
        if (name.empty()) {
            plan = refused_plan(ErrorCode::invalid_request,
                                "Default group resources are not allowed.");
        } else if (!has_group_settings(services)) {
            // A Java broker would log an error for the notification of the change.
            plan =
                refused_plan(ErrorCode::invalid_config,
                             "Groups have settings only while the feature group.version or "
                             "share.version is enabled. Enable it with kafka-features.sh upgrade.");
        } else {
            return std::make_unique<GroupSubject>(name);
        }
        return nullptr;
    }
    if (type != kBrokerResource) {
        plan = refused_plan(
            ErrorCode::invalid_request,
            fmt::format(
                "resource type {} has no settings here; topics (2), brokers (4) and groups (32) have",
                type));
        return nullptr;
    }
    if (name.empty()) {
        return std::make_unique<Brokers>(services.config, std::nullopt);
    }
    if (name == std::to_string(services.broker_id)) {
        return std::make_unique<Brokers>(services.config, services.broker_id);
    }
    plan = refused_plan(
        ErrorCode::invalid_request,
        fmt::format("Unexpected broker id, expected {} or empty string, but received {}",
                    services.broker_id, name));
    return nullptr;
}

std::vector<std::string_view> list_elements(std::string_view text) {
    return text.empty() ? std::vector<std::string_view>{} : split_text(text, ',');
}

// A list with elements added or taken out.
std::string edited_list(const std::string& present, Operation operation, const std::string& value) {
    std::vector<std::string_view> parts = list_elements(present);
    for (const std::string_view part : list_elements(value)) {
        const auto found = std::ranges::find(parts, part);
        if (operation == Operation::append && found == parts.end()) {
            parts.push_back(part);
        } else if (operation == Operation::subtract && found != parts.end()) {
            parts.erase(found);
        }
    }
    return fmt::format("{}", fmt::join(parts, ","));
}

// Adds one change to the plan, or makes it a refusal.
void plan_change(const Subject& subject,
                 const kafka::IncrementalAlterConfigsRequest::Resource::Config& config,
                 Planned& plan) {
    if (const Status known = subject.find(config.name); !known) {
        plan = refused_plan(subject.refusal(), known.error().message);
        return;
    }
    const auto operation = static_cast<Operation>(config.config_operation);
    const bool edits = operation == Operation::append || operation == Operation::subtract;
    if (config.config_operation < 0 || config.config_operation > 3 ||
        (operation != Operation::remove && !config.value) || plan.changes.contains(config.name)) {
        plan = refused_plan(ErrorCode::invalid_request,
                            fmt::format("operation {} does not fit {}, or the key comes twice",
                                        config.config_operation, config.name));
        return;
    }
    if (edits && !subject.is_list(config.name)) {
        plan = refused_plan(
            ErrorCode::invalid_config,
            fmt::format("{} is no list: nothing can be added or taken out", config.name));
        return;
    }
    std::optional<std::string> value;
    if (operation == Operation::set) {
        value = config.value;
    } else if (edits) {
        value = edited_list(subject.own_value(config.name), operation, *config.value);
    }
    if (value) {
        auto read = subject.read(config.name, *value);
        if (!read) {
            plan = refused_plan(subject.refusal(), read.error().message);
            return;
        }
        value = std::move(*read);
    }
    plan.changes[config.name] = std::move(value);
}

// The same for the older API, which names the whole set.
void plan_value(const Subject& subject, const kafka::AlterConfigsRequest::Resource::Config& config,
                Planned& plan) {
    if (!config.value) {
        plan = refused_plan(ErrorCode::invalid_request,
                            fmt::format("Null value not supported for : {}", config.name));
    } else if (auto read = subject.read(config.name, *config.value); !read) {
        plan = refused_plan(subject.refusal(), read.error().message);
    } else {
        plan.changes[config.name] = std::move(*read);
    }
}

// Checks the settings that a group would have against each other and the broker's bounds.
void check_group(const Services& services, bool replace, Planned& plan) {
    const settings::ConfigMap own = after_changes(
        replace ? settings::ConfigMap() : services.cluster.config_of(plan.entity), plan.changes);
    if (const Status valid = settings::check_group_values(own, services.config.in_force());
        !valid) {
        plan = refused_plan(ErrorCode::invalid_config, valid.error().message);
        return;
    }
    // Every broker lists the znodes of all groups when it starts, in one response.
    constexpr std::size_t kNameBytesMax = 255;
    constexpr std::size_t kGroupsMax = 50'000;
    const std::string group_id = group_of_entity(plan.entity).value_or("");
    const auto& configured = services.config.group_overrides();
    if (!own.empty() && !configured.contains(group_id) &&
        (group_id.size() > kNameBytesMax || configured.size() >= kGroupsMax)) {
        plan = refused_plan(
            ErrorCode::invalid_config,
            fmt::format(
                "At most {} groups can have settings, and their names can have at most {} bytes. "
                "Use a shorter name, or delete the settings of groups that are gone.",
                kGroupsMax, kNameBytesMax));
    }
}

// Checks settings of a topic against each other. A Java broker would apply no later change to it.
void check_topic(const Services& services, bool replace, Planned& plan) {
    settings::ConfigMap related = after_changes(
        replace ? settings::ConfigMap() : services.cluster.config_of(plan.entity), plan.changes);
    // A topic that Apache Kafka has left tiered can still be changed on a broker without a bucket.
    const log::LogConfig next = settings::with_own(services.config.values().topics, related).log;
    if (next.has_bucket || plan.changes.contains("remote.storage.enable")) {
        if (const Status valid = settings::check_tiering(next); !valid) {
            plan = refused_plan(ErrorCode::invalid_config, valid.error().message);
            return;
        }
    }
    const bool changes_lag = plan.changes.contains("min.compaction.lag.ms") ||
                             plan.changes.contains("max.compaction.lag.ms");
    std::erase_if(related, [&](const auto& setting) {
        return !plan.changes.contains(setting.first) &&
               !(changes_lag && setting.first.ends_with(".compaction.lag.ms"));
    });
    if (const auto valid = settings::read_topic_values(related); !valid) {
        plan = refused_plan(ErrorCode::invalid_config, valid.error().message);
    }
}

// Checks the configuration that this broker would have after a change of the settings of brokers.
// If its own settings change, new stores and logins must also load, and fit the present ones.
void try_out(const Services& services, bool replace, Planned& plan) {
    const bool is_own = plan.entity == controller::paths::broker_entity(services.broker_id);
    settings::ConfigMap for_all = services.config.for_all();
    settings::ConfigMap own = services.config.own();
    settings::ConfigMap& changed = is_own ? own : for_all;
    changed = after_changes(replace ? settings::ConfigMap() : changed, plan.changes);
    Status usable = settings::check_change(services.config, for_all, own);
    if (usable && is_own) {
        usable = services.check_settings(services.config.layered(for_all, own));
    }
    if (!usable) {
        plan = refused_plan(ErrorCode::invalid_request, usable.error().message);
    }
}

// Changes the levels of loggers, all of them or none. They are stored nowhere.
Planned alter_loggers(Services& services,
                      const kafka::IncrementalAlterConfigsRequest::Resource& resource,
                      bool validate_only, const events::Asker& by) {
    if (resource.resource_name != std::to_string(services.broker_id)) {
        return refused_plan(ErrorCode::invalid_request,
                            fmt::format("Unexpected broker id, expected {} but received '{:.200}'",
                                        services.broker_id, resource.resource_name));
    }
    Loggers next = services.loggers;
    std::set<std::string_view> named;
    for (const auto& config : resource.configs) {
        const auto operation = static_cast<Operation>(config.config_operation);
        const bool sets = operation == Operation::set && config.value;
        if ((!sets && operation != Operation::remove) || !named.insert(config.name).second) {
            return refused_plan(
                ErrorCode::invalid_request,
                "The level of a logger can only be set or deleted, once in a request.");
        }
        if (const Status set = next.set(config.name, sets ? config.value : std::nullopt); !set) {
            return refused_plan(set.error().code == Errc::unsupported ? ErrorCode::invalid_request
                                                                      : ErrorCode::invalid_config,
                                set.error().message);
        }
    }
    if (!validate_only) {
        const auto levels = next.levels();
        for (const auto& config : resource.configs) {
            // Logged while the former levels still apply.
            services.events.emit_at_once({kLogLevelChanged, events::of_broker(services.broker_id),
                                          fmt::format("Updated the log level of {} to {}",
                                                      config.name, levels.at(config.name)),
                                          "", "", by});
        }
        set_log_thresholds(next.thresholds());
        services.loggers = std::move(next);
    }
    return {};
}

// Answers when every resource has been dealt with. Later requests wait, since they may build on it.
template <class Request>
struct Pending {
    Call<Request> call;
    kafka::ResponseOf<Request> response;
    std::size_t open = 1;

    void finish_one() {
        if (--open == 0) {
            call.respond(response);
            call.hold_requests(false);
        }
    }
};

// What both APIs do with a planned resource.
template <class Request>
void carry_out(Services& services, const std::shared_ptr<Pending<Request>>& pending, std::size_t at,
               Planned plan, bool replace, bool validate_only) {
    auto& answer = pending->response.responses[at];
    answer.error_code = wire_code(plan.error);
    if (!plan.message.empty()) {
        answer.error_message = plan.message;
    }
    if (plan.error != ErrorCode::none || validate_only) {
        return;
    }
    ++pending->open;
    services.cluster.alter_config(
        std::move(plan.entity), std::move(plan.changes), replace,
        [pending, at](ErrorCode error, const std::string& message) {
            auto& late = pending->response.responses[at];
            late.error_code = wire_code(error);
            if (!message.empty()) {
                late.error_message = message;
            }
            pending->finish_one();
        },
        pending->call.asker());
}

// Both APIs: plan_one adds one setting to a plan.
template <class Request, class PlanOne>
void alter_resources(Services& services, const Request& request, const Call<Request>& call,
                     bool replace, PlanOne plan_one) {
    auto pending = std::make_shared<Pending<Request>>(Pending<Request>{.call = call});
    for (const auto& resource : request.resources) {
        pending->response.responses.push_back(
            {0, std::nullopt, resource.resource_type, resource.resource_name});
    }
    for (std::size_t i = 0; i < request.resources.size(); ++i) {
        const auto& resource = request.resources[i];
        Planned plan{.error = Access(services, call)
                                  .check_configs(AclOperation::alter_configs,
                                                 resource.resource_type, resource.resource_name)};
        if constexpr (std::same_as<Request, kafka::IncrementalAlterConfigsRequest>) {
            if (plan.error == ErrorCode::none && resource.resource_type == kBrokerLoggerResource) {
                // Nothing is left to write, so the result is passed on like that of a validation.
                carry_out(services, pending, i,
                          alter_loggers(services, resource, request.validate_only, call.asker()),
                          replace, true);
                continue;
            }
        }
        const auto subject =
            plan.error != ErrorCode::none
                ? nullptr
                : find_subject(services, resource.resource_type, resource.resource_name, plan);
        for (const auto& config : resource.configs) {
            if (plan.error == ErrorCode::none) {
                plan_one(*subject, config, plan);
            }
        }
        if (plan.error == ErrorCode::none) {
            plan.entity = subject->entity();
            const auto check = resource.resource_type == kGroupResource   ? check_group
                               : resource.resource_type == kTopicResource ? check_topic
                                                                          : try_out;
            check(services, replace, plan);
        }
        carry_out(services, pending, i, std::move(plan), replace, request.validate_only);
    }
    pending->finish_one();
}

}  // namespace

void handle_incremental_alter_configs(Services& services,
                                      kafka::IncrementalAlterConfigsRequest request,
                                      Call<kafka::IncrementalAlterConfigsRequest> call) {
    call.hold_requests(true);
    const auto depends_on_present = [](const auto& config) {
        const auto operation = static_cast<Operation>(config.config_operation);
        return operation == Operation::append || operation == Operation::subtract ||
               config.name.ends_with(".compaction.lag.ms") ||
               settings::is_checked_with_others(config.name);
    };
    if (std::ranges::none_of(request.resources, [&](const auto& resource) {
            return std::ranges::any_of(resource.configs, depends_on_present);
        })) {
        alter_resources(services, request, call, false, plan_change);
        return;
    }
    // This broker may not have read a change yet that has already been acknowledged.
    services.cluster.catch_up_configs([&services, request = std::move(request), call] {
        alter_resources(services, request, call, false, plan_change);
    });
}

void handle_alter_configs(Services& services, kafka::AlterConfigsRequest request,
                          Call<kafka::AlterConfigsRequest> call) {
    call.hold_requests(true);
    alter_resources(services, request, call, true, plan_value);
}

}  // namespace millrace::broker::api
