#include "broker/link/control/link_runner.h"

#include <fmt/format.h>
#include <algorithm>

#include "lib/kafka/topic_name.h"

namespace millrace::broker::link {
namespace {

using mirror::Phase;

constexpr Duration kSampleInterval = 1s;
constexpr std::size_t kSamplesMax = 6;
constexpr Duration kNoticeTimeMax = 5s;
constexpr std::size_t kMissedMax = 16;  // topics that are watched at one time
// The client that waits for a check has a time-out of its own.
constexpr Duration kCheckTimeMax = 15s;

kafka::CommitLinkOffsetsRequest::Limit group_limit_of(const MirrorTopic& topic, std::int32_t index,
                                                      std::int64_t end) {
    const mirror::MirrorRecord& record = *topic.record;
    const bool is_cut = record.phase == Phase::rewinding;
    const std::int64_t at = record.phase == Phase::promoted ? record.promoted_at : -1;
    return {topic.name, index, end, is_cut, is_cut && record.resumes == 0, at, record.group_epochs};
}

bool is_deleted_at_source(const SourceWork* work, const MirrorTopic& topic) {
    return work != nullptr &&
           optional_value(work->deleted(), topic.name) == topic.record->source_topic_id;
}

}  // namespace

LinkRunner::LinkRunner(const Controls& controls, std::string name, LinkRecord record,
                       LinkSettings settings, const Result<mirror::Source>& source)
    : x_link{controls, std::move(name), std::move(record), std::move(settings)} {
    if (!source) {
        x_source_problem = source.error().message;
        return;
    }
    x_link.source =
        std::make_unique<mirror::SourceClient>(controls.runtime, source->bootstrap, source->client);
    x_work = std::make_unique<SourceWork>(x_link);
}

void LinkRunner::set_record(LinkRecord record) {
    if (std::exchange(x_link.record, std::move(record)) != x_link.record && x_work != nullptr) {
        x_work->follow_record();
    }
}

void LinkRunner::hurry() {
    if (x_work != nullptr) {
        x_work->hurry();
    }
}

// An order for the whole link is stored once, and reaches its topics here.
NextRecord LinkRunner::next_record(const MirrorTopic& topic, const TopicFacts& facts) const {
    NextRecord ordered;
    if (x_link.record.phase == LinkPhase::failed_over) {
        ordered = begin_cut_over(*topic.record, facts, true);
    } else if (x_link.record.phase != LinkPhase::open) {
        ordered = begin_promotion(*topic.record);
    }
    if (!ordered && x_link.settings.skips_lost && topic.record->phase == Phase::mirroring) {
        ordered = resume(*topic.record, facts, kafka::LinkRemedy::skip_lost);
    }
    return ordered ? ordered : routine_step(*topic.record, facts);
}

// A write that fails is decided anew in the next step.
void LinkRunner::write(const MirrorTopic& topic, const mirror::MirrorRecord& next) {
    (void)x_link.controls.writer.write({topic.name, topic.record->revision, next});
}

// A broker misses a record if its notice is deleted too early, as by a broker with a wrong clock.
// Another write of the same record makes a new notice.
bool LinkRunner::is_missed(const MirrorTopic& topic) {
    const std::int64_t revision = topic.record->revision;
    const Instant now = x_link.controls.runtime.loop.now();
    if (!x_link.controls.reports.broker_behind(topic.name, revision)) {
        x_missed.erase(topic.name);
        return false;
    }
    const auto known = x_missed.find(topic.name);
    if (known != x_missed.end() && known->second.first == revision) {
        const bool is_overdue = now - known->second.second >= kNoticeTimeMax;
        if (is_overdue) {
            x_missed.erase(known);
        }
        return is_overdue;
    }
    if (known != x_missed.end() || x_missed.size() < kMissedMax) {
        x_missed[topic.name] = {revision, now};
    }
    return false;
}

// The mirror record goes when a topic is deleted, so the link keeps the names of those that have left.
// The schemas are listed and struck off only by orders.
void LinkRunner::note_detached() {
    const auto note = [this](LinkRecord record) {
        for (const MirrorTopic& topic : x_link.topics()) {
            if (x_link.settings.takes_schemas(topic.name)) {
                continue;
            }
            if (topic.record->phase < Phase::stopping) {
                record.detached.erase(topic.name);
            } else if (!record.is_closed()) {
                record.detached.insert(topic.name);
            }
        }
        return record;
    };
    const auto edit = [this, note](LinkRecords& links) {
        if (LinkRecord* record = find_value(links, x_link.name)) {
            *record = note(*record);
        }
        return Status();
    };
    if (x_noting.size() == 0 && note(x_link.record) != x_link.record) {
        x_noting.start(x_link.controls.change_links(edit), [](const Status& /*tried again*/) {});
    }
}

bool LinkRunner::step() {
    note_detached();
    std::erase_if(x_missed,
                  [this](const auto& one) { return !x_link.controls.records.contains(one.first); });
    bool is_changing = false;
    std::vector<Ending> endings;
    std::vector<kafka::CommitLinkOffsetsRequest::Limit> limits;
    for (const MirrorTopic& topic : x_link.topics()) {
        const bool is_promoted = topic.record->phase == Phase::promoted;
        is_changing |= !is_promoted && topic.record->phase != Phase::mirroring;
        if (x_link.controls.writer.is_writing(topic.name)) {
            continue;
        }
        if (is_missed(topic)) {
            write(topic, *topic.record);
            continue;
        }
        if (is_promoted && !topic.record->owes_limits) {
            continue;
        }
        const TopicFacts facts = x_link.facts_of(topic);
        if (facts.lowest_epoch < topic.record->epoch_floor) {
            x_link.controls.check_epoch_floor(topic.name);
        }
        if (const auto ends = group_limits(*topic.record, facts)) {
            endings.push_back({topic, after_group_limits(*topic.record, facts)});
            for (const auto& [index, end] : *ends) {
                limits.push_back(group_limit_of(topic, index, end));
            }
        } else if (const NextRecord next = next_record(topic, facts)) {
            write(topic, *next);
            is_changing = true;
        }
    }
    if (!endings.empty() && x_lowering.size() == 0) {
        x_lowering.start(end_phases(std::move(endings), std::move(limits)),
                         [this](const Status& ended) {
                             x_lowering_problem = ended ? "" : ended.error().message;
                         });
    }
    take_sample();
    return is_changing;
}

Job<> LinkRunner::end_phases(std::vector<Ending> endings,
                             std::vector<kafka::CommitLinkOffsetsRequest::Limit> limits) {
    const Status lowered = co_await lower_group_offsets(x_link.controls, limits);
    const auto* groups = x_link.controls.services.metadata.topic(kafka::kGroupTopic);
    for (auto& [topic, next] : endings) {
        next.owes_limits |= !lowered;
        if (!lowered && groups != nullptr && topic.record->released.empty()) {
            for (const auto& [index, state] : groups->partitions) {
                next.group_epochs.push_back(state.leader_epoch);
            }
        }
        if (lowered ||
            (lowered.error().code == Errc::not_found && topic.record->phase == Phase::sealing)) {
            write(topic, next);
        }
    }
    co_return lowered;
}

// The lag of a link that copies nothing is not needed, and costs time for each partition.
void LinkRunner::take_sample() {
    const Instant now = x_link.controls.runtime.loop.now();
    if (!x_samples.empty() && now - x_samples.back().at < kSampleInterval) {
        return;
    }
    const std::int64_t bytes = x_link.controls.reports.copied_bytes(x_link.name);
    const bool has_copied = !x_samples.empty() && x_samples.back().copied_bytes != bytes;
    x_samples.push_back({now, bytes, has_copied ? status(false).lag_records : -1});
    if (x_samples.size() > kSamplesMax) {
        x_samples.pop_front();
    }
}

StoredPositions::Missing LinkRunner::missing_positions() const {
    return x_work != nullptr ? x_work->offsets().stored().missing()
                             : StoredPositions(x_link).missing();
}

std::string LinkRunner::owed_limits() const {
    const auto owes = [](const MirrorTopic& topic) { return topic.record->owes_limits; };
    return std::ranges::none_of(x_link.topics(), owes)
               ? ""
               : "some groups or queues had no working coordinator at the cut-over; start its broker. "
                 "Their positions are then lowered to the end of the copy, or they may skip new records";
}

std::vector<LinkStatus::Problem> LinkRunner::problems() const {
    auto all = x_work == nullptr ? std::vector<LinkStatus::Problem>{{"source", x_source_problem}}
                                 : x_work->problems();
    const bool has_source = all.empty() || all.front().kind != "source";
    if (has_source && !x_link.record.is_paused && x_link.has_fetching_topics()) {
        for (std::string& problem : x_link.controls.reports.problems_of(x_link.name)) {
            all.push_back({"brokers", std::move(problem)});
        }
        if (std::string awaited = x_work->offsets().stored().awaited(); !awaited.empty()) {
            all.push_back({"positions", std::move(awaited)});
        }
    }
    if (std::string owed = owed_limits(); !owed.empty()) {
        all.push_back({"groups", std::move(owed)});
    }
    return all;
}

LinkStatus LinkRunner::status(bool with_partitions) const {
    const Controls& controls = x_link.controls;
    LinkStatus status{
        .name = x_link.name,
        .source_cluster_id = x_link.record.source_id(),
        .upstream_cluster_ids = x_link.record.upstream,
        .detached_topics = to_vector<std::string>(x_link.record.detached),
        .copies_schemas = x_link.settings.takes_topic(kafka::kSchemasTopic) &&
                          !x_link.record.detached.contains(std::string(kafka::kSchemasTopic))};
    for (const auto& [name, value] : x_link.record.settings) {
        const bool fits = value.size() <= kafka::link_setting::kPieceBytes;
        const std::string shown = fits ? value : fmt::format("({} bytes)", value.size());
        status.settings.push_back({name, is_secret(name) ? std::nullopt : std::optional(shown)});
    }
    TopicSurroundings around{
        .link = x_link.record,
        .awaited_by_drain = x_work == nullptr ? x_source_problem : x_work->drain().awaited(),
        .awaited_by_groups = x_lowering_problem,
        .with_partitions = with_partitions};
    for (const MirrorTopic& topic : x_link.topics()) {
        around.broker_behind = controls.reports.broker_behind(topic.name, topic.record->revision);
        auto& shown = status.topics.emplace_back(
            topic_status(topic.name, *topic.record,
                         controls.reports.facts_of(topic.name, *topic.record), around));
        shown.topic_id = controls.services.metadata.topic(topic.name)->id;
        shown.late_records = x_work == nullptr ? -1 : x_work->late_records(topic.name);
        if (!is_deleted_at_source(x_work.get(), topic)) {
            shown.source_change.clear();  // the operator would delete records
        }
    }
    status.problems = problems();
    const bool has_source = status.problems.empty() || status.problems.front().kind != "source";
    sum_up(status, x_link.record,
           x_work != nullptr && x_work->topics().missing().empty() &&
               ((has_source && !x_link.record.is_paused) || !status.topics.empty()));
    const auto first = std::ranges::find_if(
        x_samples, [](const Sample& sample) { return sample.lag_records >= 0; });
    if (x_samples.size() > 1) {
        status.bytes_per_second = (x_samples.back().copied_bytes - x_samples.front().copied_bytes) *
                                  1000 / to_millis(x_samples.back().at - x_samples.front().at);
    }
    if (status.lag_records == 0) {
        status.time_left_ms = 0;
    } else if (status.lag_records > 0 && first != x_samples.end() &&
               first->lag_records > status.lag_records) {
        const double share = static_cast<double>(status.lag_records) /
                             static_cast<double>(first->lag_records - status.lag_records);
        const auto took = static_cast<double>(to_millis(controls.runtime.loop.now() - first->at));
        status.time_left_ms = static_cast<std::int64_t>(std::min(share * took, 1e15));
    }
    return status;
}

Future<Findings> LinkRunner::check() {
    return Future<Findings>([this](const auto& done) {
        if (x_work == nullptr) {
            done(fail(Errc::invalid_argument, x_source_problem));
            return;
        }
        runtime::Loop& loop = x_link.controls.runtime.loop;
        const runtime::TimerId timer = loop.run_after(kCheckTimeMax, [done] {
            done(fail(Errc::timed_out,
                      fmt::format("the source has not answered within {} s", kCheckTimeMax / 1s)));
        });
        x_checks.start(check_source(x_link, *x_work), [&loop, timer, done](Result<Findings> found) {
            loop.cancel(timer);
            done(std::move(found));
        });
    });
}

}  // namespace millrace::broker::link
