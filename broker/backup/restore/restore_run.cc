#include "broker/backup/restore/restore_run.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/backup/restore/offset_import.h"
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
constexpr Duration kStallCheckEvery = 3s;

// For reads of the backup, where no retry mends damage. The code already_exists ends a restore.
template <class T>
Result<T> ending_on_damage(Result<T> result) {
    if (!result && archive::is_damage(result.error())) {
        return fail(
            Errc::already_exists,
            fmt::format(
                "the backup is damaged, or the cut has expired: {}. --skip-damaged restores all but the lost offsets",
                result.error().message));
    }
    return result;
}

}  // namespace

RestoreRun::RestoreRun(ControlContext& context, archive::Backup backup, kafka::RestoreOrder order)
    : x_context(context), x_backup(std::move(backup)), x_order(std::move(order)) {
    x_job.start(run(), [](const Status& /*always_ok*/) {});
}

bool RestoreRun::has_ended() const {
    const kafka::RestoreOrder* stored = x_context.watch.find(x_order.id);
    return x_job.size() == 0 ||
           (stored != nullptr && state_of(*stored) == RestoreState::cancelling &&
            stored->state != x_order.state);
}

void RestoreRun::describe(kafka::DescribeBackupResponse::Restore& out) const {
    out.problem = x_problem.empty() ? x_order.problem : x_problem;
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

// Damage, or a topic of somebody else, ends the restore. Time or an administrator mends all else.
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
    if (state_of(x_order) == RestoreState::cancelling) {
        co_return co_await undo();
    }
    if (state_of(x_order) == RestoreState::copying) {
        co_return co_await copy();
    }
    co_return co_await open();
}

Job<> RestoreRun::update(std::function<void(kafka::RestoreOrder&)> edit) {
    kafka::RestoreOrder next = x_order;
    edit(next);
    if (state_of(next) == RestoreState::done || state_of(next) == RestoreState::failed) {
        next.terms = {};
    }
    bool is_cancelled = false;
    CO_TRY(co_await x_context.watch.change_order(
        x_context.znodes, next.id, [&](kafka::RestoreOrder& stored) {
            is_cancelled =
                state_of(stored) == RestoreState::cancelling && stored.state != x_order.state;
            if (!is_cancelled) {
                stored = next;
            }
        }));
    if (is_cancelled) {
        co_return fail(Errc::conflict, "it is being cancelled");
    }
    if (next.state != x_order.state) {
        x_context.services.events.emit(restore_event(next));
        *x_progress = {};
        x_first_progress.reset();
    }
    x_order = std::move(next);
    co_return {};
}

Job<> RestoreRun::release_pin() {
    if (x_order.terms.is_read_only) {
        co_return {};
    }
    // A pin that these credentials may not remove must not keep the restore running.
    const Status released =
        co_await x_backup.unpin(pin_of(x_order, x_context.services.cluster_id, false));
    co_return !released && released.error().is_denied ? Status() : released;
}

Job<> RestoreRun::give_up(std::string why) {
    if (state_of(x_order) == RestoreState::copying) {
        co_return co_await update([&](kafka::RestoreOrder& order) { abandon(order, why); });
    }
    CO_TRY(co_await release_pin());
    co_return co_await update([&](kafka::RestoreOrder& order) {
        order.state = name_of(RestoreState::failed);
        order.problem = why;
    });
}

