#include "broker/tier/service/tier_service.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/log/partition/local_part.h"
#include "broker/tier/service/controller_duties.h"
#include "broker/tier/service/tiered_partition.h"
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
        if (x_context) {
            x_services->replicas.set_bucket_gate(nullptr);
        }
    }
    BrokerTier(const BrokerTier&) = delete;
    BrokerTier& operator=(const BrokerTier&) = delete;

    void connect(api::Services& services) override {
        x_services = &services;
        if (x_unconnected_store != nullptr) {
            x_context = std::make_unique<TierContext>(
                x_runtime, services, x_heads,
                StoreAccess(x_runtime.disk, std::move(x_unconnected_store)));
        }
        if (x_context) {
            services.replicas.set_bucket_gate(
                [this](const replica::Partition& partition) { return awaits_bucket(partition); });
        }
        x_controller.emplace(services, x_heads, x_context ? &x_context->store : nullptr);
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

 private:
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

    // A client waits for the answer, so the next tick comes early.
    bool awaits_bucket(const replica::Partition& partition) {
        const auto id = partition.log().topic_id();
        if (!id || !x_heads.topics().contains(*id)) {
            return false;
        }
        const auto known = x_partitions.find(partition.id());
        const bool waits = known == x_partitions.end() || known->second->awaits_bucket(partition);
        if (waits && x_is_started && !std::exchange(x_is_hurried, true)) {
            x_runtime.loop.cancel(x_timer);
            x_timer = x_runtime.loop.run_after(kTickEveryMin, [this] { tick(); });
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
    std::optional<ControllerDuties> x_controller;
    std::map<std::string, std::shared_ptr<Counters>> x_counters;
    std::map<kafka::TopicPartition, std::shared_ptr<TieredPartition>> x_partitions;
    jobs::Jobs x_reads;
    bool x_is_started = false;
    bool x_is_hurried = false;
    runtime::TimerId x_timer = runtime::TimerId::none;
};

}  // namespace

Result<std::unique_ptr<TierService>> TierService::make(runtime::Runtime runtime,
                                                       const server::Znodes& znodes,
                                                       const Config& config) {
    if (!config.boolean("remote.log.storage.system.enable")) {
        return std::make_unique<BrokerTier>(runtime, znodes, nullptr);
    }
    const auto setting = [&config](std::string_view name) -> std::optional<std::string> {
        const auto found = config.values().find(name);
        const bool is_given = found != config.values().end() && !found->second.text.empty();
        return is_given ? std::optional(found->second.text) : std::nullopt;
    };
    return std::make_unique<BrokerTier>(runtime, znodes,
                                        TRY(object_store::open_store(runtime, setting)));
}

}  // namespace millrace::broker::tier
