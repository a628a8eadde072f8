#include "broker/backup/restore/restore_survey.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <ranges>

#include "broker/backup/context/cluster_facts.h"
#include "broker/settings/topic_values.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::backup {
namespace {

constexpr std::size_t kManifestsReadAtOnce = 8;
constexpr std::size_t kFaultsShown = 3;
// These two limits keep the order small enough for its znode.
constexpr std::size_t kLostRangesShown = 50;
constexpr std::size_t kLostRangesMax = 10'000;

Status check_levels(const kafka::CutHeader& header) {
    for (const auto& [name, level] : header.levels) {
        const auto feature = kafka::feature_named(name);
        if (!feature || level > kafka::info_of(*feature).max_level) {
            return fail(
                Errc::unsupported,
                fmt::format("the backup has the feature level {}={}, which this release lacks; "
                            "run the release that wrote it",
                            name, level));
        }
    }
    return {};
}

Status check_excluded(const kafka::RestoreOrder& order, const archive::Cut& cut) {
    for (const std::string& name : order.terms.excluded) {
        if (kafka::is_internal_topic(name)) {
            return fail(Errc::invalid_argument,
                        "the internal topic " + name + " cannot be left out");
        }
        if (cut.find(name) == nullptr) {
            return fail(
                Errc::invalid_argument,
                fmt::format(
                    "{} has no topic {:.249} to leave out; millrace backup list shows the topics",
                    cut.name.describe(), name));
        }
    }
    return {};
}

Job<> note_adoption(std::map<std::string, std::size_t>& counts, archive::PartitionId /*id*/,
                    const bucket::Manifest& manifest) {
    for (const bucket::Origin& origin : manifest.origins) {
        ++counts[origin.cluster_id];
    }
    co_return {};
}

// A disk whose room is unknown counts as fitting. The copies pause when room runs out.
Job<> compare_room(ControlContext& context, std::map<std::int32_t, std::uint64_t> needs,
                   RestorePlan& plan) {
    bool fits = true;
    for (const auto& [broker, bytes] : needs) {
        const auto room = co_await context.room_of(broker);
        plan.sentences.push_back(
            fmt::format("Broker {} needs {} bytes, and its free space for them is {}.", broker,
                        bytes, room ? fmt::format("{} bytes", *room) : "unknown"));
        if (room && std::cmp_greater(bytes, *room) && std::exchange(fits, false)) {
            plan.obstacles.push_back(fmt::format(
                "the restore needs {} bytes of disk space on broker {}, which has room for {}, and nothing was changed; free some space, enlarge the volume or leave topics out",
                bytes, broker, *room));
        }
    }
    co_return {};
}

}  // namespace

Job<> RestoreSurvey::load() {
    if (x_cut != nullptr) {
        co_return {};
    }
    const api::Services& services = x_context.services;
    const auto cut = CO_TRY(co_await load_part(x_context.broker, x_backup, part_of(x_order)));
    if (is_whole(x_order)) {
        CO_TRY(check_levels(cut->header));
        CO_TRY(check_excluded(x_order, *cut));
    }
    if (is_whole(x_order) && !x_order.terms.skips_secrets) {
        auto nodes = co_await open_metadata(x_context.broker, x_backup, cut->metadata());
        if (!nodes &&
            (archive::is_damage(nodes.error()) || nodes.error().code == Errc::invalid_argument)) {
            nodes.error().message +=
                ". --without-secret restores the topics and groups without users, ACLs and links";
        }
        x_nodes = CO_TRY(std::move(nodes));
    }
    const auto purged = CO_TRY(co_await x_backup.list_purged());
    const Config config = config_after_import(services.config, x_nodes);
    auto unlocking = x_backup.store().compute<std::vector<std::string>>(
        std::bind_front(locked_links, x_nodes, config));
    auto locked = CO_TRY(co_await unlocking);
    x_facts = {.paused_links = running_links(x_nodes),
               .locked_links = std::move(locked),
               .defaults = changed_defaults(cut->header.defaults, defaults_in(config)),
               .lacks_authorizer = has_acls(x_nodes) && services.authorization == nullptr};
    x_topics = topics_to_restore(x_order, *cut, x_facts.defaults);
    x_facts.purged_count =
        std::erase_if(x_topics, [&](const auto& topic) { return purged.contains(topic.first); });
    if (!is_whole(x_order) && x_topics.empty()) {
        co_return fail(Errc::already_exists, "the topic has been purged");
    }
    x_cut = cut;
    co_return {};
}