Job<> RestoreRun::check() {
    const RestorePlan plan = CO_TRY(co_await x_survey.plan(x_progress));
    if (!plan.obstacles.empty()) {
        CO_TRY(co_await release_pin());
    }
    CO_TRY(co_await update([&](kafka::RestoreOrder& order) {
        order.state =
            name_of(plan.obstacles.empty() ? RestoreState::copying : RestoreState::failed);
        order.problem = fmt::format("{}", fmt::join(plan.obstacles, ". Besides, "));
        order.report = plan.sentences;
        order.terms.lost = plan.lost;
    }));
    for (const kafka::LostRange& range : x_order.terms.lost) {
        log_warning("backup", "restore {} skips {}, which are damaged in the backup", x_order.id,
                    lost_text(x_survey.cut(), range));
    }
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
    for (const auto& [name, level] : x_survey.cut().header.levels) {
        const auto feature = kafka::feature_named(name);
        if (feature && (feature != kafka::Feature::tier ||
                        x_context.services.config.values().topics.log.has_bucket)) {
            CO_TRY(co_await x_context.broker.raise_level(*feature, level));
        }
    }
    co_return co_await import_metadata(x_context.znodes, x_survey.nodes());
}

// The manifest must be there before the partition has a leader.
Job<> RestoreRun::adopt(archive::PartitionId id, const bucket::Manifest& manifest) {
    if (x_order.has_topics) {
        co_return {};
    }
    for (const bucket::Origin& origin : manifest.origins) {
        if (std::ranges::count(x_order.origins, origin.cluster_id) == 0) {
            x_order.origins.push_back(origin.cluster_id);
        }
    }
    co_return co_await x_backup.store().put(
        archive::manifest_key(x_context.services.cluster_id, id, manifest.stamp),
        SharedBytes(bucket::encode_manifest(manifest)));
}

// The pins that the source has in its own origins go when it does, so this cluster takes the same.
Job<> pin_origin(archive::Backup origin, kafka::RestoreOrder order, std::string own_id) {
    archive::Pin own = pin_of(order, own_id, true);
    if (origin.cluster_id() != order.source) {
        own.cut = CO_TRY(co_await origin.tiered_pin_of(order.source)).value_or(archive::CutName());
    }
    const auto cuts = CO_TRY(co_await origin.list_cuts(origin.keys().cuts_near(own.cut.number)));
    if (!std::ranges::binary_search(cuts, own.cut)) {
        co_return fail(Errc::already_exists,
                       "the cut to pin is gone or unknown. Do not start or retire " +
                           origin.cluster_id() + " while topics here are tiered");
    }
    co_return co_await origin.write_pin(own);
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

Job<> RestoreRun::create_topics() {
    const auto plans = x_survey.placements();
    CO_TRY(co_await jobs::in_parallel(plans.size(), kTopicsWrittenAtOnce,
                                      [&](std::size_t i) { return create_topic(plans[i]); }));
    co_return co_await update([](kafka::RestoreOrder& order) { order.has_topics = true; });
}

// Deleting the new topic also cancels the restore of one topic.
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
        x_survey.cut().topics.at(id.topic_id)->partitions.begin()[id.index];
    IntactReader reader(x_backup, id, image, x_order.terms.lost, 0);
    const auto own = std::make_shared<OpenTransactions>();
    const Status replayed = co_await reader.replay(std::bind_front(&OpenTransactions::replay, own));
    CO_TRY(with_context(kafka::kTransactionTopic, replayed));
    into.add(*own);
    co_return {};
}

Job<OpenTransactions> RestoreRun::read_transactions() {
    OpenTransactions all;
    for (const auto& topic : x_survey.cut().topics) {
        if (topic.second->name == kafka::kTransactionTopic) {
            CO_TRY(co_await jobs::in_parallel(
                topic.second->partitions.size(), kPartitionsReadAtOnce, [&](std::size_t i) {
                    return replay_transactions({topic.first, static_cast<std::int32_t>(i)}, all);
                }));
        }
    }
    co_return all;
}

