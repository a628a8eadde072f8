#include "broker/events/rate_limit.h"

#include <utility>

namespace millrace::broker::events {
namespace {

constexpr std::size_t kCountedSubjectsMax = 20'000;  // Further ones count as noisy.
constexpr std::size_t kLeftOutSubjectsMax = 100;     // Further ones count for the cluster.

}  // namespace

bool RateLimit::admit(const Kind& kind, const Subject& subject, bool needs_line) {
    Counts& counts = x_kinds.try_emplace(kind.name, Counts{kind}).first->second;
    const std::size_t hash = std::hash<kafka::TopicPartition>()(
        {subject.name + '/' + subject.topic, kafka::PartitionId(subject.partition)});
    int uncounted = 1;
    int& events = counts.admitted.size() < kCountedSubjectsMax || counts.admitted.contains(hash)
                      ? counts.admitted[hash]
                      : uncounted;
    if (events < kEventsPerSubject &&
        (!needs_line || counts.lines < (events == 0 ? 2 : 1) * kLinesPerKind)) {
        ++events;
        counts.lines += needs_line ? 1 : 0;
        return true;
    }
    const bool is_named =
        counts.left_out.size() < kLeftOutSubjectsMax || counts.left_out.contains(subject);
    ++counts.left_out[is_named ? subject : of_cluster()];
    return false;
}

std::vector<Summary> RateLimit::end_period(WallTime now) {
    std::vector<Summary> summaries;
    for (const auto& [name, counts] : std::exchange(x_kinds, {})) {
        Summary summary{.kind = counts.kind, .time = now};
        std::uint64_t total = 0;
        for (const auto& [subject, count] : counts.left_out) {
            summary.items.push_back({subject, fmt::format("{} of them", count)});
            total += count;
        }
        summary.what = fmt::format("the rate limit has left out {} {} events in all", total, name);
        if (!summary.items.empty()) {
            summaries.push_back(std::move(summary));
        }
    }
    return summaries;
}

}  // namespace millrace::broker::events