log::LogConfig RestoreSurvey::config_of(const archive::Topic& topic) const {
    controller::ConfigMap own;
    for (const kafka::CutSetting& setting : topic.settings) {
        own.emplace(as_text(setting.name), as_text(setting.value));
    }
    return settings::with_own(x_context.services.config.values().topics,
                              settings::read_stored_topic_values(own).readable)
        .log;
}

bool RestoreSurvey::adopts(const archive::Topic& topic) const {
    return x_order.adopts_tiered && !kafka::is_internal_topic(topic.name) &&
           config_of(topic).is_tiered();
}

std::vector<controller::TopicPlan> RestoreSurvey::placements() const {
    const auto& live = x_context.services.metadata.all_brokers();
    kafka::BrokerRacks brokers;
    for (const std::int32_t id : x_order.brokers) {
        brokers[id] = live.contains(id) ? live.at(id).rack.value_or("") : "";
    }
    return plan_topics(x_order, x_topics, brokers);
}

// A manifest cannot have a hole, so a partition with a damaged segment is copied.
Job<> RestoreSurvey::read_tiered_partition(archive::PartitionId id, const LostRanges& lost,
                                           const Adopter& adopter, TieredBytes& bytes) const {
    const archive::Topic& topic = *x_topics.at(id.topic_id);
    const archive::Image& image = *topic.partitions.begin()[id.index];
    const std::int64_t end = std::min(image.tier.end_offset, image.end_offset);
    const LostRanges own = lost_in(lost, id);
    const bool is_damaged = !own.empty() && own.front().from < end;
    if (image.start_offset >= end ||
        (is_damaged && own.front().from <= image.start_offset && own.front().to >= end)) {
        co_return {};
    }
    const auto part = CO_TRY(co_await archive::TieredPart::read(x_backup, id, image.tier));
    const auto manifest =
        adopts(topic) && !is_damaged ? part.adopt(image, x_order.epoch_floor) : std::nullopt;
    for (const bucket::RemoteSegment& segment :
         part.segments(manifest ? manifest->current.end() : image.start_offset, end)) {
        bytes[id] += segment.bytes;
    }
    if (manifest) {
        CO_TRY(co_await adopter(id, *manifest));
    }
    co_return {};
}

Job<TieredBytes> RestoreSurvey::read_tiered(const LostRanges& lost, Adopter adopter) const {
    std::vector<archive::PartitionId> tiered;
    for (const auto& [id, topic] : x_topics) {
        for (std::int32_t index = 0; index < std::ssize(topic->partitions); ++index) {
            if (topic->partitions.begin()[index]->tier.end_offset > 0) {
                tiered.push_back({id, index});
            }
        }
    }
    TieredBytes bytes;
    CO_TRY(co_await jobs::in_parallel(tiered.size(), kManifestsReadAtOnce, [&](std::size_t i) {
        return read_tiered_partition(tiered[i], lost, adopter, bytes);
    }));
    co_return bytes;
}

