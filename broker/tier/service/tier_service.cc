#include "broker/tier/service/tier_service.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/log/partition/local_part.h"
#include "broker/tier/service/bucket_health.h"
#include "broker/tier/service/controller_duties.h"
#include "broker/tier/service/tiered_partition.h"
#include "lib/base/limited_log.h"
#include "lib/kafka/topic_name.h"
#include "lib/object_store/settings.h"

namespace millrace::broker::tier {
namespace {

constexpr Duration kTickEveryMin = 50ms;
constexpr Duration kTickEveryUsual = 200ms;
constexpr Duration kTickEveryMax = 1s;
constexpr Duration kTickPausePerReplica = 1ms;

class BrokerTier final : public TierService {
 public:
    BrokerTier(runtime::Runtime runtime, const server::Znodes& znodes,
               std::unique_ptr<object_store::Store> store)
        : x_runtime(runtime), x_unconnected_store(std::move(store)), x_heads(znodes) {}
    ~BrokerTier() override {
        stop();
        if (x_services != nullptr) {
            x_services->replicas.set_bucket_gate(nullptr);
        }
    }
    BrokerTier(const BrokerTier&) = delete;
    BrokerTier& operator=(const BrokerTier&) = delete;

    void connect(api::Services& services, Writers::FollowBucket follow_bucket) override {
        x_services = &services;
        if (x_unconnected_store != nullptr) {
            x_context = std::make_unique<TierContext>(
                x_runtime, services, x_heads,
                StoreAccess(x_runtime.disk, std::move(x_unconnected_store)),
                std::move(follow_bucket));
            x_health.emplace(*x_context);
        }
        services.replicas.set_bucket_gate(std::bind_front(&BrokerTier::awaits_bucket, this));
        x_controller.emplace(services, x_heads, x_context.get());
        services.features.add({.feature = kafka::Feature::tier,
                               .on_level = [this] { wake(); },
                               .report = [this](kafka::Dependents& out) { report(out); }});
    }
    void attach() override { wake(); }
    void detach() override { x_heads.detach(); }
    void start() override {
        x_is_started = true;
        wake();
    }
    void stop() override {
        x_is_started = false;
        x_runtime.loop.cancel(std::exchange(x_timer, runtime::TimerId::none));
        for (const auto& [id, partition] : x_partitions) {
            partition->stop();
        }
        if (x_context) {
            x_context->writers.stop();
        }
    }

    void doubt(const replica::Partition& partition) const override {
        if (const auto found = x_partitions.find(partition.id()); found != x_partitions.end()) {
            found->second->doubt();
        }
    }
    Status may_remove() const override {
        return x_context && !x_heads.topics().empty() ? x_context->writers.may_remove() : Status();
    }

    std::vector<PartitionReport> partitions() const override {
        std::vector<PartitionReport> reports;
        for (const auto& [id, tiered] : x_partitions) {
            if (const replica::Partition* partition = x_services->replicas.find(id)) {
                reports.push_back(tiered->report(*partition));
            }
        }
        return reports;
    }
    std::map<std::string, Counters> counters() const override {
        std::map<std::string, Counters> copies;
        for (const auto& [topic, counted] : x_counters) {
            copies.emplace(topic, *counted);
        }
        return copies;
    }
    std::optional<TierPoint> point_of(const replica::Partition& partition) const override {
        const auto found = x_partitions.find(partition.id());
        return found == x_partitions.end() ? std::nullopt : found->second->point();
    }
    std::uint64_t cached_bytes() const override { return x_context ? x_context->cache.bytes() : 0; }
    std::optional<BucketReport> bucket_report() const override {
        return x_health ? std::optional(x_health->report(partitions())) : std::nullopt;
    }

 private:
    struct UploadedEnd {
        std::int32_t leader_epoch = -1;
        std::optional<std::int64_t> offset = std::nullopt;
    };

    void wake() {
        const api::Features& features = x_services->features;
        if (!x_context && !features.has(kafka::Feature::tier) &&
            !features.is_being_lowered(kafka::Feature::tier)) {
            return;
        }
        x_heads.attach();
        if (x_is_started && x_timer == runtime::TimerId::none) {
            tick();
        }
    }

    // Such a replica has all that its last leader could upload, so a failover waits for no store.
    bool was_in_sync(const replica::Partition& partition) const {
        const replica::Leadership& now = partition.leadership();
        const auto* before =
            x_services->metadata.partition(partition.id().topic, partition.id().partition.value());
        return partition.has_fresh_watermark() &&
               (now.isr.size() > 1 ||
                (before != nullptr && before->leader_epoch + 1 == now.leader_epoch &&
                 std::ranges::count(before->isr, now.leader) > 0));
    }

    // A broker without a bucket can still read the head.
    bool awaits_settings(const replica::Partition& partition) {
        auto& [epoch, end] = x_uploaded_ends[partition.id()];
        if (std::exchange(epoch, partition.leadership().leader_epoch) !=
            partition.leadership().leader_epoch) {
            end.reset();
            x_reads.start(x_heads.read({partition.id(), *partition.log().topic_id()}),
                          [this, id = partition.id(),
                           asked = epoch](const Result<std::optional<bucket::Head>>& head) {
                              x_uploaded_ends[id] =
                                  head ? UploadedEnd{asked,
                                                     head->value_or(bucket::Head()).figures.end}
                                       : UploadedEnd();
                          });
        }
        if (!end) {
            return true;
        }
        if (*end <= partition.log().log_end_offset()) {
            x_uploaded_ends.erase(partition.id());
            return false;
        }
        log_limited(LogLevel::error, "tier", x_runtime.loop.now(),
                    "{} is not served: it has later records in a bucket, and this broker has none; "
                    "set remote.log.storage.system.enable and millrace.bucket.url",
                    partition.id().to_string());
        return true;
    }

