#include "broker/backup/format/commands.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/backup/format/catalogue.h"
#include "broker/backup/format/purge.h"
#include "lib/kafka/backup_terms.h"

namespace millrace::broker::archive {
namespace {

using Response = kafka::RunBackupCommandResponse;

constexpr std::ptrdiff_t kListedCutsMax = 100;

Job<> list_topics(const Backup& backup, std::vector<CutName> cuts, Response::Backup& out) {
    const Cut cut = CO_TRY(co_await backup.load(cuts.back()));
    const Catalogue catalogue = CO_TRY(co_await read_catalogue(backup, cuts));
    const auto purged = CO_TRY(co_await backup.list_purged());
    for (const auto& [id, topic] : cut.topics) {
        std::uint64_t bytes = 0;
        for (const Shared<Image>& image : topic->partitions) {
            bytes += piece_bytes(*image);
        }
        out.topics.push_back({topic->name, id, static_cast<std::int32_t>(topic->partitions.size()),
                              static_cast<std::int64_t>(bytes), -1, purged.contains(id)});
    }
    for (const kafka::CutDeparture& gone : catalogue.topics) {
        if (gone.last_number >= out.oldest.number && !cut.topics.contains(gone.topic_id)) {
            out.topics.push_back({.name = gone.name,
                                  .topic_id = gone.topic_id,
                                  .last_seen_ms = gone.last_ms,
                                  .is_purged = purged.contains(gone.topic_id)});
        }
    }
    std::ranges::sort(out.topics, {},
                      [](const auto& topic) { return std::tie(topic.name, topic.last_seen_ms); });
    co_return {};
}

Job<> list_backup(const Backup& backup, const Command& command, bool with_topics, Response& out) {
    auto cuts = CO_TRY(co_await backup.list_kept());
    Response::Backup& listed = out.backups.emplace_back(backup.cluster_id(), std::ssize(cuts));
    listed.oldest = cuts.empty() ? kafka::BackupCut() : cuts.front().summary();
    listed.newest_whole = last_whole(cuts).value_or(CutName()).summary();
    std::erase_if(cuts, [&](const CutName& cut) {
        return (command.time_ms >= 0 && cut.time_ms > command.time_ms) ||
               (command.cut >= 0 && cut.number > command.cut);
    });
    std::transform(cuts.end() - std::min(std::ssize(cuts), kListedCutsMax), cuts.end(),
                   std::back_inserter(listed.cuts), std::mem_fn(&CutName::summary));
    const auto pins = CO_TRY(co_await backup.list_pins());
    for (const Pin& pin : pins) {
        listed.pins.push_back({pin.owner, pin.cut.number});
    }
    if (cuts.empty()) {
        co_return {};
    }
    const kafka::CutHeader header = CO_TRY(co_await backup.read_header(cuts.back()));
    listed.name = header.cluster_name;
    listed.origin = header.origin;
    listed.is_unconfirmed = header.is_unconfirmed;
    if (with_topics) {
        out.cut = cuts.back().summary();
        co_return co_await list_topics(backup, cuts, listed);
    }
    co_return {};
}

// A backup that is damaged or of a later release does not hide the others.
Job<Response> list_all(bucket::StoreAccess& store, std::string own_cluster_id, Command command) {
    const auto meant = co_await select_backup(store, own_cluster_id, command);
    if (!meant && (meant.error().code != Errc::not_found || !command.source.empty())) {
        co_return fail(meant.error());
    }
    const auto ids =
        command.source.empty() ? CO_TRY(co_await list_backups(store)) : std::vector{command.source};
    Response response;
    for (const std::string& id : ids) {
        const Backup backup(store, id);
        const bool is_meant = meant && meant->cluster_id() == id;
        const Status listed = co_await list_backup(backup, command, is_meant, response);
        if (!listed && !is_damage(listed.error()) &&
            (is_meant || listed.error().code != Errc::unsupported)) {
            co_return fail(listed.error());
        }
        if (!listed) {
            response.notes.push_back(listed.error().message + ".");
        }
    }
    co_return response;
}

Job<Response> verify_cut(Backup backup, Command command, std::shared_ptr<Progress> progress,
                         Keyring* keys, Currency own) {
    Selection selection = CO_TRY(co_await select_cut(backup, command, own));
    CutCheck check(backup, command.is_quick ? Depth::sizes : Depth::everything, selection.topic_id,
                   progress);
    check.set_keyring(keys);
    Findings findings = CO_TRY(co_await check.check(selection.cut));
    Response response{.done_bytes = progress->done_bytes,
                      .total_bytes = progress->total_bytes,
                      .cut = selection.cut.summary(),
                      .notes = std::move(selection.notes),
                      .faults = std::move(findings.faults)};
    if (findings.count > 0 && !CO_TRY(co_await backup.window()).keeps(selection.cut.number)) {
        co_return fail(Errc::not_found, selection.cut.describe() + " has just left the window");
    }
    if (findings.count > response.faults.size()) {
        response.notes.push_back(fmt::format("{} objects are damaged in all.", findings.count));
    }
    if (findings.count > 0) {
        response.notes.push_back(CO_TRY(co_await check.advice()));
    }
    co_return response;
}

Job<Response> unpin_owner(Backup backup, std::string owner) {
    const auto pins = CO_TRY(co_await backup.unpin_all(
        [&](const Pin& pin) { return pin.owner == owner || pin.owner.starts_with(owner + "."); }));
    Response response;
    for (const Pin& pin : pins) {
        response.notes.push_back(
            fmt::format("{} no longer pins {}.", pin.owner, pin.cut.describe()));
    }
    if (response.notes.empty()) {
        co_return fail(Errc::not_found,
                       fmt::format("{:.200} has no pin in the backup of {}; millrace backup list "
                                   "shows the pins",
                                   owner, backup.cluster_id()));
    }
    co_return response;
}

}  // namespace

Job<Response> run_command(bucket::StoreAccess& store, runtime::Loop& loop,
                          std::string own_cluster_id, Command command,
                          std::shared_ptr<Progress> progress, Keyring* keys, Currency own) {
    using enum kafka::BackupAction;
    const auto action = static_cast<kafka::BackupAction>(command.action);
    if (action == list) {
        co_return co_await list_all(store, own_cluster_id, command);
    }
    if (action != verify && action != unpin) {
        co_return fail(Errc::invalid_argument,
                       fmt::format("the action {} needs a cluster that knows it", command.action));
    }
    const Backup backup = CO_TRY(co_await select_backup(store, own_cluster_id, command));
    if (action == verify) {
        auto response = co_await verify_cut(backup, command, progress, keys, own);
        if (backup.cluster_id() != own_cluster_id) {
            progress->damaged.clear();
        }
        if (response) {
            note_other_cluster(backup, own_cluster_id, command, response->notes);
        }
        co_return response;
    }
    const auto pins = CO_TRY(co_await backup.list_pins());
    if (std::ranges::count(pins, command.owner, &Pin::owner) > 0) {
        CO_TRY(co_await check_no_answer(store, loop, command.owner));
    }
    co_return co_await unpin_owner(backup, command.owner);
}

}  // namespace millrace::broker::archive