Job<> RestoreSurvey::check_records(archive::CutCheck& checks, RestorePlan& plan) const {
    archive::Cut read{.name = x_cut->name, .topics = x_topics};
    for (const auto& topic : x_cut->topics) {
        if (topic.second->name == kafka::kTransactionTopic ||
            (topic.second->name == kafka::kGroupTopic && x_order.terms.brings_offsets)) {
            read.topics.insert(topic);
        }
    }
    archive::Findings findings = CO_TRY(co_await checks.check_records(read));
    if (findings.count == 0) {
        plan.sentences.emplace_back(
            x_order.is_quick
                ? "All objects exist and have their sizes. Their content was not checked."
                : "All records to be copied were read, and are intact.");
        co_return {};
    }
    // Without a pin, the objects may have been collected.
    if ((x_order.terms.is_read_only || x_context.watch.find(x_order.id) == nullptr) &&
        !CO_TRY(co_await x_backup.window()).keeps(x_cut->name.number)) {
        co_return fail(Errc::already_exists, x_cut->name.describe() + " has just left the window");
    }
    plan.lost = joined(std::move(findings.lost));
    for (const kafka::LostRange& range : plan.lost | std::views::take(kLostRangesShown)) {
        plan.sentences.push_back(fmt::format("Lost to damage: {}.", lost_text(read, range)));
    }
    if (plan.lost.size() > kLostRangesShown) {
        plan.sentences.push_back(fmt::format(
            "{} ranges are lost in all, which the controller logs when the restore begins.",
            plan.lost.size()));
    }
    if (x_order.terms.skips_damage && plan.lost.size() <= kLostRangesMax) {
        plan.sentences.emplace_back(
            "Around lost offsets, a transaction may be incomplete or have another outcome, and a compacted key may have an earlier value.");
        co_return {};
    }
    const std::string advice = CO_TRY(co_await checks.advice());
    plan.obstacles.push_back(
        fmt::format("{} has {}, and nothing was changed: {}. {} {}", x_cut->name.describe(),
                    archive::counted(findings.count, "damaged object"),
                    fmt::join(findings.faults | std::views::take(kFaultsShown), "; "), advice,
                    plan.lost.size() <= kLostRangesMax
                        ? "--skip-damaged restores all but the lost offsets"
                        : "Too many ranges are lost to skip them; leave their topics out"));
    co_return {};
}

// A partition that is uploaded while it is copied keeps only what its local retention asks for.
// A hold of retention prevents that, and the restore of a whole cluster has one.
Job<std::uint64_t> RestoreSurvey::local_bytes(archive::PartitionId id, std::uint64_t copied) const {
    const archive::Topic& topic = *x_topics.at(id.topic_id);
    const archive::Image& image = *topic.partitions.begin()[id.index];
    const log::LogConfig config = config_of(topic);
    const bool may_write =
        !x_order.terms.is_read_only || has_source_bucket(x_context.services.config.in_force());
    if (!may_write || !config.is_tiered() || config.is_copy_disabled || config.is_retention_held) {
        co_return copied;
    }
    std::uint64_t kept = copied;
    if (config.local_retention_ms >= 0 &&
        copied > archive::piece_bytes(image, image.start_offset)) {
        const auto part = CO_TRY(co_await archive::TieredPart::read(x_backup, id, image.tier));
        for (const bucket::RemoteSegment& segment :
             part.segments(image.start_offset, std::min(image.tier.end_offset, image.end_offset))) {
            if (segment.newest_millis >= x_context.broker.now_ms() - config.local_retention_ms) {
                break;
            }
            kept -= segment.bytes;
        }
    }
    if (config.local_retention_bytes >= 0) {
        kept = std::min(kept, static_cast<std::uint64_t>(config.local_retention_bytes));
    }
    co_return std::min(copied, kept + 2 * static_cast<std::uint64_t>(config.segment_bytes));
}

