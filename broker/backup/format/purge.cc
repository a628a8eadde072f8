#include "broker/backup/format/purge.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/backup/format/catalogue.h"
#include "broker/backup/format/pack.h"
#include "broker/tier/format/roll_call.h"
#include "lib/jobs/signal.h"
#include "lib/kafka/backup_terms.h"

namespace millrace::broker::archive {
namespace {

constexpr std::size_t kPacksAtOnce = 4;
constexpr std::uint64_t kPackTailBytes = 256 << 10;  // the index of 10,000 pieces
constexpr std::int64_t kWatchedIntervalMillisMin = 500;
constexpr std::int64_t kWatchedIntervalMillisMax = 30'000;
constexpr int kAnswerSeconds = 11;  // a controller lists the calls every five seconds or more often

Job<> check_no_pin(const Backup& backup, kafka::Uuid id) {
    const auto pins = CO_TRY(co_await backup.list_pins());
    for (const Pin& pin : pins) {
        const auto cut = CO_TRY(if_intact(co_await backup.load(pin.cut, only_topic(id))));
        if (!cut || !cut->topics.contains(id)) {
            continue;
        }
        const auto is_tiered = [](const Shared<Image>& image) {
            return image->tier.end_offset > 0;
        };
        if (!pin.is_for_tiered || std::ranges::any_of(cut->topics.at(id)->partitions, is_tiered)) {
            co_return fail(Errc::invalid_argument,
                           fmt::format("{} reads the topic from {}. Wait for its restore, or, if "
                                       "that cluster is gone, run millrace backup unpin",
                                       pin.owner, pin.cut.describe()));
        }
    }
    co_return {};
}

struct PackErasure {
    const Backup& backup;
    std::set<kafka::Uuid> topic_ids;
    Progress& progress;
    std::size_t changed_count = 0;
    std::vector<std::string> unreadable = {};

    // In doubt, the whole pack is read.
    Job<bool> may_have_topics(const object_store::Object& object, ObjectId id) const {
        if (object.size <= 2 * kPackTailBytes) {
            co_return true;
        }
        const auto tail = co_await backup.store().get_range(
            object.key, {object.size - kPackTailBytes, kPackTailBytes});
        const auto index = tail ? read_pack_tail(tail->view(), id) : fail(tail.error());
        co_return !index || std::ranges::any_of(index->ranges, [this](const auto& range) {
            return topic_ids.contains(range.topic_id);
        });
    }

    // The collector may delete a pack at any time.
    Job<> erase(object_store::Object object) {
        progress.done_bytes += static_cast<std::int64_t>(object.size);
        const auto id = ObjectId::parse(last_part(object.key));
        const bool is_hit = CO_TRY(co_await may_have_topics(object, id.value_or(ObjectId())));
        if (!is_hit) {
            co_return {};
        }
        const auto read = co_await backup.store().get(object.key, kObjectBytesMax);
        if (!read || !id) {
            co_return read || read.error().code == Errc::not_found ? Status() : fail(read.error());
        }
        auto erased = backup.store().compute<SharedBytes>(
            [bytes = *read, id, topics = topic_ids]() -> Result<SharedBytes> {
                Bytes pack(bytes.view().begin(), bytes.view().end());
                bool has_changed = false;
                for (const kafka::Uuid& topic : topics) {
                    has_changed |= TRY(erase_from_pack(pack, *id, topic));
                }
                return has_changed ? SharedBytes(std::move(pack)) : SharedBytes();
            });
        const auto pack = about_object(object.key, co_await erased);
        if (!pack) {
            unreadable.push_back(pack.error().message);
        } else if (!pack->empty()) {
            ++changed_count;
            CO_TRY(co_await backup.store().put(object.key, *pack));
        }
        co_return {};
    }
};

// Another purge may write a pack back with bytes that this one has erased. So each erases all purged
// topics, and goes over the packs again if one was added meanwhile.
Job<> erase_from_packs(PackErasure& erasure) {
    for (;;) {
        auto purged = CO_TRY(co_await erasure.backup.list_purged());
        if (std::exchange(erasure.topic_ids, purged) == purged) {
            co_return {};
        }
        std::vector<object_store::Object> packs;
        Progress& progress = erasure.progress;
        progress.done_bytes = progress.total_bytes = 0;
        CO_TRY(co_await erasure.backup.store().visit(
            erasure.backup.keys().packs(), [&](const auto& object) {
                packs.push_back(object);
                progress.total_bytes += static_cast<std::int64_t>(object.size);
            }));
        CO_TRY(co_await jobs::in_parallel(packs.size(), kPacksAtOnce,
                                          [&](std::size_t i) { return erasure.erase(packs[i]); }));
    }
}

// As with a condemned cut, a restore that pins meanwhile sees the mark, or is seen here.
Job<> mark_as_purged(const Backup& backup, kafka::Uuid id) {
    const std::string key = backup.keys().purged() + id.to_string();
    CO_TRY(co_await check_no_pin(backup, id));
    CO_TRY(co_await backup.store().put(key, {}));
    const Status unpinned = co_await check_no_pin(backup, id);
    if (!unpinned) {
        CO_TRY(co_await backup.store().remove_keys({key}));
    }
    co_return unpinned;
}

// The window stays, unless the prefix is its own.
Job<std::size_t> remove_below(const Backup& backup, std::string prefix) {
    std::vector<std::string> keys;
    const std::string window = backup.keys().condemned();
    CO_TRY(co_await backup.store().visit(prefix, [&](const object_store::Object& object) {
        if (prefix == window || !object.key.starts_with(window)) {
            keys.push_back(object.key);
        }
    }));
    CO_TRY(co_await backup.store().remove_keys(keys));
    co_return keys.size();
}

class Eraser {
 public:
    Eraser(Backup backup, runtime::Loop& loop, OwnCluster own, Command command)
        : x_backup(std::move(backup)),
          x_loop(loop),
          x_own(std::move(own)),
          x_command(std::move(command)) {}

