#include "broker/link/copy/mirror_writer.h"

#include <fmt/format.h>

#include "broker/link/model/topic_status.h"
#include "broker/metadata/topic_writes.h"
#include "broker/metadata/zk_paths.h"
#include "broker/settings/topic_values.h"
#include "lib/base/collections.h"
#include "lib/base/limited_log.h"
#include "lib/jobs/in_parallel.h"

namespace millrace::broker::link {
namespace {

using events::Weight;

constexpr events::Kind kMirrorStopped{"mirror_stopped", "link", LogLevel::error, Weight::audit};
constexpr events::Kind kMirrorReversed{"mirror_reversed", "link", LogLevel::warning, Weight::audit};
constexpr events::Kind kMirrorPromoted{"mirror_promoted", "link", LogLevel::info, Weight::audit};

void emit_changes(const events::Sink& sink, const std::string& topic,
                  const mirror::MirrorRecord& before, const mirror::MirrorRecord& next) {
    if (next.link != before.link || next.source_topic_id != before.source_topic_id ||
        (before.phase == mirror::Phase::promoted && next.phase == mirror::Phase::rewinding)) {
        sink.emit({kMirrorReversed, events::of_topic(topic),
                   "becomes a mirror of the link " + next.link, "", "it was attached"});
    }
    for (const auto& [index, stop] : next.stops) {
        if (!before.stops.contains(index)) {
            sink.emit({kMirrorStopped, events::of_partition({topic, kafka::PartitionId(index)}),
                       fmt::format("its copy by the link {} has stopped", next.link),
                       describe_stop(next.link, topic, stop)});
        }
    }
    if (next.phase == mirror::Phase::promoted && before.phase != next.phase) {
        sink.emit({kMirrorPromoted, events::of_topic(topic),
                   fmt::format("{} from the link {}, and takes writes",
                               next.is_failover ? "failed over" : "promoted", next.link),
                   fmt::format("{} transactions were aborted", next.aborted_count)});
    }
}

bool revision_fits(const MirrorWriter::Change& change, std::optional<std::int64_t> revision,
                   const mirror::MirrorRecord& stored) {
    return revision == change.revision || (revision && stored.phase == mirror::Phase::mirroring &&
                                           stored.epoch_floor == change.or_floor);
}

}  // namespace

Future<> MirrorWriter::write(Change change) {
    return Future<>([&](const auto& done) { x_writes.start(replace(std::move(change)), done); });
}

Job<> MirrorWriter::write_all(std::vector<Change> changes) {
    const Status all = co_await jobs::all_of(
        to_vector<Future<>>(changes, [this](Change& one) { return write(std::move(one)); }));
    co_return all || all.error().code != Errc::conflict ? all
                                                        : fail(Errc::busy, all.error().message);
}

Job<> MirrorWriter::replace(Change change) {
    const auto noted = x_topics.insert(change.topic);
    const auto turn = co_await x_turns.take();
    const std::string entity = controller::paths::topic_entity(change.topic);
    const std::int64_t least_revision = change.next ? change.next->revision : 0;
    mirror::MirrorRecord before;
    bool is_answer_lost = false;
    const auto edit = [&](const Znodes::Node& node) -> Result<Znodes::Ops> {
        controller::ConfigMap config = TRY(controller::decode_config(server::data_of(node)));
        std::optional<std::int64_t> revision;
        if (const auto stored = config.extract(std::string(settings::kMirrorSetting))) {
            if (is_answer_lost && change.next && stored.mapped() == encode(*change.next)) {
                return Znodes::Ops();
            }
            before = TRY(mirror::decode_mirror(stored.mapped()));
            revision = before.revision;
        }
        if (!node || !revision_fits(change, revision, before)) {
            return fail(Errc::conflict,
                        fmt::format("the topic {} has changed meanwhile", change.topic));
        }
        if (change.next) {
            change.next->revision = std::max(least_revision, revision.value_or(0)) + 1;
            config.emplace(settings::kMirrorSetting, encode(*change.next));
        } else {
            config.erase(std::string(settings::kLocalSettings));
        }
        return controller::config_ops({entity, std::move(config), node->stat.version});
    };
    const server::ChangeOptions options{.is_repeatable = true,
                                        .on_lost_write = [&] { is_answer_lost = true; }};
    const Status written =
        co_await x_znodes.change(controller::paths::config(entity), edit, options);
    if (written && change.next && change.next->link != mirror::kDeletedLink) {
        emit_changes(x_services.events, change.topic, before, *change.next);
    } else if (!written && written.error().code != Errc::conflict) {
        log_limited(LogLevel::warning, "link", x_services.loop.now(),
                    "cannot store the state of the mirror topic {}: {}", change.topic,
                    written.error().message);
    }
    (void)co_await Future<>(
        [&](const auto& done) { x_services.cluster.refresh_config(entity, [done] { done({}); }); });
    x_topics.erase(noted);
    co_return written;
}

}  // namespace millrace::broker::link
