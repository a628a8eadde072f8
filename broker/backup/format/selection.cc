#include "broker/backup/format/selection.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <ranges>

#include "lib/kafka/backup_terms.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::archive {
namespace {

constexpr std::size_t kLatestCutsTried = 4;

bool has_all_of(const Cut& cut, const kafka::Uuid& id, bool allows_partial) {
    const auto topic = cut.topics.find(id);
    const Topic* transactions = cut.find(kafka::kTransactionTopic);
    return topic != cut.topics.end() &&
           (allows_partial ||
            (topic->second->is_complete() && (!transactions || transactions->is_complete())));
}

// The cuts around a deletion lack the topic's partitions, and others may lack unrelated ones.
std::vector<CutName> candidates_up_to(CutNames cuts, std::int64_t number) {
    std::vector<CutName> names;
    for (const CutName& cut : cuts | std::views::reverse) {
        if (cut.number <= number && (cut.is_whole || names.size() < kLatestCutsTried)) {
            names.push_back(cut);
            if (cut.is_whole) {
                break;
            }
        }
    }
    return names;
}

// The error for a damaged cut names an earlier one to try.
Job<Cut> load_anchor(const Backup& backup, CutNames cuts, CutName name) {
    auto cut = co_await backup.load(name);
    if (!cut && is_damage(cut.error())) {
        std::optional<CutName> before;
        for (const CutName& other : cuts) {
            if (other.is_full && other.number <= name.number) {
                before = last_whole(cuts, other.number);
            }
        }
        cut.error().message +=
            before ? fmt::format("; {} does not build on it", before->describe()) : std::string();
    }
    co_return cut;
}

Job<> select_topic(const Backup& backup, const Command& command, Selection& selection) {
    const Cut anchor = CO_TRY(co_await load_anchor(backup, selection.cuts, selection.cut));
    auto earlier = departures_named(anchor, command.topic);
    std::int64_t last = anchor.name.number;
    selection.topic_id = topic_named(anchor, command.topic);
    if (!selection.topic_id.is_zero()) {
        selection.topic = anchor.topics.at(selection.topic_id)->name;
    } else if (!earlier.empty() && command.cut < 0) {
        selection.topic_id = earlier.front().topic_id;
        selection.topic = earlier.front().name;
        last = earlier.front().last_number;
        earlier.erase(earlier.begin());
    } else {
        co_return fail(Errc::not_found,
                       fmt::format("{} has no topic {:.249}; millrace backup list shows the topics",
                                   anchor.name.describe(), command.topic));
    }
    if (!earlier.empty()) {
        selection.notes.push_back(fmt::format(
            "An earlier topic named {} existed until {}. To get that one, pass --topic {}.",
            selection.topic, exact_time(earlier.front().last_ms),
            earlier.front().topic_id.to_string()));
    }
    if (const auto purged = CO_TRY(co_await backup.list_purged());
        purged.contains(selection.topic_id)) {
        co_return fail(Errc::not_found,
                       fmt::format("the topic {} has been purged", selection.topic));
    }
    const auto candidates =
        command.cut >= 0 ? std::vector{anchor.name} : candidates_up_to(selection.cuts, last);
    for (const CutName& name : candidates) {
        const Cut cut = name == anchor.name ? anchor : CO_TRY(co_await backup.load(name));
        if (has_all_of(cut, selection.topic_id, command.allows_partial)) {
            selection.cut = name;
            co_return {};
        }
    }
    co_return fail(Errc::not_found,
                   fmt::format("no cut that fits has all of the topic {}; --allow-partial takes "
                               "one that lacks records",
                               selection.topic));
}

}  // namespace

std::vector<kafka::CutDeparture> departures_named(const Cut& cut, std::string_view topic) {
    std::vector<kafka::CutDeparture> found;
    for (const kafka::CutDeparture& departure : cut.departures | std::views::reverse) {
        if ((departure.name == topic || departure.topic_id.to_string() == topic) &&
            !cut.topics.contains(departure.topic_id)) {
            found.push_back(departure);
        }
    }
    return found;
}

kafka::Uuid topic_named(const Cut& cut, std::string_view topic) {
    for (const auto& [id, known] : cut.topics) {
        if (known->name == topic) {
            return id;
        }
    }
    const auto id = kafka::Uuid::parse(topic);
    return id && cut.topics.contains(*id) ? *id : kafka::Uuid();
}

Job<Backup> select_backup(bucket::StoreAccess& store, std::string own_cluster_id, Command command) {
    using enum kafka::BackupAction;
    const auto action = static_cast<kafka::BackupAction>(command.action);
    const bool is_whole_restore = action == restore && command.topic.empty();
    if (is_whole_restore && command.source == own_cluster_id) {
        co_return fail(Errc::invalid_argument,
                       "a cluster cannot be restored from its own backup; start one with empty "
                       "disks and coordinators, which gets another id, or restore one topic");
    }
    auto ids = CO_TRY(co_await list_backups(store));
    const bool has_own = std::erase(ids, own_cluster_id) > 0;
    if (has_own && !is_whole_restore &&
        (command.source.empty() || command.source == own_cluster_id)) {
        co_return Backup(store, own_cluster_id);
    }
    const bool may_guess = own_cluster_id.empty() || (action != purge && action != unpin);
    if (command.source.empty() && ids.size() == 1 && may_guess) {
        co_return Backup(store, ids.front());
    }
    if (!command.source.empty()) {
        Backup named(store, command.source);
        if (std::ranges::count(ids, command.source) > 0 ||
            !CO_TRY(co_await named.list_cuts(named.keys().cuts())).empty()) {
            co_return named;
        }
    }
    const std::string& url = store.store().name();
    if (ids.empty()) {
        co_return fail(Errc::not_found,
                       fmt::format("{} has no backup{}; check millrace.bucket.url and its prefix, "
                                   "and that the brokers had millrace.backup.enable=true",
                                   url, has_own ? " of another cluster" : ""));
    }
    if (!command.source.empty()) {
        co_return fail(Errc::not_found,
                       fmt::format("{} has no backup of the cluster {:.200}, but of {}", url,
                                   command.source, fmt::join(ids, ", ")));
    }
    co_return fail(Errc::not_found,
                   fmt::format("{} has backups of the clusters {}; choose one with --from", url,
                               fmt::join(ids, ", ")));
}

Job<Selection> select_cut(Backup backup, Command command, std::int64_t current_until_ms) {
    Selection selection{CO_TRY(co_await backup.list_kept())};
    const bool has_topic = !command.topic.empty();
    selection.cut =
        CO_TRY(choose_cut(selection.cuts, {command.cut, command.time_ms,
                                           command.allows_partial || has_topic, current_until_ms}));
    if (has_topic) {
        CO_TRY(co_await select_topic(backup, command, selection));
    }
    const CutName last =
        CO_TRY(choose_cut(selection.cuts, {command.cut, command.time_ms, true, current_until_ms}));
    if (!has_topic && last != selection.cut) {
        selection.notes.push_back(fmt::format(
            "The later cuts, up to {}, lack partitions. --allow-partial takes the last of them.",
            last.describe()));
    }
    co_return selection;
}

}  // namespace millrace::broker::archive