Job<> RestoreSurvey::check_room(RestorePlan& plan) const {
    std::map<std::string, std::size_t> origins;
    const Adopter count = std::bind_front(note_adoption, std::ref(origins));
    const TieredBytes tiered = CO_TRY(co_await read_tiered(plan.lost, count));
    for (const auto& [id, partitions] : origins) {
        const archive::Backup origin(x_backup.store(), id);
        const auto pinned = CO_TRY(co_await origin.tiered_pin_of(x_order.source));
        if (id != x_order.source && !pinned) {
            plan.obstacles.push_back("no pin keeps the tiered records of the cluster " + id +
                                     " for this backup any more; --read-only copies them");
        }
    }
    if (const std::size_t adopted = origins[x_order.source]; adopted > 0) {
        plan.sentences.push_back(fmt::format(
            "The tiered segments of {} stay in the bucket, under a pin.{}",
            archive::counted(adopted, "partition"),
            x_order.terms.skips_damage || x_order.is_quick
                ? ""
                : " After 1 GiB of records only their sizes are checked; millrace backup verify reads all."));
    }
    if (!tiered.empty()) {
        plan.sentences.push_back(
            fmt::format("Tiered segments of {} are copied to the disks{}.",
                        archive::counted(tiered.size(), "partition"),
                        x_context.services.config.values().topics.log.has_bucket
                            ? ""
                            : ", since the brokers lack remote.log.storage.system.enable"));
    }
    std::map<std::int32_t, std::uint64_t> needs;
    auto source = x_topics.begin();
    for (const controller::TopicPlan& placed : placements()) {
        const auto& [id, topic] = *source++;
        if (topic->name == kafka::kTransactionTopic) {
            continue;
        }
        for (const auto& [index, partition] : placed.record.partitions) {
            const archive::Image& image = *topic->partitions.begin()[index];
            const std::uint64_t bytes =
                archive::piece_bytes(image, image.start_offset) + value_or(tiered, {id, index}, 0);
            const std::uint64_t kept =
                is_whole(x_order) ? bytes : CO_TRY(co_await local_bytes({id, index}, bytes));
            for (const std::int32_t broker : partition.replicas) {
                needs[broker] += kept;
            }
        }
    }
    co_return co_await compare_room(x_context, std::move(needs), plan);
}

// Tiered storage knows a topic by its id, and is still deleting what that attempt has left.
void RestoreSurvey::check_earlier_attempt(RestorePlan& plan) const {
    const bool has_attempt =
        std::ranges::any_of(x_context.watch.value().restores, [](const auto& order) {
            return is_whole(order) && order.has_topics && state_of(order) == RestoreState::failed;
        });
    if (!is_whole(x_order) || !has_attempt) {
        return;
    }
    plan.sentences.emplace_back(
        "The users, ACLs and settings that an earlier attempt has imported stay, and override those of this cut.");
    if (std::ranges::any_of(
            x_topics, [this](const auto& topic) { return config_of(*topic.second).is_tiered(); })) {
        plan.obstacles.emplace_back(
            "tiered topics cannot be restored into a cluster in which a restore has ended halfway; start again with empty disks and coordinators");
    }
}

Job<RestorePlan> RestoreSurvey::plan(std::shared_ptr<archive::Progress> progress) {
    archive::CutCheck checks(x_backup,
                             x_order.is_quick ? archive::Depth::sizes : archive::Depth::pieces,
                             x_order.source_topic_id, std::move(progress));
    if (!x_order.terms.skips_damage) {
        checks.set_adoption([this](const archive::Topic& topic) { return adopts(topic); });
    }
    const Status loaded = co_await load();
    if (!loaded && archive::is_damage(loaded.error())) {
        const std::string advice = CO_TRY(co_await checks.advice());
        co_return RestorePlan{
            .sentences = x_order.report,
            .obstacles = {fmt::format("{} has a damaged object, and nothing was changed: {}. {}",
                                      cut_of(x_order).describe(), loaded.error().message, advice)}};
    }
    CO_TRY(loaded);
    RestorePlan plan{plan_sentences(x_order, *x_cut, x_topics, x_facts)};
    plan.sentences.insert(plan.sentences.begin() + 1, x_order.report.begin(), x_order.report.end());
    check_earlier_attempt(plan);
    CO_TRY(co_await check_records(checks, plan));
    CO_TRY(co_await check_room(plan));
    co_return plan;
}

}  // namespace millrace::broker::backup