    Job<std::vector<std::string>> run(Progress& progress);

 private:
    bool is_own() const { return x_backup.cluster_id() == x_own.id; }
    Status check_deleted(const kafka::CutDeparture& topic, const CutName& newest) const;
    Result<kafka::CutDeparture> choose_topic(const Catalogue& catalogue,
                                             const std::set<kafka::Uuid>& purged);
    Job<> check_silent() const;
    Job<> check_unpinned() const;
    Job<> purge(Progress& progress);
    Job<> retire();
    Job<> release_other_backups();

    Backup x_backup;
    runtime::Loop& x_loop;
    OwnCluster x_own;
    Command x_command;
    std::vector<CutName> x_cuts;  // those that are kept
    std::vector<std::string> x_notes;
};

// Errors: invalid_argument if the topic may exist, and busy if its records may still be uploaded.
Status Eraser::check_deleted(const kafka::CutDeparture& topic, const CutName& newest) const {
    if (is_own() && x_own.topics.contains(topic.topic_id)) {
        return fail(Errc::invalid_argument,
                    fmt::format("the topic {} exists; delete it first", topic.name));
    }
    if (topic.last_number < newest.number || x_command.cluster_is_gone ||
        (is_own() && !x_own.takes_cuts)) {
        return {};
    }
    return fail(is_own() ? Errc::busy : Errc::invalid_argument,
                fmt::format("the topic {} exists in {}; {}", topic.name, newest.describe(),
                            is_own() ? "wait for the next cut with millrace backup status --wait"
                                     : "delete it, and wait for the next cut. If that cluster will "
                                       "never run again, pass --cluster-is-gone"));
}

Result<kafka::CutDeparture> Eraser::choose_topic(const Catalogue& catalogue,
                                                 const std::set<kafka::Uuid>& purged) {
    const auto named = catalogue.named(x_command.topic);
    std::vector<kafka::CutDeparture> left;
    Status living;
    for (const kafka::CutDeparture& topic : named) {
        const Status deleted = check_deleted(topic, catalogue.newest);
        if (!deleted && deleted.error().code == Errc::busy) {
            return fail(Errc::invalid_argument, deleted.error().message);
        }
        if (!deleted) {
            living = deleted;
            x_notes.push_back(fmt::format(
                "Another topic named {}, with the id {}, is not erased: it exists in {}.",
                topic.name, topic.topic_id.to_string(), catalogue.newest.describe()));
        } else if (!purged.contains(topic.topic_id)) {
            left.push_back(topic);
        }
    }
    if (left.size() > 1) {
        return fail(Errc::invalid_argument,
                    fmt::format("{} deleted topics had the name {}; pass one of the ids that "
                                "millrace backup list shows",
                                left.size(), x_command.topic));
    }
    if (!left.empty()) {
        return left.front();
    }
    if (!living && named.size() > 1) {
        living.error().message += ". To repeat the purge of the earlier topic, pass --topic " +
                                  named[1].topic_id.to_string();
    }
    TRY(living);
    if (!named.empty()) {
        return named.front();
    }
    // An id that no cut knows may be that of a topic which is newer than the last cut.
    if (const auto id = kafka::Uuid::parse(x_command.topic); id && purged.contains(*id)) {
        return kafka::CutDeparture{*id, x_command.topic};
    }
    return fail(
        Errc::not_found,
        fmt::format("the backup knows no deleted topic {:.249}; millrace backup list shows them",
                    x_command.topic));
}

// It watches for two intervals, which needs no clock of that cluster. An idle one takes no cuts.
Job<> Eraser::check_silent() const {
    if (!is_own()) {
        const std::string directory = bucket::cluster_directory(x_backup.cluster_id());
        CO_TRY(co_await check_no_answer(x_backup.store(), x_loop, directory));
    }
    if (x_cuts.empty()) {
        co_return {};
    }
    const auto header = CO_TRY(if_intact(co_await x_backup.read_header(x_cuts.back())));
    const std::int64_t interval_ms =
        std::clamp(header && header->interval_ms > 0 ? header->interval_ms : kUsualIntervalMs,
                   kWatchedIntervalMillisMin, kWatchedIntervalMillisMax);
    CO_TRY(co_await jobs::after(x_loop, 2ms * interval_ms));
    const auto cuts = CO_TRY(co_await x_backup.list_kept());
    if (cuts.empty() || cuts.back() <= x_cuts.back()) {
        co_return {};
    }
    co_return fail(Errc::invalid_argument,
                   fmt::format("nothing is erased, because the cluster {} is running: it has just "
                               "written {}",
                               x_backup.cluster_id(), cuts.back().describe()));
}

Job<> Eraser::purge(Progress& progress) {
    const auto pins = CO_TRY(co_await x_backup.list_pins());
    auto cuts = to_set<CutName>(pins, &Pin::cut);
    cuts.insert(x_cuts.begin(), x_cuts.end());
    const auto catalogue = CO_TRY(co_await read_catalogue(x_backup, {cuts.begin(), cuts.end()}));
    const auto purged = CO_TRY(co_await x_backup.list_purged());
    const kafka::CutDeparture topic = CO_TRY(choose_topic(catalogue, purged));
    const kafka::Uuid id = topic.topic_id;
    if (!purged.contains(id)) {
        if (topic.last_number == catalogue.newest.number) {
            CO_TRY(co_await check_silent());
        }
        CO_TRY(co_await mark_as_purged(x_backup, id));
    }
    x_own.on_begin(x_backup.cluster_id());
    std::size_t removed = CO_TRY(co_await remove_below(x_backup, x_backup.keys().topic(id)));
    removed +=
        CO_TRY(co_await remove_below(x_backup, bucket::topic_prefix(x_backup.cluster_id(), id)));
    PackErasure erasure{x_backup, {}, progress};
    CO_TRY(co_await erase_from_packs(erasure));
    if (!erasure.unreadable.empty()) {
        co_return fail(
            Errc::malformed,
            fmt::format("the topic is erased, except from {} damaged packs. Delete those, "
                        "or wait until they leave the window: {}",
                        erasure.unreadable.size(), erasure.unreadable.front()));
    }
    x_notes.insert(x_notes.begin(),
                   fmt::format("The records of the topic {} with the id {} are erased from all "
                               "cuts. The purge has deleted {} and overwritten {}.",
                               topic.name, id.to_string(), counted(removed, "object"),
                               counted(erasure.changed_count, "pack")));
    if (!catalogue.damage.empty()) {
        x_notes.push_back(fmt::format("A damaged cut may have another topic of that name: {}.",
                                      catalogue.damage.front()));
    }
    x_notes.emplace_back(
        "If this cluster was restored from another one, the objects of that one may have the topic too.");
    co_return {};
}

Job<> Eraser::check_unpinned() const {
    const auto pins = CO_TRY(co_await x_backup.list_pins());
    if (pins.empty()) {
        co_return {};
    }
    co_return fail(Errc::invalid_argument,
                   fmt::format("{} pins {}, and would lose records. Wait until millrace backup "
                               "list shows no pin, or, if that cluster is gone, run millrace "
                               "backup unpin",
                               pins.front().owner, pins.front().cut.describe()));
}

Job<> Eraser::release_other_backups() {
    const std::string owner = bucket::cluster_directory(x_backup.cluster_id()) + ".";
    const auto ids = CO_TRY(co_await list_backups(x_backup.store()));
    for (const std::string& id : ids) {
        const Backup other(x_backup.store(), id);
        const auto pins = CO_TRY(co_await other.unpin_all(
            [&](const Pin& pin) { return (pin.owner + ".").starts_with(owner); }));
        if (!pins.empty()) {
            x_notes.push_back(fmt::format("That cluster no longer pins the backup of {}.", id));
        }
    }
    co_return {};
}

// All cuts are condemned before the pins are read, as by the collector. The marker goes last, so that
// the command finds the backup again after a failure.
Job<> Eraser::retire() {
    if (is_own() && (x_own.takes_cuts || x_own.has_level)) {
        co_return fail(Errc::invalid_argument,
                       "this cluster still uses its backup; remove millrace.backup.enable from all "
                       "brokers, and lower millrace.backup.version to 0");
    }
    if (!is_own() && !x_command.cluster_is_gone) {
        co_return fail(Errc::invalid_argument,
                       "that would also delete the cluster's tiered records. If it will never run "
                       "again, pass --cluster-is-gone; otherwise run the command on its brokers");
    }
    CO_TRY(co_await check_unpinned());
    CO_TRY(co_await check_silent());
    const Keys& keys = x_backup.keys();
    if (!x_cuts.empty()) {
        const Window none{x_cuts.back().number + 1};
        CO_TRY(co_await x_backup.condemn(none));
        if (const Status unpinned = co_await check_unpinned(); !unpinned) {
            CO_TRY(co_await x_backup.store().remove_keys({keys.condemned() + none.to_string()}));
            co_return unpinned;
        }
    }
    x_own.on_begin(x_backup.cluster_id());
    const std::string prefix =
        is_own() ? keys.prefix() : bucket::cluster_prefix(x_backup.cluster_id());
    const std::size_t removed = CO_TRY(co_await remove_below(x_backup, prefix));
    x_notes.push_back(fmt::format("The backup of the cluster {} is retired, which has deleted {}.",
                                  x_backup.cluster_id(), counted(removed, "object")));
    if (!is_own()) {
        CO_TRY(co_await release_other_backups());
    }
    CO_TRY(co_await remove_below(x_backup, keys.condemned()));
    co_return co_await x_backup.store().remove_keys({keys.marker()});
}

Job<std::vector<std::string>> Eraser::run(Progress& progress) {
    if (is_own() && x_command.cluster_is_gone) {
        co_return fail(Errc::invalid_argument,
                       "that is the backup of this cluster, which is not gone; name another one "
                       "with --from");
    }
    x_cuts = CO_TRY(co_await x_backup.list_kept());
    Job<> work = x_command.action == std::to_underlying(kafka::BackupAction::purge)
                     ? purge(progress)
                     : retire();
    CO_TRY(co_await work);
    x_notes.emplace_back(
        "A bucket with versioning keeps the former versions until they are deleted too.");
    co_return std::move(x_notes);
}

}  // namespace

Job<> check_no_answer(bucket::StoreAccess& store, runtime::Loop& loop, std::string directory) {
    const std::string prefix = directory + bucket::writers_prefix("");
    bucket::MarkNames marks;
    const auto note = [&](const auto& object) { marks.emplace(last_part(object.key)); };
    CO_TRY(co_await store.visit(prefix, note));
    if (marks.empty()) {
        co_return {};
    }
    const std::string call =
        bucket::mark_name(bucket::compare_roll({}, marks).next_number, loop.random().next());
    const std::string answer = call + std::string(bucket::kAnswerSuffix);
    CO_TRY(co_await store.put(prefix + call, {}));
    for (int seconds = 0; seconds < kAnswerSeconds && !marks.contains(answer); ++seconds) {
        CO_TRY(co_await jobs::after(loop, 1s));
        CO_TRY(co_await store.visit(prefix, note));
    }
    CO_TRY(co_await store.remove_keys({prefix + call, prefix + answer}));
    if (!marks.contains(answer)) {
        co_return {};
    }
    co_return fail(
        Errc::invalid_argument,
        fmt::format("nothing is changed, because the cluster {} is running, and uses its "
                    "tiered records",
                    directory));
}

bool is_erasure(const Command& command) {
    const auto action = static_cast<kafka::BackupAction>(command.action);
    return action == kafka::BackupAction::purge || action == kafka::BackupAction::retire;
}

Job<kafka::RunBackupCommandResponse> run_erasure(bucket::StoreAccess& store, runtime::Loop& loop,
                                                 OwnCluster own, Command command,
                                                 std::shared_ptr<Progress> progress) {
    if (command.source.empty() &&
        command.action == std::to_underlying(kafka::BackupAction::retire)) {
        co_return fail(Errc::invalid_argument, "name the backup to retire with --from");
    }
    Backup backup = CO_TRY(co_await select_backup(store, own.id, command));
    Eraser eraser(std::move(backup), loop, std::move(own), std::move(command));
    auto notes = CO_TRY(co_await eraser.run(*progress));
    co_return kafka::RunBackupCommandResponse{.notes = std::move(notes)};
}

}  // namespace millrace::broker::archive