// The controller reads what a broker is stuck at, since that one may only have a wrong bucket.
Job<> RestoreRun::check_stall(CopyWatch& copies) {
    CO_TRY(co_await check_topic_exists());
    const auto stall = copies.take_stall();
    if (!stall || x_context.broker.loop().now() - x_stall_checked_at < kStallCheckEvery) {
        co_return {};
    }
    Status read;
    if (const auto* topic = find_value(x_survey.topics(), stall->id.topic_id)) {
        IntactReader reader(x_backup, stall->id, (*topic)->partitions.begin()[stall->id.index],
                            x_order.terms.lost, stall->offset);
        const auto batches = co_await reader.next();
        read = batches ? Status() : fail(batches.error());
    } else {
        const auto cut = co_await x_backup.load(cut_of(x_order), archive::no_topic);
        read = cut ? Status() : fail(cut.error());
    }
    x_stall_checked_at = x_context.broker.loop().now();
    co_return read || !archive::is_damage(read.error()) ? Status() : ending_on_damage(read);
}

// The offsets come before the topic opens, so that no consumer begins without them.
Job<std::size_t> RestoreRun::bring_offsets(const OpenTransactions& transactions) {
    OffsetImport offsets(x_context);
    const std::size_t count = CO_TRY(
        ending_on_damage(co_await offsets.read(x_backup, x_order, x_survey.cut(), transactions)));
    for (Status status = co_await offsets.commit(); !status; status = co_await offsets.commit()) {
        x_problem = status.error().message;
        CO_TRY(co_await check_topic_exists());
        CO_TRY(co_await jobs::after(x_context.broker.loop(), kRestoreRetry));
    }
    co_return count;
}

Job<> RestoreRun::copy() {
    CO_TRY(ending_on_damage(co_await x_survey.load()));
    if (!x_order.has_topics && is_whole(x_order)) {
        CO_TRY(co_await prepare_cluster());
    }
    const OpenTransactions transactions = CO_TRY(ending_on_damage(co_await read_transactions()));
    const TieredBytes tiered = CO_TRY(ending_on_damage(co_await x_survey.read_tiered(
        x_order.terms.lost, std::bind_front(&RestoreRun::adopt, this))));
    if (!x_order.has_topics) {
        for (const std::string& id : x_order.origins) {
            CO_TRY(co_await pin_origin({x_backup.store(), id}, x_order,
                                       x_context.services.cluster_id));
        }
        CO_TRY(co_await create_topics());
    }
    CopyWatch copies(x_context, x_survey.topics(), tiered,
                     copy_orders(x_order, x_survey.topics(), transactions), *x_progress, x_problem);
    CO_TRY(co_await copies.run([&] { return check_stall(copies); }));
    RestoreFacts facts = x_survey.facts();
    if (x_order.terms.brings_offsets) {
        facts.group_count = CO_TRY(co_await bring_offsets(transactions));
    }
    co_return co_await update([&](kafka::RestoreOrder& order) {
        order.state = name_of(RestoreState::opening);
        order.paused_links = facts.paused_links;
        order.report =
            restore_report(order, x_survey.cut().name, x_survey.topics(), transactions, facts);
    });
}

// All records are copied, so a cut that is lost by now must not keep the topics closed.
Job<> RestoreRun::open() {
    const Status loaded = co_await x_survey.load();
    if (!loaded && !archive::is_damage(loaded.error())) {
        co_return loaded;
    }
    CO_TRY(co_await check_topic_exists());
    const auto names = CO_TRY(co_await find_created_topics());
    CO_TRY(co_await jobs::in_parallel(names.size(), kTopicsWrittenAtOnce, [&](std::size_t i) {
        const archive::Topic* topic =
            loaded && is_whole(x_order) ? x_survey.cut().find(names[i]) : nullptr;
        const auto mirror = topic ? topic->setting(settings::kMirrorSetting) : std::nullopt;
        return change_settings(
            x_context.znodes, controller::paths::topic_entity(names[i]),
            [mirror](controller::ConfigMap& config) {
                if (config.erase(std::string(settings::kRestoreSetting)) > 0 && mirror) {
                    config.emplace(settings::kMirrorSetting, *mirror);
                }
            });
    }));
    CO_TRY(co_await import_links(x_context.znodes, x_survey.nodes()));
    const bool has_pin = !x_order.terms.is_read_only;
    CO_TRY(co_await update([&](kafka::RestoreOrder& order) {
        if (!loaded && is_whole(order)) {
            order.report.push_back(
                "Links may be missing, and their mirrors may be ordinary topics: " +
                loaded.error().message + ".");
        }
        order.state = name_of(is_whole(order) ? RestoreState::unconfirmed : RestoreState::done);
        order.opened_ms = x_context.broker.now_ms();
    }));
    // If this fails, the confirmation or the collector removes the pin.
    if (has_pin) {
        CO_TRY(co_await release_pin());
    }
    co_return {};
}

