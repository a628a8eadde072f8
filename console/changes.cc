#include "console/changes.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>

#include "console/audit.h"
#include "console/commands.h"
#include "console/consequences.h"
#include "console/secrets.h"
#include "console/wording.h"
#include "lib/base/java_values.h"
#include "lib/kafka/admin/groups.h"
#include "lib/kafka/hashing.h"
#include "lib/kafka/record.h"
#include "lib/kafka/topic_name.h"

namespace millrace::console {
namespace {

constexpr std::int32_t kChangeTimeoutMs = 8000;
constexpr std::int64_t kLastResetTime = 253'402'300'799'999;  // the end of the year 9999

std::optional<BytesView> optional_bytes(const std::optional<std::string>& text) {
    return text ? std::optional(as_bytes(*text)) : std::nullopt;
}

Trouble append_trouble(const kafka::ProduceResponse& response) {
    if (response.topics.empty() || response.topics[0].partitions.empty()) {
        return {Trouble::failed, "The broker's answer is empty."};
    }
    const auto& appended = response.topics[0].partitions[0];
    return kafka_trouble(appended.error_code, appended.error_message);
}

std::string counted_or_default(std::int64_t count, std::string_view noun) {
    return count < 0 ? fmt::format("the default number of {}s", noun) : counted(count, noun);
}

// The command, or the empty text and a warning that says why there is none.
std::string offered(Call& call, const Result<std::string>& command) {
    if (!command) {
        call.warn(fmt::format("No command is shown, because {}.", command.error().message));
    }
    return command.value_or("");
}

void warn_of_new_topic(Call& call, const admin::CreatedTopic& made, const ChangeRequest& change) {
    for (const auto& [name, value] : change.settings) {
        if (name == "min.insync.replicas") {
            call.warn(in_sync_min_warning(
                java::parse_int64(java::trim(value)).value_or(kUnknown),
                std::max<std::int64_t>(made.replication_factor, change.replication)));
        }
    }
}

// A deletion is not retried, so it goes to the broker that the latest sample names.
void send_deletion(KafkaClient& link, auto call, const Deletion& deletion, std::string_view right,
                   const std::function<void(const Trouble&)>& done) {
    link.change(std::move(call).to(kafka::BrokerId(deletion.broker)).retries(0),
                [right, done](const Trouble& trouble) { done(needing(right, trouble)); });
}

}  // namespace

struct Changes::Reset {
    CallPtr call;
    ChangePtr change;
    std::vector<Extent> extents;
    bool is_share_group = false;
    nlohmann::json offsets = nlohmann::json::array();
    ResetEffect effect{};

