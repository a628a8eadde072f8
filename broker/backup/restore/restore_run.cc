#include "broker/backup/restore/restore_run.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/backup/format/image_reader.h"
#include "broker/backup/restore/restore_orders.h"
#include "broker/metadata/history.h"
#include "broker/metadata/topic_writes.h"
#include "broker/metadata/zk_paths.h"
#include "broker/settings/topic_values.h"
#include "lib/base/limited_log.h"
#include "lib/kafka/backup_terms.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::backup {
namespace {

constexpr Duration kRestoreRetry = 1s;
constexpr Duration kFloorWait = 100ms;
constexpr std::size_t kTopicsWrittenAtOnce = 32;
constexpr std::size_t kPartitionsReadAtOnce = 8;
constexpr std::size_t kFaultsShown = 3;

bool is_tiered_here(const api::Services& services, const archive::Topic& topic) {
    controller::ConfigMap own;
    for (const kafka::CutSetting& setting : topic.settings) {
        own.emplace(as_text(setting.name), as_text(setting.value));
    }
    return !kafka::is_internal_topic(topic.name) &&
           settings::with_own(services.config.values().topics,
                              settings::read_stored_topic_values(own).readable)
               .log.is_tiered();
}

}  // namespace

RestoreRun::RestoreRun(ControlContext& context, archive::Backup backup, kafka::RestoreOrder order)
    : x_context(context), x_backup(std::move(backup)), x_order(std::move(order)) {
    x_job.start(run(), [](const Status& /*always_ok*/) {});
}

void RestoreRun::describe(kafka::DescribeBackupResponse::Restore& out) const {
    out.problem = x_problem;
    out.done_bytes = x_progress->done_bytes;
    out.total_bytes = x_progress->total_bytes;
    const Instant now = x_context.broker.loop().now();
    if (out.done_bytes > 0 && (!x_first_progress || x_first_progress->second > out.done_bytes)) {
        x_first_progress = {now, out.done_bytes};
    } else if (x_first_progress && out.done_bytes > x_first_progress->second) {
        out.time_left_ms = static_cast<std::int64_t>(
            static_cast<double>(to_millis(now - x_first_progress->first)) *
            static_cast<double>(out.total_bytes - out.done_bytes) /
            static_cast<double>(out.done_bytes - x_first_progress->second));
    }
}

// A topic that belongs to somebody else ends the restore. Time or an administrator mends all else.
Job<> RestoreRun::run() {
    while (is_running(x_order)) {
        Status status = co_await step();
        if (!status && status.error().code == Errc::already_exists) {
            status = co_await give_up(status.error().message);
        }
        x_problem = status ? "" : status.error().message;
        if (!status) {
            log_limited(LogLevel::warning, "backup", x_context.broker.loop().now(),
                        "restore {} waits: {}", x_order.id, x_problem);
            CO_TRY(co_await jobs::after(x_context.broker.loop(), kRestoreRetry));
        }
    }
    co_return {};
}

Job<> RestoreRun::step() {
    if (state_of(x_order) == RestoreState::checking) {
        co_return co_await check();
    }
    CO_TRY(co_await load());
    if (state_of(x_order) == RestoreState::copying) {
        co_return co_await copy();
    }
    co_return co_await open();
}

Job<> RestoreRun::update(std::function<void(kafka::RestoreOrder&)> edit) {
    kafka::RestoreOrder next = x_order;
    edit(next);
    CO_TRY(co_await x_context.watch.change_order(
        x_context.znodes, next.id, [&](kafka::RestoreOrder& stored) { stored = next; }));
    if (next.state != x_order.state) {
        x_context.services.events.emit(restore_event(next));
        *x_progress = {};
        x_first_progress.reset();
    }
    x_order = std::move(next);
    co_return {};
}

Job<> RestoreRun::give_up(std::string why) {
    CO_TRY(co_await x_backup.unpin(pin_of(x_order, x_context.services.cluster_id, false)));
    co_return co_await update([&](kafka::RestoreOrder& order) {
        order.state = name_of(RestoreState::failed);
        order.problem = why;
    });
}

bool RestoreRun::adopts(const archive::Topic& topic) const {
    return x_order.adopts_tiered && is_tiered_here(x_context.services, topic);
}

