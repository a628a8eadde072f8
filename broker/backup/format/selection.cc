#include "broker/backup/format/selection.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <ranges>

#include "broker/backup/format/catalogue.h"
#include "broker/backup/format/cut_draft.h"
#include "lib/kafka/backup_terms.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::archive {
namespace {

constexpr std::size_t kLatestCutsTried = 4;
constexpr std::size_t kChoicesShown = 10;
constexpr std::string_view kSpanMagic = "MILLSPAN";
constexpr std::uint64_t kSpanBytesMax = 4096;

bool has_all_of(const Cut& cut, const kafka::Uuid& id, const Command& command) {
    const auto is_complete = [&](std::string_view name) {
        const Topic* topic = cut.find(name);
        return topic == nullptr || topic->is_complete();
    };
    const auto topic = cut.topics.find(id);
    return topic != cut.topics.end() &&
           (command.allows_partial ||
            (topic->second->is_complete() && is_complete(kafka::kTransactionTopic) &&
             (!command.brings_offsets || is_complete(kafka::kGroupTopic))));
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

Job<Currency> read_currency(const Backup& backup) {
    const auto bytes =
        CO_TRY(if_intact(co_await backup.store().get(backup.keys().current(), kSpanBytesMax)));
    const auto span = unwrap<kafka::CutSpan>(kSpanMagic, {}, bytes ? bytes->view() : BytesView());
    co_return span ? Currency{CutName::parse(span->cut).value_or(CutName()), span->until_ms}
                   : Currency();
}

class CutSelector {
 public:
    CutSelector(const Backup& backup, const Command& command)
        : x_backup(backup), x_command(command) {}

    Job<Selection> run(Currency own) {
        const Currency stored = CO_TRY(co_await read_currency(x_backup));
        x_found.cuts = CO_TRY(co_await x_backup.list_kept());
        const std::vector<CutName>& cuts = x_found.cuts;
        x_current = std::ranges::binary_search(cuts, own.cut) ? own : stored;
        WantedCut wanted{x_command.cut, x_command.time_ms, true,
                         !cuts.empty() && cuts.back() == x_current.cut ? x_current.until_ms : -1};
        const CutName latest = CO_TRY(choose_cut(cuts, wanted));
        x_latest = latest;
        if (x_command.topic.empty()) {
            wanted.allows_partial = x_command.allows_partial;
            x_found.cut = CO_TRY(choose_cut(cuts, wanted));
        } else {
            CO_TRY(co_await find_topic());
            CO_TRY(co_await find_cut_of_topic());
        }
        if (x_latest != latest && x_latest.number < CO_TRY(co_await x_backup.window()).first) {
            CO_TRY(object(fmt::format(
                "the last cuts with the topic {} have left the window. --cut {} takes its state of {}",
                x_found.topic, x_latest.number, exact_time(x_latest.time_ms))));
        }
        if (x_found.cut != x_latest) {
            CO_TRY(co_await check_later_cuts());
        }
        if (x_latest == latest) {
            CO_TRY(check_none_vanished());
            CO_TRY(co_await check_span());
        } else if (!x_command.allows_partial) {
            CO_TRY(co_await check_deletion_seen());
        }
        x_found.content = x_loaded[x_found.cut];
        co_return std::move(x_found);
    }

 private:
    bool is_by_time() const { return x_command.time_ms >= 0 && x_command.cut < 0; }
    bool wants_latest() const { return x_command.time_ms < 0 && x_command.cut < 0; }

    static Status object(const std::string& why) { return fail(Errc::not_found, why); }

    // The currency was read before the listing, so its cut had been stored by then.
    Status check_none_vanished() {
        if (!wants_latest() || x_current.cut.number <= x_latest.number ||
            x_current.cut.time_ms <= x_latest.time_ms) {
            return {};
        }
        const std::string loss = x_current.cut.describe() + " was stored, but is missing";
        x_found.notes.push_back("The later " + loss + ".");
        return x_command.allows_partial
                   ? Status()
                   : object(fmt::format("{}. --cut {} or --allow-partial takes an earlier state",
                                        loss, x_found.cut.number));
    }

    // The error for a damaged cut names an earlier one to try.
    Job<const Cut*> load(CutName name) {
        if (x_loaded[name] != nullptr) {
            co_return x_loaded[name].get();
        }
        auto cut =
            co_await x_backup.load(name, needed_topics(x_command.topic, x_command.brings_offsets));
        if (!cut && is_damage(cut.error())) {
            std::optional<CutName> before;
            for (const CutName& other : x_found.cuts) {
                if (other.is_full && other.number <= name.number) {
                    before = last_whole(x_found.cuts, other.number);
                }
            }
            cut.error().message +=
                before ? fmt::format("; {} does not build on it", before->describe()) : "";
        }
        x_loaded[name] = std::make_shared<const Cut>(CO_TRY(std::move(cut)));
        co_return x_loaded[name].get();
    }

    // The latest comes first.
    Job<std::vector<kafka::CutDeparture>> find_namesakes() {
        const Cut& anchor = *CO_TRY(co_await load(x_latest));
        const kafka::Uuid id = topic_named(anchor, x_command.topic);
        const Catalogue deleted{.topics = {anchor.departures.rbegin(), anchor.departures.rend()}};
        auto found = deleted.named(x_command.topic);
        if (wants_latest() &&
            (!anchor.header.void_ranges.empty() || (id.is_zero() && found.empty()))) {
            found = CO_TRY(co_await read_catalogue(x_backup, x_found.cuts)).named(x_command.topic);
        }
        std::erase_if(found, [&](const auto& gone) {
            return x_command.cut >= 0 || gone.topic_id == id ||
                   gone.last_number < x_found.cuts.front().number;
        });
        if (!id.is_zero()) {
            found.insert(found.begin(), {id, anchor.topics.at(id)->name, x_latest.number, -1});
        }
        co_return found;
    }

    Job<> find_topic() {
        auto found = CO_TRY(co_await find_namesakes());
        if (found.empty()) {
            co_return fail(
                Errc::not_found,
                fmt::format("{} has no topic {:.249}; millrace backup list shows the topics",
                            x_latest.describe(), x_command.topic));
        }
        const kafka::CutDeparture chosen = found.front();
        const auto purged = CO_TRY(co_await x_backup.list_purged());
        if (purged.contains(chosen.topic_id)) {
            co_return fail(Errc::not_found, "the topic " + chosen.name + " has been purged");
        }
        x_found.topic_id = chosen.topic_id;
        x_found.topic = chosen.name;
        x_last_number = chosen.last_number;
        std::erase_if(found, [&](const auto& other) { return purged.contains(other.topic_id); });
        if (found.size() == 1) {
            co_return {};
        }
        if (!wants_latest() && chosen.last_ms < 0) {
            x_found.notes.push_back(fmt::format(
                "An earlier topic named {} existed until {}. To get that one, pass --topic {}.",
                chosen.name, exact_time(found[1].last_ms), found[1].topic_id.to_string()));
            co_return {};
        }
        std::vector<std::string> choices;
        for (const kafka::CutDeparture& topic : found | std::views::take(kChoicesShown)) {
            choices.push_back(fmt::format(
                "--topic {} for the one that {}", topic.topic_id.to_string(),
                topic.last_ms < 0 ? "exists" : "was deleted after " + exact_time(topic.last_ms)));
        }
        co_return object(fmt::format("{} topics have had the name {}. Pass {}", found.size(),
                                     chosen.name, fmt::join(choices, ", or ")));
    }

    Job<> find_cut_of_topic() {
        const auto candidates = x_command.cut >= 0 ? std::vector{x_latest}
                                                   : candidates_up_to(x_found.cuts, x_last_number);
        for (const CutName& name : candidates) {
            const Cut& cut = *CO_TRY(co_await load(name));
            if (has_all_of(cut, x_found.topic_id, x_command)) {
                x_found.cut = name;
                x_latest = candidates.front();
                co_return {};
            }
        }
        co_return fail(Errc::not_found,
                       fmt::format("no cut that fits has all of the topic {}; --allow-partial "
                                   "takes one that lacks records",
                                   x_found.topic));
    }

    // A damaged cut may have had anything. Damage of the earlier one is left to its check.
    Job<bool> may_have_more(CutName later, CutName earlier) {
        const auto first = CO_TRY(if_intact(co_await load(earlier)));
        const auto second = CO_TRY(if_intact(co_await load(later)));
        if (!first || !second) {
            co_return first.has_value();
        }
        const Cut& after = **second;
        const kafka::Uuid& id = x_found.topic_id;
        if (id.is_zero()) {
            // Before format 12, each controller has written the metadata anew.
            co_return is_by_time() && after.header.interval_ms >= 0 ? has_news(**first, after, {})
                                                                    : has_more(after, **first, id);
        }
        // While a topic is being deleted it is incomplete, and its offsets are deleted too.
        const kafka::Uuid groups = topic_named(after, kafka::kGroupTopic);
        co_return !after.topics.contains(id) || has_more(after, **first, id) ||
            (x_command.brings_offsets && !groups.is_zero() && after.topics.at(id)->is_complete() &&
             has_more(after, **first, groups));
    }

    // A partition that a partial cut has missed may have taken records all the same. A restore
    // without a topic wants all partitions.
    bool misses_wanted(const Cut& cut) const {
        const auto topic = cut.topics.find(x_found.topic_id);
        return topic == cut.topics.end() || !topic->second->is_complete();
    }

    // A deletion waits for a cut, but not while cuts keep failing.
    Job<> check_deletion_seen() {
        const auto next = std::ranges::upper_bound(x_found.cuts, x_latest);
        if (next == x_found.cuts.end()) {
            co_return {};
        }
        const auto header = CO_TRY(if_intact(co_await x_backup.read_header(*next)));
        if (header && header->interval_ms < 0) {
            co_return {};
        }
        const bool lacks_cuts = header && header->previous_number > x_latest.number;
        const std::int64_t until =
            std::max(x_latest.time_ms, header && !lacks_cuts ? header->previous_until_ms : -1);
        if (!lacks_cuts &&
            next->time_ms - until <= round_millis_max(x_loaded.at(x_latest)->header)) {
            co_return {};
        }
        co_return object(fmt::format(
            "the topic {} was deleted in a gap of the backup from {} to {}, so its last records "
            "may be missing. --cut {} takes its state before the gap",
            x_found.topic, exact_time(until), exact_time(next->time_ms), x_found.cut.number));
    }

    Job<> check_later_cuts() {
        const bool loses = CO_TRY(co_await may_have_more(x_latest, x_found.cut));
        const std::string later = fmt::format(
            "cuts after {}, up to {}, are partial{}", x_found.cut.describe(), x_latest.describe(),
            loses
                ? ", and have changes that it lacks"
                : ", and add no record that they could see, but may have deletions or other settings");
        if (!loses && !(is_by_time() && misses_wanted(*CO_TRY(co_await load(x_latest))))) {
            x_found.notes.push_back("The " + later + ". --allow-partial takes the last of them.");
            co_return {};
        }
        co_return object(fmt::format(
            "the {}. --allow-partial takes the last of them, and --cut {} goes back to the whole one",
            later, x_found.cut.number));
    }

    // A cut stands for the time from its own until it was last seen to be current.
    Job<> check_span() {
        if (!is_by_time()) {
            co_return {};
        }
        const std::int64_t time_ms = x_command.time_ms;
        const auto own =
            CO_TRY(if_intact(co_await x_backup.read_header(x_latest))).value_or(kafka::CutHeader());
        if (own.previous_until_ms >= time_ms && own.previous_until_ms > x_latest.time_ms &&
            own.previous_until_ms - kImplausibleLeadMs < time_ms) {
            co_return object(fmt::format(
                "the controller's clock has gone back before {}, so that cut may have records from "
                "after {}. Choose it or cut {} with --cut",
                x_latest.describe(), exact_time(time_ms), own.previous_number));
        }
        const auto next = std::ranges::upper_bound(x_found.cuts, x_latest);
        if (next == x_found.cuts.end()) {
            co_return {};
        }
        const auto header = CO_TRY(if_intact(co_await x_backup.read_header(*next)));
        const std::int64_t until = std::max(
            {x_latest.time_ms, x_current.cut == x_latest ? x_current.until_ms : -1,
             header && header->previous_number == x_latest.number ? header->previous_until_ms
                                                                  : -1});
        const bool lacks_cuts = header && header->previous_number > x_latest.number;
        // The next cut may be partial, or from a wrong clock and earlier than the wanted time.
        const CutName after =
            *std::ranges::min_element(next, x_found.cuts.end(), {}, [time_ms](const CutName& cut) {
                return std::tuple(cut.time_ms <= time_ms, !cut.is_whole,
                                  cut.is_whole ? cut.time_ms : -cut.number);
            });
        if (time_ms - until <= (lacks_cuts ? 0 : round_millis_max(own)) ||
            (!lacks_cuts && !CO_TRY(co_await may_have_more(after, x_latest)))) {
            co_return {};
        }
        if (header && header->interval_ms < 0) {
            x_found.notes.push_back(fmt::format(
                "The next cut is {}. The release that wrote it did not record whether the cluster "
                "was idle until then, or the backup was interrupted.",
                next->describe()));
            co_return {};
        }
        co_return object(fmt::format(
            "no cut shows the state at {}: the backup has a gap from {} to {}, in which the "
            "cluster has changed. --cut {} takes the state before it, and --cut {} the one after it",
            exact_time(time_ms), exact_time(until), exact_time(after.time_ms), x_latest.number,
            after.number));
    }

    const Backup& x_backup;
    const Command& x_command;
    Selection x_found;
    Currency x_current;
    CutName x_latest;                // the last one that fits, even if it is partial
    std::int64_t x_last_number = 0;  // no later cut has the topic
    std::map<CutName, Shared<Cut>> x_loaded;
};

}  // namespace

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
    const bool is_whole_restore = (action == restore || action == plan) && command.topic.empty();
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
    const bool may_guess =
        own_cluster_id.empty() || (action != purge && action != unpin && action != retire);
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

void note_other_cluster(const Backup& backup, const std::string& own_cluster_id,
                        const Command& command, std::vector<std::string>& notes) {
    if (command.source.empty() && !own_cluster_id.empty() &&
        backup.cluster_id() != own_cluster_id) {
        notes.push_back(fmt::format(
            "This cluster has no backup of its own. The only backup in the bucket is that of "
            "another cluster, {}.",
            backup.cluster_id()));
    }
}

Job<Selection> select_cut(Backup backup, Command command, Currency own) {
    CutSelector selector(backup, command);
    co_return co_await selector.run(own);
}

TopicFilter needed_topics(std::string topic, bool brings_offsets) {
    if (topic.empty()) {
        return nullptr;
    }
    return
        [topic = std::move(topic), brings_offsets](const kafka::Uuid& id, std::string_view name) {
            return name == topic || name == kafka::kTransactionTopic ||
                   (brings_offsets && name == kafka::kGroupTopic) || id.to_string() == topic;
        };
}

Job<> write_currency(Backup backup, Currency currency) {
    const kafka::CutSpan span{currency.cut.to_string(), currency.until_ms};
    co_return co_await backup.store().put(backup.keys().current(),
                                          SharedBytes(wrap(kSpanMagic, {}, span)));
}

}  // namespace millrace::broker::archive