    // Clients wait for a new leader, so the next tick comes early, but only once.
    bool awaits_bucket(const replica::Partition& partition) {
        const auto id = partition.log().topic_id();
        if (!id || !x_heads.topics().contains(*id) ||
            partition.log().config().mirror != log::MirrorRole::none ||
            (!partition.was_held_for_bucket() && was_in_sync(partition))) {
            return false;
        }
        if (!x_context) {
            return awaits_settings(partition);
        }
        const auto known = x_partitions.find(partition.id());
        const bool waits = known == x_partitions.end() || known->second->awaits_bucket(partition);
        if (waits && x_is_started && !partition.was_held_for_bucket() &&
            !std::exchange(x_is_hurried, true)) {
            x_runtime.loop.cancel(x_timer);
            x_timer = x_runtime.loop.run_after(1ms, [this] { tick(); });
        }
        return waits;
    }

    void tick() {
        x_is_hurried = false;
        const Duration interval = x_services->config.values().tier.task_interval;
        // A tick looks at every replica, and a new follower waits for the next one.
        const Duration for_replicas = kTickPausePerReplica * x_services->replicas.size();
        const Duration longest = std::clamp(for_replicas, kTickEveryUsual, kTickEveryMax);
        x_timer = x_runtime.loop.run_after(std::clamp(interval, kTickEveryMin, longest),
                                           [this] { tick(); });
        if (x_context) {
            review_partitions();
            x_context->writers.tick(!x_heads.topics().empty() ||
                                    (x_context->may_tier() && !x_partitions.empty()));
        }
        if (x_health) {
            x_health->tick();
        }
        for (const replica::Partition* held : x_services->replicas.all()) {
            (void)held->awaits_bucket();  // so the wait ends, or is reported, without a request too
        }
        x_controller->tick();
    }

    bool needs_tier(const log::PartitionLog& log) const {
        const auto id = log.topic_id();
        return id &&
               (log::is_marked_as_tiered(log) || x_heads.topics().contains(*id) ||
                (log.config().is_tiered() && !kafka::is_internal_topic(log.partition().topic)));
    }

    void review_partitions() {
        std::erase_if(x_partitions, [this](const auto& entry) {
            const replica::Partition* held = x_services->replicas.find(entry.first);
            const bool stays = held != nullptr && needs_tier(held->log()) &&
                               held->log().topic_id() == entry.second->key().topic_id;
            if (!stays) {
                entry.second->stop();
            }
            return !stays;
        });
        std::erase_if(x_counters, [](const auto& entry) { return entry.second.use_count() == 1; });
        for (replica::Partition* held : x_services->replicas.all()) {
            if (!needs_tier(held->log())) {
                continue;
            }
            std::shared_ptr<TieredPartition>& tiered = x_partitions[held->id()];
            if (tiered == nullptr) {
                std::shared_ptr<Counters>& counters = x_counters[held->id().topic];
                counters = counters ? counters : std::make_shared<Counters>();
                tiered = std::make_shared<TieredPartition>(
                    *x_context, x_reads, PartitionKey{held->id(), *held->log().topic_id()},
                    counters);
            }
            held->log().set_remote(tiered);
            tiered->tick();
        }
    }

    void report(kafka::Dependents& out) const {
        x_controller->report(out);
        if (x_context && x_context->writers.may_have_marks()) {
            out.leftovers.add(
                fmt::format("broker {} still has marks in the bucket", x_services->broker_id));
        }
        for (const replica::Partition* held : x_services->replicas.all()) {
            if (log::is_marked_as_tiered(held->log()) &&
                (x_context || held->log().has_remote_part())) {
                out.leftovers.add(fmt::format("broker {} does not have all records of {} yet",
                                              x_services->broker_id, held->id().to_string()));
            }
        }
    }

    runtime::Runtime x_runtime;
    std::unique_ptr<object_store::Store> x_unconnected_store;
    api::Services* x_services = nullptr;
    HeadStore x_heads;
    std::unique_ptr<TierContext> x_context;  // null without a bucket
    std::optional<BucketHealth> x_health;
    std::optional<ControllerDuties> x_controller;
    std::map<std::string, std::shared_ptr<Counters>> x_counters;
    std::map<kafka::TopicPartition, std::shared_ptr<TieredPartition>> x_partitions;
    std::map<kafka::TopicPartition, UploadedEnd> x_uploaded_ends;  // only without a bucket
    jobs::Jobs x_reads;
    bool x_is_started = false;
    bool x_is_hurried = false;
    runtime::TimerId x_timer = runtime::TimerId::none;
};

}  // namespace

std::optional<std::string> setting_of(const Config& config, std::string_view name) {
    const auto found = config.values().find(name);
    const bool is_given = found != config.values().end() && !found->second.text.empty();
    return is_given ? std::optional(found->second.text) : std::nullopt;
}

Result<std::unique_ptr<TierService>> TierService::make(runtime::Runtime runtime,
                                                       const server::Znodes& znodes,
                                                       const Config& config) {
    if (!config.boolean("remote.log.storage.system.enable")) {
        return std::make_unique<BrokerTier>(runtime, znodes, nullptr);
    }
    const auto setting = std::bind_front(setting_of, std::cref(config));
    return std::make_unique<BrokerTier>(runtime, znodes,
                                        TRY(object_store::open_store(runtime, setting)));
}

}  // namespace millrace::broker::tier