Job<> RestoreRun::check() {
    archive::CutCheck checks(x_backup,
                             x_order.is_quick ? archive::Depth::sizes : archive::Depth::pieces,
                             x_order.source_topic_id, x_progress);
    checks.set_adoption([this](const archive::Topic& topic) { return adopts(topic); });
    archive::Findings findings = CO_TRY(co_await checks.check(cut_of(x_order)));
    if (findings.count == 0) {
        const std::string shortage = CO_TRY(co_await find_shortage());
        if (!shortage.empty()) {
            co_return co_await give_up(shortage);
        }
        co_return co_await update(
            [](auto& order) { order.state = name_of(RestoreState::copying); });
    }
    const std::string advice = CO_TRY(co_await checks.advice());
    findings.faults.resize(std::min(findings.faults.size(), kFaultsShown));
    co_return co_await give_up(fmt::format("{} has {}, and nothing was changed: {}. {}",
                                           cut_of(x_order).describe(),
                                           archive::counted(findings.count, "damaged object"),
                                           fmt::join(findings.faults, "; "), advice));
}

// Tiered topics and unknown disks count as fitting. The copies pause when room runs out.
Job<std::string> RestoreRun::find_shortage() {
    CO_TRY(co_await load());
    TieredBytes tiered;
    if (!x_order.adopts_tiered) {
        tiered = CO_TRY(co_await place_all_tiered());
    }
    std::map<std::int32_t, std::uint64_t> needs;
    auto source = x_topics.begin();
    for (const controller::TopicPlan& plan : plans()) {
        const auto& [id, topic] = *source++;
        if (topic->name == kafka::kTransactionTopic || is_tiered_here(x_context.services, *topic)) {
            continue;
        }
        for (const auto& [index, partition] : plan.record.partitions) {
            const archive::Image& image = *topic->partitions.begin()[index];
            for (const std::int32_t broker : partition.replicas) {
                needs[broker] +=
                    archive::piece_bytes(image, image.start_offset) + tiered[{id, index}];
            }
        }
    }
    for (const auto& [broker, bytes] : needs) {
        const auto room = co_await x_context.room_of(broker);
        if (room && std::cmp_greater(bytes, *room)) {
            co_return fmt::format(
                "the restore needs {} bytes of disk space on broker {}, which has room for {}, and nothing was changed; free some space or enlarge the volume",
                bytes, broker, *room);
        }
    }
    co_return std::string();
}

Job<> RestoreRun::load() {
    if (x_cut) {
        co_return {};
    }
    archive::Cut cut = CO_TRY(co_await x_backup.load(cut_of(x_order)));
    const auto purged = CO_TRY(co_await x_backup.list_purged());
    x_purged_count =
        std::erase_if(cut.topics, [&](const auto& topic) { return purged.contains(topic.first); });
    x_topics = topics_to_restore(x_order, cut);
    if (is_whole(x_order)) {
        x_nodes = CO_TRY(co_await open_metadata(x_context.broker, x_backup, cut.metadata()));
    } else if (x_topics.empty()) {
        co_return fail(Errc::already_exists, "the topic has been purged");
    }
    x_cut = std::move(cut);
    co_return {};
}

// The floor counts for new topics too, since clients may know the epochs of later ones. Raising it
// deposes this controller.
Job<> RestoreRun::raise_numbers() {
    const std::string block(controller::paths::kProducerIdBlock);
    CO_TRY(co_await x_context.znodes.change(block, [&](const Znodes::Node& node) {
        const std::int64_t first = x_order.first_producer_id;
        const controller::ProducerIdBlock used{x_context.services.broker_id,
                                               first - controller::kProducerIdBlockSize, first - 1};
        return controller::first_free_producer_id(data_of(node)).value_or(0) >= first
                   ? std::vector<zk::MultiOp>()
                   : server::put(block, node, encode(used));
    }));
    for (bool has_asked = false;; has_asked = true) {
        const Znodes::Node node =
            CO_TRY(co_await x_context.znodes.get(std::string(controller::paths::kHistory)));
        const auto history = controller::decode_history(data_of(node));
        if (history && history->floors.leader_epoch >= x_order.epoch_floor) {
            co_return {};
        }
        if (!has_asked) {
            x_context.broker.hooks.raise_epochs_above(x_order.epoch_floor);
        }
        CO_TRY(co_await jobs::after(x_context.broker.loop(), kFloorWait));
    }
}

Job<> RestoreRun::prepare_cluster() {
    CO_TRY(co_await change_settings(
        x_context.znodes, std::string(controller::paths::kAllBrokersEntity),
        [](controller::ConfigMap& config) { config[std::string(kRetentionHold)] = "true"; }));
    CO_TRY(co_await raise_numbers());
    for (const auto& [name, level] : x_cut->header.levels) {
        const auto feature = kafka::feature_named(name);
        if (feature && (feature != kafka::Feature::tier || x_order.adopts_tiered)) {
            CO_TRY(co_await x_context.broker.raise_level(*feature, level));
        }
    }
    co_return co_await import_metadata(x_context.znodes, x_nodes);
}

