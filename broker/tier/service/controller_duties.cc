#include "broker/tier/service/controller_duties.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/api/call/backups.h"
#include "broker/cluster/node_feature.h"
#include "broker/metadata/zk_paths.h"
#include "broker/settings/topic_values.h"
#include "broker/tier/service/tier_context.h"
#include "lib/base/collections.h"
#include "lib/base/limited_log.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::tier {
namespace {

constexpr Duration kControllerPassEvery = 2s;
constexpr Duration kControllerRetry = 10s;
constexpr std::int32_t kRaiseTimeoutMs = 10'000;

constexpr events::Kind kTopicObjectsDeleted{"tier_objects_deleted", "tier", LogLevel::info,
                                            events::Weight::audit};

}  // namespace

Future<> raise_feature(api::Cluster& cluster, kafka::Feature feature, std::int16_t level) {
    const kafka::UpdateFeaturesRequest request{
        kRaiseTimeoutMs, {{std::string(kafka::info_of(feature).name), level}}};
    return Future<>([&](const auto& done) {
        cluster.update_features(request, [done](kafka::ErrorCode error, std::string why) {
            why = why.empty() ? std::string(kafka::name_of(error)) : why;
            done(error == kafka::ErrorCode::none ? Status() : fail(Errc::unsupported, why));
        });
    });
}

bool ControllerDuties::is_in_charge() const {
    return x_heads.knows_topics() && server::is_informed_controller(x_services);
}

bool ControllerDuties::is_tiered(const std::string& topic) const {
    const auto& own = x_services.cluster.config_of(controller::paths::topic_entity(topic));
    return own.contains("remote.storage.enable") && !kafka::is_internal_topic(topic) &&
           settings::with_own(x_services.config.values().topics, own).log.is_tiered();
}

void ControllerDuties::tick() {
    if (!is_in_charge()) {
        x_pass.clear();
        x_deleted_since.clear();
        return;
    }
    if (x_pass.size() > 0 || x_services.loop.now() < x_due) {
        return;
    }
    x_pass.start(pass(), [this](const Status& status) {
        const Duration interval = x_services.config.values().tier.task_interval;
        x_due = x_services.loop.now() +
                std::min(interval, status ? kControllerPassEvery : kControllerRetry);
        const std::string before = std::exchange(x_problem, status ? "" : status.error().message);
        if (!status && status.error().code != Errc::conflict && before != x_problem) {
            log_limited(LogLevel::error, "tier", x_services.loop.now(), "{}", x_problem);
        }
    });
}

Job<> ControllerDuties::pass() {
    Status result = co_await raise_level();
    const std::set<kafka::Uuid> deleted = x_heads.deleted_topics();
    std::erase_if(x_deleted_since,
                  [&](const auto& noted) { return !deleted.contains(noted.first); });
    for (const kafka::Uuid& id : deleted) {
        x_deleted_since.try_emplace(id, x_services.loop.now());
    }
    for (const kafka::Uuid& id : deleted) {
        const Status forgotten = co_await forget_topic(id);
        result = result ? forgotten : result;
    }
    const std::set<kafka::Uuid> topics = x_heads.topics();
    for (const kafka::Uuid& id : topics) {
        const std::string* name = x_services.metadata.topic_name(id);
        if (name == nullptr ? !deleted.contains(id) : !is_tiered(*name)) {
            CO_TRY(co_await x_heads.remove_empty_topic(id));
        }
    }
    co_return result;
}

Job<> ControllerDuties::raise_level() {
    const auto& topics = x_services.metadata.topics();
    if (x_context == nullptr || x_services.features.has(kafka::Feature::tier) ||
        std::ranges::none_of(topics,
                             [this](const auto& topic) { return is_tiered(topic.first); })) {
        co_return {};
    }
    const kafka::FeatureInfo& info = kafka::info_of(kafka::Feature::tier);
    const Status raised = co_await raise_feature(x_services.cluster, info.feature, info.max_level);
    co_return with_context(
        fmt::format("tiered topics stay on the disks, because {} cannot be raised", info.name),
        raised);
}

// The delay lets the last writes of the topic's leaders arrive.
Job<> ControllerDuties::forget_topic(kafka::Uuid id) {
    const settings::BrokerSettings& settings = x_services.config.values();
    if (x_services.loop.now() - x_deleted_since[id] < settings.tier.delete_delay ||
        x_services.metadata.topic_name(id) != nullptr) {
        co_return {};
    }
    if (x_heads.topics().contains(id)) {
        if (settings.topics.log.is_retention_held ||
            (x_services.backups != nullptr && x_services.backups->may_need_topic(id))) {
            co_return {};
        }
        CO_TRY(with_context(
            fmt::format("cannot delete the objects of the deleted topic {}", id.to_string()),
            co_await purge(id)));
    }
    co_return co_await x_heads.remove_deleted_topic(id);
}

// A token may not outlive the objects before it, so each round lists from the beginning.
Job<> ControllerDuties::purge(kafka::Uuid id) {
    if (x_context == nullptr) {
        co_return fail(Errc::invalid_argument, "the controller has no millrace.bucket.url");
    }
    const std::string prefix = bucket::topic_prefix(x_services.cluster_id, id);
    std::size_t count = 0;
    for (std::string token;;) {
        CO_TRY(x_context->writers.may_remove());
        auto page = CO_TRY(co_await x_context->store.list(prefix, token));
        if (page.objects.empty() && page.next.empty()) {
            break;
        }
        token = page.objects.empty() ? page.next : "";
        count += page.objects.size();
        CO_TRY(co_await x_context->store.remove_keys(
            to_vector<std::string>(page.objects, &object_store::Object::key)));
    }
    x_services.events.emit({kTopicObjectsDeleted, events::of_cluster("topic id " + id.to_string()),
                            "its objects in the bucket are deleted",
                            fmt::format("{} objects", count), "the topic was deleted"});
    co_return {};
}

void ControllerDuties::report(kafka::Dependents& out) const {
    if (!x_services.cluster.is_controller() || !x_heads.is_attached()) {
        return;
    }
    if (!is_in_charge()) {
        out.unknown.add("the controller has not read which topics are tiered");
        return;
    }
    const char* kept =
        x_context != nullptr && x_context->leaves_deletions_to_backup()
            ? ", which the backup keeps for its window, or until millrace.backup.version is lowered"
            : "";
    for (const auto& [name, topic] : x_services.metadata.topics()) {
        if (is_tiered(name)) {
            out.clients.add(fmt::format("the topic {} is tiered", name));
        } else if (x_heads.topics().contains(topic.id)) {
            out.leftovers.add(
                fmt::format("the topic {} still has objects in the bucket{}", name, kept));
        }
    }
    for (const kafka::Uuid& id : x_heads.deleted_topics()) {
        if (x_heads.topics().contains(id)) {
            out.leftovers.add(fmt::format("the deleted topic {} still has objects in the bucket{}",
                                          id.to_string(), kept));
        }
    }
}

}  // namespace millrace::broker::tier
