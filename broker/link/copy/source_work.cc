#include "broker/link/copy/source_work.h"

#include "lib/kafka/admin/make_call.h"
#include "lib/kafka/client/metadata_request.h"

namespace millrace::broker::link {
namespace {

constexpr Duration kTopicsInterval = 2s;
constexpr Duration kGroupsInterval = 1s;
constexpr Duration kSettingsInterval = 5s;
constexpr Duration kAfterChange = 200ms;
constexpr Duration kDrainInterval = 200ms;
constexpr std::string_view kTopicsChore = "topics";
constexpr std::string_view kGroupsChore = "groups";
constexpr std::string_view kDrainChore = "promotion";

}  // namespace

SourceWork::SourceWork(LinkContext& link) : x_link(link) {
    follow_record();
}

void SourceWork::start(std::string_view kind, Duration interval,
                       const std::function<Job<>()>& round) {
    x_chores.try_emplace(kind, x_link.controls.runtime.loop, interval, round);
}

void SourceWork::follow_record() {
    if (x_link.record.is_paused) {
        x_chores.clear();
        x_source_problem.clear();
        return;
    }
    start(kTopicsChore, kTopicsInterval, [this] { return follow_topics(); });
    start(kDrainChore, kTopicsInterval, [this] { return watch_drain(); });
    start("settings", kSettingsInterval, [this] { return x_settings.run(); });
    start(kGroupsChore, kGroupsInterval, [this] { return copy_offsets(); });
    for (const GrantCopy& grants : kGrantCopies) {
        if (x_link.settings.*grants.is_wanted && x_link.copies_grants()) {
            start(grants.kind, kSettingsInterval, [this, &grants] { return grants.run(x_link); });
        } else {
            x_chores.erase(grants.kind);
            x_link.differences.erase(grants.kind);
        }
    }
}

void SourceWork::hurry() {
    for (auto& [kind, chore] : x_chores) {
        chore.hurry();
    }
}

// A link that has ended still looks for late records, and does not mind if the source is gone.
Job<> SourceWork::follow_topics() {
    const Status read = co_await x_topics.read_metadata();
    const bool needs_source = !x_link.record.is_closed() || x_link.has_fetching_topics();
    x_source_problem = read || !needs_source ? "" : read.error().message;
    if (!x_source_problem.empty() && read.error().code == Errc::conflict) {
        x_source_problem += "; to change the source, run millrace link update, or else fail over";
    }
    if (!read) {
        co_return {};
    }
    const Status changed = co_await x_topics.run();
    if (changed && x_topics.has_changed()) {
        x_chores.at(kTopicsChore).hurry(kAfterChange);
    }
    (void)co_await count_late_records();
    (void)co_await confirm_deletions();
    co_return changed;
}

// A broker may have old metadata, so all must answer alike, and the last leader must be among them.
Job<> SourceWork::confirm_deletions() {
    using Told = mirror::SourceMetadata;
    const std::set<std::int32_t> brokers = key_set(x_link.metadata->brokers);
    const auto leaders = std::exchange(x_leaders, {});
    std::map<std::string, kafka::Uuid> gone;
    for (const auto& [name, record] : x_link.topics()) {
        const kafka::Uuid& id = record->source_topic_id;
        const int now = x_link.metadata->leader_of({name, kafka::PartitionId(0)}, id).broker;
        const int last = x_leaders[name] = now >= 0 ? now : value_or(leaders, name, -1);
        if (record->fetches() && x_link.metadata->topic(name, id) == nullptr &&
            (last < 0 || brokers.contains(last))) {
            gone[name] = id;
        }
    }
    for (auto broker = brokers.begin(); broker != brokers.end() && !gone.empty(); ++broker) {
        const auto request = kafka::metadata_request(key_vector(gone));
        auto call = admin::make_call<Told>(kafka::BrokerId(*broker), request, &Told::of);
        call.envelope.versions = kafka::kWithoutCreation;
        const Told told = (co_await x_link.ask_source(std::move(call))).value_or(Told());
        std::erase_if(gone, [&, agrees = key_set(told.brokers) == brokers](const auto& one) {
            const auto* listed = told.topic(one.first, {});  // without an id it may be the same
            return !agrees || (listed != nullptr && listed->id.is_zero()) ||
                   told.leader_of({one.first, {}}, one.second).stop == mirror::StopCause::none;
        });
    }
    x_deleted = std::move(gone);
    co_return {};
}

Job<> SourceWork::copy_offsets() {
    if (x_link.has_fetching_topics()) {
        const OffsetCopy::Found found = CO_TRY(co_await x_offsets.run(false));
        x_chores.at(kGroupsChore).note_idle(found.idle_time);
    }
    co_return {};
}

Job<> SourceWork::watch_drain() {
    if (x_drain.is_wanted()) {
        x_chores.at(kDrainChore).hurry(kDrainInterval);
    }
    co_return co_await x_drain.run();
}

Job<> SourceWork::count_late_records() {
    std::vector<MirrorTopic> topics = x_link.topics();
    std::erase_if(topics, [this](const MirrorTopic& topic) {
        return topic.record->phase != mirror::Phase::promoted || x_link.at_source(topic) == nullptr;
    });
    const Result<Ends> ends = co_await ask_source_ends(x_link, topics, SourceEnd::high_watermark);
    x_late_records.clear();
    for (const MirrorTopic& topic : ends ? topics : std::vector<MirrorTopic>()) {
        std::int64_t& late = x_late_records[topic.name];
        // Its epochs show that the old site has become a mirror of this one since.
        const auto* theirs = x_link.at_source(topic);
        if (theirs != nullptr &&
            theirs->highest_epoch() - mirror::kEpochLead >= topic.record->epoch_floor) {
            continue;
        }
        for (auto at = ends->lower_bound({topic.name, kafka::PartitionId(0)});
             at != ends->end() && at->first.topic == topic.name; ++at) {
            const std::int64_t copied =
                value_or(topic.record->cut_overs, at->first.partition.value(), {}).offset;
            late += std::clamp<std::int64_t>(at->second - copied, 0, INT64_MAX - late);
        }
    }
    co_return {};
}

std::int64_t SourceWork::late_records(const std::string& topic) const {
    return value_or(x_late_records, topic, -1);
}

std::vector<kafka::DescribeLinksResponse::Link::Problem> SourceWork::problems() const {
    if (!x_source_problem.empty()) {
        return {{"source", x_source_problem}};
    }
    std::vector<kafka::DescribeLinksResponse::Link::Problem> problems;
    const auto add = [&](std::string_view kind, const std::string& text) {
        if (!text.empty()) {
            problems.push_back({std::string(kind), text});
        }
    };
    add("topics", x_topics.refused());
    if (x_link.settings.implies_topic(kafka::kSchemasTopic)) {
        add("schemas", x_topics.schemas_problem());
    }
    if (x_link.has_fetching_topics()) {
        add("groups", summary_of(x_offsets.last().conflicts));
        add("differences", summary_of(x_offsets.last().differences));
    }
    for (const auto& [kind, chore] : x_chores) {
        add(kind, chore.problem());
    }
    add("differences", summary_of(x_link.all_differences()));
    return problems;
}

}  // namespace millrace::broker::link