// The manifest must be there before the partition has a leader.
Job<> RestoreRun::place_tiered(archive::PartitionId id, const archive::Topic& topic,
                               TieredBytes& bytes) {
    const archive::Image& image = *topic.partitions.begin()[id.index];
    const auto part = CO_TRY(co_await archive::TieredPart::read(x_backup, id, image.tier));
    const auto manifest = adopts(topic) ? part.adopt(image, x_order.epoch_floor) : std::nullopt;
    for (const bucket::RemoteSegment& segment :
         part.segments(manifest ? manifest->current.end() : image.start_offset,
                       std::min(image.tier.end_offset, image.end_offset))) {
        bytes[id] += segment.bytes;
    }
    if (!manifest || x_order.has_topics) {
        co_return {};
    }
    for (const bucket::Origin& origin : manifest->origins) {
        if (std::ranges::count(x_order.origins, origin.cluster_id) == 0) {
            x_order.origins.push_back(origin.cluster_id);
        }
    }
    co_return co_await x_backup.store().put(
        archive::manifest_key(x_context.services.cluster_id, id, manifest->stamp),
        SharedBytes(bucket::encode_manifest(*manifest)));
}

// The pins that the source has in its own origins go when it does, so this cluster takes the same.
Job<> RestoreRun::pin_origins() {
    const archive::Pin own = pin_of(x_order, x_context.services.cluster_id, true);
    for (const std::string& id : x_order.origins) {
        const archive::Backup origin(x_backup.store(), id);
        auto pins = CO_TRY(co_await origin.list_pins());
        std::erase_if(pins, [this](const archive::Pin& pin) {
            return !pin.is_for_tiered || pin.owner != bucket::cluster_directory(x_order.source);
        });
        if (id == x_order.source) {
            pins = {own};
        }
        for (const archive::Pin& pin : pins) {
            CO_TRY(co_await origin.write_pin({pin.cut, true, own.owner}));
        }
    }
    co_return {};
}

Job<TieredBytes> RestoreRun::place_all_tiered() {
    std::vector<archive::PartitionId> tiered;
    for (const auto& [id, topic] : x_topics) {
        for (std::int32_t index = 0; index < std::ssize(topic->partitions); ++index) {
            if (topic->partitions.begin()[index]->tier.end_offset > 0) {
                tiered.push_back({id, index});
            }
        }
    }
    TieredBytes bytes;
    CO_TRY(co_await jobs::in_parallel(tiered.size(), kPartitionsReadAtOnce, [&](std::size_t i) {
        return place_tiered(tiered[i], *x_topics.at(tiered[i].topic_id), bytes);
    }));
    co_return bytes;
}

Job<> RestoreRun::create_topic(const controller::TopicPlan& plan) {
    Znodes& znodes = x_context.znodes;
    if (CO_TRY(co_await znodes.get(controller::paths::delete_topic(plan.name)))) {
        co_return fail(Errc::busy,
                       fmt::format("a topic named {} is still being deleted", plan.name));
    }
    if (const Znodes::Node node =
            CO_TRY(co_await znodes.get(controller::paths::topic(plan.name)))) {
        const auto record = controller::decode_topic(node->data);
        co_return record && record->id == plan.record.id
            ? Status()
            : fail(Errc::already_exists,
                   fmt::format("somebody has created the topic {}", plan.name));
    }
    const bool has_config = CO_TRY(co_await znodes.get(controller::paths::config(
                                       controller::paths::topic_entity(plan.name))))
                                .has_value();
    co_return co_await znodes.write(controller::creation_ops(
        plan, has_config ? controller::ConfigNode::present : controller::ConfigNode::absent));
}

std::vector<controller::TopicPlan> RestoreRun::plans() const {
    const auto& live = x_context.services.metadata.all_brokers();
    kafka::BrokerRacks brokers;
    for (const std::int32_t id : x_order.brokers) {
        brokers[id] = live.contains(id) ? live.at(id).rack.value_or("") : "";
    }
    return plan_topics(x_order, x_topics, brokers);
}