// Those that are still closed to clients. It needs no cut, since that may be unreadable.
Job<std::vector<std::string>> RestoreRun::find_created_topics() {
    namespace paths = controller::paths;
    CO_TRY(co_await x_context.znodes.sync());
    const auto names = CO_TRY(co_await x_context.znodes.children(std::string(paths::kTopics)));
    std::vector<std::string> created;
    for (const std::string& name : names) {
        if (!is_whole(x_order) && name != x_order.new_name) {
            continue;
        }
        const Znodes::Node node =
            CO_TRY(co_await x_context.znodes.get(paths::config(paths::topic_entity(name))));
        const auto config = controller::decode_config(data_of(node));
        if (config && value_or(*config, std::string(settings::kRestoreSetting), "") ==
                          std::to_string(x_order.epoch_floor)) {
            created.push_back(name);
        }
    }
    co_return created;
}

// The request fails if the topic has gone, so that it cannot hit a later one with that name.
Job<> RestoreRun::delete_topics(std::vector<std::string> names) {
    namespace paths = controller::paths;
    for (const std::string& name : names) {
        const std::string request = paths::delete_topic(name);
        if (!CO_TRY(co_await x_context.znodes.get(request))) {
            Znodes::Ops ops = server::put(request, std::nullopt, {});
            ops.emplace_back(zk::CheckOp{paths::topic(name), zk::kAnyVersion});
            CO_TRY(co_await x_context.znodes.write(std::move(ops)));
        }
    }
    for (const std::string& name : names) {
        x_problem = fmt::format("the topic {} is being deleted, which needs all its brokers", name);
        while (CO_TRY(co_await x_context.znodes.get(paths::delete_topic(name)))) {
            CO_TRY(co_await jobs::after(x_context.broker.loop(), kFloorWait));
        }
    }
    co_return {};
}

// A bucket that is down does not keep the restore from ending.
Job<> RestoreRun::undo() {
    std::string problem = x_order.problem;
    const auto names = CO_TRY(co_await find_created_topics());
    if (x_context.services.config.values().delete_topics) {
        CO_TRY(co_await delete_topics(names));
    } else if (!names.empty()) {
        problem += ". Its topics stay, closed to clients, because delete.topic.enable is false";
    }
    if (is_whole(x_order) && x_order.has_topics) {
        CO_TRY(co_await change_settings(
            x_context.znodes, std::string(controller::paths::kAllBrokersEntity),
            [](controller::ConfigMap& config) { config.erase(std::string(kRetentionHold)); }));
    }
    x_problem = "its pins are being removed";
    auto pinned = to_set<std::string>(x_order.origins);
    if (!x_order.terms.is_read_only) {
        pinned.insert(x_order.source);
    }
    const std::string owner = pin_of(x_order, x_context.services.cluster_id, false).owner;
    for (const std::string& id : pinned) {
        const archive::Backup backup(x_backup.store(), id);
        const auto released =
            co_await backup.unpin_all([&](const auto& pin) { return pin.owner == owner; });
        if (!released) {
            problem +=
                fmt::format(". Remove its pin in the backup of {} with millrace backup unpin: {}",
                            id, released.error().message);
        }
    }
    co_return co_await update([&](kafka::RestoreOrder& order) {
        order.state = name_of(RestoreState::failed);
        order.problem = problem;
        order.origins.clear();
    });
}

}  // namespace millrace::broker::backup