    void answer(const std::string& connection) const {
        call->answer(
            {{"applied", change->applies},
             {"summary", fmt::format("The group {} {} reset in {} of the topic {}. {}",
                                     shown_name(change->group), change->tense(),
                                     counted(std::ssize(extents), "partition"), change->topic,
                                     effect.sentence())},
             {"command", offered(*call, reset_command(*change, is_share_group, connection))},
             {"skipped", effect.skipped.value},
             {"repeated", effect.repeated.value},
             {"offsets", offsets}});
    }
};

std::string Changes::connection(const char* config_option) const {
    const std::string& file = x_connection.command_config;
    return "--bootstrap-server " + shell_word(x_connection.bootstrap) +
           (file.empty() ? "" : fmt::format(" {} {}", config_option, shell_word(file)));
}

bool Changes::conclude(Call& call, const ChangeRequest& change, Trouble trouble) {
    if (change.applies) {
        x_sampler.invalidate(change.topic);
        trouble = of_change(std::move(trouble));
    }
    if (trouble) {
        call.fail(trouble);
    }
    return !trouble;
}

void Changes::send_record(const CallPtr& call, const ChangePtr& change) {
    if (kafka::is_internal_topic(change->topic)) {
        return call->fail(Trouble::invalid, "Only the brokers write to an internal topic.");
    }
    x_link.locate(
        call, change->topic, change->partition, kUnknown, [=, this](std::vector<Extent>& extents) {
            // The partition is chosen as by the Java producer. It is random for a record without a key.
            if (!change->key &&
                !std::ranges::all_of(extents, [](const Extent& one) { return one.leader < 0; })) {
                std::erase_if(extents, [](const Extent& one) { return one.leader < 0; });
            }
            const Extent& to =
                extents[change->key ? static_cast<std::size_t>(kafka::partition_for_key(
                                          as_bytes(*change->key),
                                          static_cast<std::int32_t>(extents.size())))
                                    : x_loop.random().below(extents.size())];
            if (to.leader < 0) {
                return call->fail(Trouble::unreachable,
                                  fmt::format("Partition {} has no leader.", to.partition));
            }
            if (change->partition >= 0) {
                call->warn("The command cannot choose a partition.");
            }
            if (change->applies) {
                return produce(call, change, to);
            }
            const bool is_chosen = change->key || extents.size() == 1;
            call->answer(
                {{"applied", false},
                 {"summary",
                  fmt::format(
                      "A {} will be appended to {} of the topic {}.{}",
                      change->value
                          ? "record with a value of " + counted(std::ssize(*change->value), "byte")
                          : "tombstone",
                      is_chosen ? "partition " + std::to_string(to.partition) : "any partition",
                      change->topic, change->encoding)},
                 {"command",
                  offered(*call, send_command(*change, connection("--producer.config")))}});
        });
}

void Changes::produce(const CallPtr& call, const ChangePtr& change, const Extent& to) {
    call->subject().text += fmt::format(", partition {}", to.partition);
    kafka::Record record{.timestamp = x_loop.wall_now().millis,
                         .key = optional_bytes(change->key),
                         .value = optional_bytes(change->value)};
    for (const auto& [key, value] : change->headers) {
        record.headers.push_back({key, optional_bytes(value)});
    }
    kafka::RecordBatchBuilder builder({});
    builder.add(record);
    // The request refers to these bytes until it is answered.
    const auto batch = std::make_shared<const Bytes>(builder.build());
    kafka::ProduceRequest request{.acks = -1, .timeout_ms = kChangeTimeoutMs};
    request.topics.push_back(
        {.name = change->topic,
         .partitions = {{.index = to.partition, .records = {.bytes = *batch}}}});
    constexpr kafka::VersionRange kWithBatches{3, kafka::kDefaultMaxVersion<kafka::ProduceRequest>};
    x_link.ask(
        kafka::BrokerId(to.leader), std::move(request), kWithBatches,
        [this, call, change, batch](const kafka::ProduceResponse* response,
                                    const Trouble& trouble) {
            if (conclude(*call, *change, trouble ? trouble : append_trouble(*response))) {
                const auto& result = response->topics[0].partitions[0];
                call->subject().text += fmt::format(", offset {}", result.base_offset);
                call->answer(
                    {{"applied", true},
                     {"summary",
                      fmt::format(
                          "The record was appended to partition {} of the topic {} at offset {}.",
                          result.index, change->topic, result.base_offset)},
                     {"command",
                      offered(*call, send_command(*change, connection("--producer.config")))},
                     {"partition", result.index},
                     {"offset", result.base_offset}});
            }
        });
}

void Changes::create_topic(const CallPtr& call, const ChangePtr& change) {
    if (const Status name = kafka::check_topic_name(change->name); !name) {
        return call->fail(Trouble::invalid, name.error().message + ".");
    }
    admin::NewTopic topic{.name = change->name,
                          .num_partitions = static_cast<std::int32_t>(change->partitions),
                          .replication_factor = static_cast<std::int16_t>(change->replication)};
    for (const auto& [name, value] : change->settings) {
        topic.configs.push_back({name, value});
        call->subject().has_secret |= names_secret(name) || embeds_secret(value);
    }
    // The request is not retried, so it goes to the controller that the latest sample names.
    x_sampler.with_state(call, [=, this](const ClusterState& state) {
        // Earlier versions lack default values.
        auto creation = admin::create_topics({topic}, kChangeTimeoutMs, !change->applies).since(4);
        x_link.ask(
            std::move(creation).to(kafka::BrokerId(state.controller)).retries(0),
            [=, this](const auto* created, const Trouble& trouble) {
                if (!conclude(*call, *change,
                              trouble ? trouble : kafka_trouble(created->front().second))) {
                    return;
                }
                const auto& made = *created->front().second;
                warn_of_new_topic(*call, made, *change);
                call->answer(
                    {{"applied", change->applies},
                     {"summary",
                      fmt::format("The topic {} {} created with {} and {} of each.", change->name,
                                  change->tense(),
                                  counted_or_default(std::max<std::int64_t>(made.num_partitions,
                                                                            change->partitions),
                                                     "partition"),
                                  counted_or_default(std::max<std::int64_t>(made.replication_factor,
                                                                            change->replication),
                                                     "replica"))},
                     {"command", offered(*call, create_command(*change, connection()))}});
            });
    });
}

void Changes::change_setting(const CallPtr& call, const ChangePtr& change) {
    if (change->name.empty() || change->value.value_or("").size() > INT16_MAX) {
        return call->fail(Trouble::invalid,
                          "A setting needs a name, and its value may have at most 32,767 bytes.");
    }
    if (std::ranges::count(
            std::array{!change->topic.empty(), !change->group.empty(), change->broker >= 0}, true) >
        1) {
        return call->fail(
            Trouble::invalid,
            "A setting belongs to one topic, group or broker. Name only one of them.");
    }
    describe_settings(
        x_link, call, change->owner(), [=, this](const std::vector<Setting>& settings) {
            const auto found = std::ranges::find(settings, change->name, &Setting::name);
            const auto before = found == settings.end() ? std::nullopt : std::optional(*found);
            call->subject() = setting_subject(*change, before ? &*before : nullptr);
            if (!depends_on_cluster(change->name)) {
                return alter(call, change, before, {});
            }
            x_sampler.invalidate();
            x_sampler.with_state(
                call, [=, this](const ClusterState& state) { alter(call, change, before, state); });
        });
}

void Changes::alter(const CallPtr& call, const ChangePtr& change,
                    const std::optional<Setting>& before, const ClusterState& state) {
    const SettingsOwner owner = change->owner();
    const bool hides_value = call->subject().has_secret;
    std::string command = offered(*call, setting_command(*change, connection(), hides_value));
    const auto shown = hides_value ? std::optional(std::string(kHidden)) : change->value;
    if (hides_value && !command.empty()) {
        call->warn(fmt::format(
            "The command does not contain the value. Set the shell variable {} to it before you run the command.",
            kValueVariable));
    }
    const auto old = before ? shown_value(*before, before->value) : std::nullopt;
    std::string summary =
        fmt::format("The setting {} of the {} {} {} changed{} to {}.", change->name, owner.kind(),
                    shown_name(owner.name), change->tense(), old ? " from '" + *old + "'" : "",
                    shown ? "'" + *shown + "'" : "its default");
    const auto next = change->value || !before ? change->value : inherited_value(*before, owner);
    for (const std::string& warning : setting_warnings(state, owner, change->name, next)) {
        call->warn(warning);
    }
    const admin::ConfigEdits edits{{change->name, change->value}};
    x_link.change(
        admin::alter_configs({{{owner.type, owner.name}, edits}}, !change->applies)
            .to(owner.target()),
        [this, call, change, summary = std::move(summary),
         command = std::move(command)](const Trouble& trouble) {
            if (conclude(*call, *change, trouble)) {
                call->answer(
                    {{"applied", change->applies}, {"summary", summary}, {"command", command}});
            }
        });
}

void Changes::reset_offsets(const CallPtr& call, const ChangePtr& change) {
    const std::string& to = change->to;
    const bool has_position =
        change->at >= 0 && (to == "offset" || (to == "time" && change->at <= kLastResetTime));
    if (to != "earliest" && to != "latest" && !has_position) {
        return call->fail(
            Trouble::invalid,
            "Offsets are reset to the earliest, to the latest, or to a given offset or time.");
    }
    x_link.locate(
        call, change->topic, change->partition, to == "time" ? change->at : kUnknown,
        [=, this](std::vector<Extent>& extents) {
            const auto reset = std::make_shared<Reset>(Reset{call, change, std::move(extents)});
            x_sampler.invalidate();
            x_sampler.with_state(
                call, [this, reset](const ClusterState& state) { plan_reset(reset, state); });
        });
}

void Changes::plan_reset(const std::shared_ptr<Reset>& reset, const ClusterState& state) {
    const ChangeRequest& change = *reset->change;
    Call& call = *reset->call;
    const auto found = state.groups.find(change.group);
    if (found == state.groups.end()) {
        return call.fail(Trouble::not_found,
                         fmt::format("There is no group {}.", shown_name(change.group)));
    }
    const Group& group = found->second;
    if (!group.members.empty()) {
        return call.fail(
            Trouble::invalid,
            fmt::format("The group has {}. Stop its consumers before you reset its offsets.",
                        counted(std::ssize(group.members), "active member")));
    }
    reset->is_share_group = group.type == "share";
    if (reset->is_share_group && change.to == "offset") {
        return call.fail(Trouble::invalid,
                         "A share group is reset to the earliest, to the latest, or to a time.");
    }
    admin::NewOffsets offsets;
    const auto targets = reset_targets(change, reset->extents);
    if (!targets) {
        return call.fail(targets.error());
    }
    for (std::size_t i = 0; i < targets->size(); ++i) {
        const Extent& extent = reset->extents[i];
        const std::int64_t to = (*targets)[i];
        const auto before =
            group.positions.find({change.topic, kafka::PartitionId(extent.partition)});
        const std::int64_t from = before == group.positions.end() || group.offsets_trouble
                                      ? kUnknown
                                      : before->second.committed;
        reset->offsets.push_back(
            object({{"partition", extent.partition}, {"from", from}, {"to", to}}));
        reset->effect.add(extent, from, to);
        call.subject().text += fmt::format(", partition {} from {} to {}", extent.partition,
                                           from < 0 ? "no known offset" : std::to_string(from), to);
        offsets[{change.topic, kafka::PartitionId(extent.partition)}].offset = to;
    }
    if (reset->effect.skipped.value > 0) {
        call.warn(fmt::format("The group will not read {} that it has not read yet.",
                              counted(reset->effect.skipped.value, "record")));
    }
    if (!change.applies) {
        return reset->answer(connection());
    }
    const auto store = reset->is_share_group ? admin::alter_share_offsets : admin::commit_offsets;
    x_link.change(store(change.group, offsets), [this, reset](const Trouble& trouble) {
        if (conclude(*reset->call, *reset->change, trouble)) {
            reset->answer(connection());
        }
    });
}

void Changes::run_deletion(const CallPtr& call, const ChangePtr& change,
                           DeletionPlan (*plan)(const ClusterState&, const ChangeRequest&),
                           const std::function<void(const Deletion&, const Deleted&)>& send) {
    x_sampler.invalidate();
    x_sampler.with_state(call, [=, this](const ClusterState& state) {
        const DeletionPlan deletion = plan(state, *change);
        if (!deletion) {
            return call->fail(deletion.error());
        }
        call->subject().text += deletion->logged;
        const auto answer = [=, this](const Trouble& trouble) {
            if (change->applies && !trouble && deletion->may_end_group) {
                x_sampler.forget_group(change->group);
            }
            if (conclude(*call, *change, trouble)) {
                call->answer(
                    {{"applied", change->applies},
                     {"summary", deletion->summary},
                     {"confirm", deletion->confirmation},
                     {"topic_id", deletion->topic_id.to_string()},
                     {"command", offered(*call, delete_command(*change, deletion->group_type,
                                                               connection()))}});
            }
        };
        if (change->applies) {
            return send(*deletion, answer);
        }
        for (const std::string& warning : deletion->warnings) {
            call->warn(warning);
        }
        answer({});
    });
}

void Changes::delete_topic(const CallPtr& call, const ChangePtr& change) {
    const auto send = [this, change](const Deletion& deletion, const Deleted& done) {
        send_deletion(x_link,
                      admin::delete_topic(change->topic, deletion.topic_id, kChangeTimeoutMs),
                      deletion, "Delete on the topic", done);
    };
    const auto run = [=, this] { run_deletion(call, change, plan_topic_deletion, send); };
    x_resources != nullptr && !change->applies
        ? x_resources->warn_if_managed(call, change->topic, run)
        : run();
}

void Changes::delete_group(const CallPtr& call, const ChangePtr& change) {
    const auto send = [this, change](const Deletion& deletion, const Deleted& done) {
        send_deletion(x_link, admin::delete_group(change->group), deletion, "Delete on the group",
                      done);
    };
    run_deletion(call, change, plan_group_deletion, send);
}

void Changes::delete_offsets(const CallPtr& call, const ChangePtr& change) {
    static constexpr std::string_view kRights = "Delete on the group or Read on the topic";
    const auto send = [this, change](const Deletion& deletion, const Deleted& done) {
        const auto partitions = to_vector<kafka::TopicPartition>(deletion.partitions, [&](auto id) {
            return kafka::TopicPartition{change->topic, kafka::PartitionId(id)};
        });
        if (deletion.group_type == "share") {
            send_deletion(x_link, admin::delete_share_offsets(change->group, {change->topic}),
                          deletion, kRights, done);
        } else {
            send_deletion(x_link, admin::delete_offsets(change->group, partitions), deletion,
                          kRights, done);
        }
    };
    run_deletion(call, change, plan_offsets_deletion, send);
}

}  // namespace millrace::console