Job<> RestoreRun::create_topics() {
    const auto plans = this->plans();
    CO_TRY(co_await jobs::in_parallel(plans.size(), kTopicsWrittenAtOnce,
                                      [&](std::size_t i) { return create_topic(plans[i]); }));
    co_return co_await update([](kafka::RestoreOrder& order) { order.has_topics = true; });
}

// Deleting the new topic is the way to cancel the restore of one topic.
Job<> RestoreRun::check_topic_exists() {
    if (is_whole(x_order) ||
        x_context.services.metadata.topic_name(x_order.new_topic_id) != nullptr) {
        co_return {};
    }
    const Znodes::Node node =
        CO_TRY(co_await x_context.znodes.get(controller::paths::topic(x_order.new_name)));
    const auto record = controller::decode_topic(data_of(node));
    co_return record && record->id == x_order.new_topic_id
        ? Status()
        : fail(Errc::already_exists,
               fmt::format("the topic {} has been deleted", x_order.new_name));
}

// Each transactional id has all its records in one partition.
Job<> RestoreRun::replay_transactions(archive::PartitionId id, OpenTransactions& into) {
    const Shared<archive::Image>& image =
        x_cut->topics.at(id.topic_id)->partitions.begin()[id.index];
    archive::ImageReader reader(x_backup, id, image, image->start_offset);
    const auto own = std::make_shared<OpenTransactions>();
    for (;;) {
        const SharedBytes batches = CO_TRY(co_await reader.next());
        if (batches.empty()) {
            into.add(*own);
            co_return {};
        }
        auto replayed =
            x_backup.store().compute<void>([own, batches] { return own->replay(batches.view()); });
        CO_TRY(with_context(kafka::kTransactionTopic, co_await replayed));
    }
}

Job<OpenTransactions> RestoreRun::read_transactions() {
    OpenTransactions all;
    for (const auto& topic : x_cut->topics) {
        if (topic.second->name == kafka::kTransactionTopic) {
            CO_TRY(co_await jobs::in_parallel(
                topic.second->partitions.size(), kPartitionsReadAtOnce, [&](std::size_t i) {
                    return replay_transactions({topic.first, static_cast<std::int32_t>(i)}, all);
                }));
        }
    }
    co_return all;
}

Job<> RestoreRun::copy() {
    if (!x_order.has_topics && is_whole(x_order)) {
        CO_TRY(co_await prepare_cluster());
    }
    const OpenTransactions transactions = CO_TRY(co_await read_transactions());
    const TieredBytes tiered = CO_TRY(co_await place_all_tiered());
    if (!x_order.has_topics) {
        CO_TRY(co_await pin_origins());
        CO_TRY(co_await create_topics());
    }
    CopyWatch copies(x_context, x_topics, tiered, copy_orders(x_order, x_topics, transactions),
                     *x_progress, x_problem);
    CO_TRY(co_await copies.run([this] { return check_topic_exists(); }));
    const RestoreFacts facts{running_links(x_nodes), x_purged_count,
                             has_acls(x_nodes) && x_context.services.authorization == nullptr};
    co_return co_await update([&](kafka::RestoreOrder& order) {
        order.state = name_of(RestoreState::opening);
        order.paused_links = facts.paused_links;
        order.report = restore_report(order, x_cut->name, x_topics, transactions, facts);
    });
}

Job<> RestoreRun::open() {
    CO_TRY(co_await check_topic_exists());
    auto next = x_topics.begin();
    CO_TRY(co_await jobs::in_parallel(
        x_topics.size(), kTopicsWrittenAtOnce, [&](std::size_t /*number*/) {
            const archive::Topic& topic = *(next++)->second;
            const auto mirror =
                is_whole(x_order) ? topic.setting(settings::kMirrorSetting) : std::nullopt;
            return change_settings(
                x_context.znodes,
                controller::paths::topic_entity(is_whole(x_order) ? topic.name : x_order.new_name),
                [mirror](controller::ConfigMap& config) {
                    if (config.erase(std::string(settings::kRestoreSetting)) > 0 && mirror) {
                        config.emplace(settings::kMirrorSetting, *mirror);
                    }
                });
        }));
    CO_TRY(co_await import_links(x_context.znodes, x_nodes));
    CO_TRY(co_await update([this](kafka::RestoreOrder& order) {
        order.state = name_of(is_whole(order) ? RestoreState::unconfirmed : RestoreState::done);
        order.opened_ms = x_context.broker.now_ms();
    }));
    // If this fails, the confirmation or the collector removes the pin.
    co_return co_await x_backup.unpin(pin_of(x_order, x_context.services.cluster_id, false));
}

}  // namespace millrace::broker::backup
