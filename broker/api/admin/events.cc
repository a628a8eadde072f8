// DescribeEvents returns the recent events of this broker, as far as the client may see them.
#include <algorithm>
#include <array>
#include <ranges>

#include "broker/api/call/access.h"
#include "broker/api/call/handlers.h"
#include "broker/events/recorder.h"
#include "lib/base/unicode.h"

namespace millrace::broker::api {
namespace {

using kafka::DescribeEventsRequest;
using kafka::DescribeEventsResponse;

constexpr std::size_t kEventBytesMax = 1 << 20;  // One more event may follow in a response.
constexpr std::size_t kSubjectNameBytesMax = 1000;

struct ScopeTerms {
    const char* name;
    ResourceType resource;
};
// These are in the order of events::Scope and of LogLevel.
constexpr auto kScopeTerms = std::to_array<ScopeTerms>({
    {"cluster", ResourceType::cluster},
    {"topic", ResourceType::topic},
    {"group", ResourceType::group},
    {"transaction", ResourceType::transactional_id},
    {"token", ResourceType::delegation_token},
});
constexpr std::array kEventLevels{"debug", "info", "warning", "error"};

bool may_see(const Access& access, const events::Kind& kind, const events::Subject& subject) {
    const AclOperation right =
        kind.shows_settings ? AclOperation::describe_configs : AclOperation::describe;
    if (!subject.topic.empty() && !access.has(right, ResourceType::topic, subject.topic)) {
        return false;
    }
    const ResourceType resource = kScopeTerms.at(std::to_underlying(subject.scope)).resource;
    if (resource == ResourceType::cluster) {
        return access.has_on_cluster(right);
    }
    return resource == ResourceType::topic ? !subject.topic.empty()
                                           : access.has(right, resource, subject.name);
}

// Removes what only a client with Describe on the cluster may know: who asked, and where logs lie.
void conceal(events::Summary& summary, const replica::ReplicaSet& replicas) {
    const auto without_paths = [&](std::string& text) {
        constexpr std::string_view kInstead = "LOG_DIR";
        for (const log::LogDirectory* directory : replicas.directories()) {
            const std::string& path = directory->path();
            for (std::size_t at = text.find(path); at != std::string::npos;
                 at = text.find(path, at + kInstead.size())) {
                text.replace(at, path.size(), kInstead);
            }
        }
    };
    summary.by = {};
    without_paths(summary.what);
    without_paths(summary.why);
    std::ranges::for_each(summary.items, without_paths, &events::Item::detail);
}

// The part of a summary that the client has asked for and may see.
std::optional<events::Summary> visible_part(const Access& access,
                                            const DescribeEventsRequest& request,
                                            const events::Summary& summary) {
    if (!request.kind.empty() && request.kind != summary.kind.name) {
        return std::nullopt;
    }
    std::vector<events::Item> items;
    std::ranges::copy_if(summary.items, std::back_inserter(items), [&](const events::Item& item) {
        const events::Subject& subject = item.subject;
        return (request.topic.empty() || request.topic == subject.topic) &&
               (request.group.empty() ||
                (subject.scope == events::Scope::group && request.group == subject.name)) &&
               may_see(access, summary.kind, subject);
    });
    if (items.empty()) {
        return std::nullopt;
    }
    return events::Summary{summary.kind, summary.what,     summary.why,     summary.by,
                           summary.time, summary.position, std::move(items)};
}

// Adds the summary to the response, and returns about the size that it has there.
std::size_t add_event(DescribeEventsResponse& response, events::Summary summary,
                      std::int32_t subjects_max) {
    response.events.push_back(
        {.position = summary.position,
         .time_ms = summary.time.millis,
         .kind = std::string(summary.kind.name),
         .level = kEventLevels.at(static_cast<std::size_t>(summary.kind.level)),
         .is_loss = summary.kind.weight == events::Weight::loss,
         .text = events::short_line(summary),
         .what = summary.what,
         .why = summary.why,
         .principal = summary.by.principal,
         .address = summary.by.address,
         .subject_count = static_cast<std::int32_t>(summary.items.size())});
    auto& event = response.events.back();
    summary.items.resize(
        static_cast<std::size_t>(std::clamp(subjects_max, 0, event.subject_count)));
    for (auto& [subject, detail] : summary.items) {
        for (std::string* name : {&subject.name, &subject.topic}) {
            name->resize(unicode::prefix(*name, kSubjectNameBytesMax).size());
        }
        event.subjects.push_back({kScopeTerms.at(std::to_underlying(subject.scope)).name,
                                  subject.name, subject.topic, subject.partition, detail});
    }
    return summary.bytes() + event.text.size();
}

// Routine events must not hide a loss. So after the newest events, as many older losses may follow.
void add_events(DescribeEventsResponse& response, const Services& services, const Access& access,
                const DescribeEventsRequest& request, const auto& summaries) {
    std::size_t bytes = 0;
    std::int32_t count = 0;
    for (const auto& [position, summary] : summaries) {
        const bool is_loss = summary.kind.weight == events::Weight::loss;
        auto part =
            is_loss || !response.has_more ? visible_part(access, request, summary) : std::nullopt;
        if (part && (bytes >= kEventBytesMax || count >= request.max_events)) {
            if (std::exchange(response.has_more, true) || request.position >= 0) {
                return;
            }
            bytes = 0;
            count = 0;
        }
        if (part && (is_loss || !response.has_more)) {
            if (!access.has_on_cluster(AclOperation::describe)) {
                conceal(*part, services.replicas);
            }
            bytes += add_event(response, *std::move(part), request.max_subjects);
            ++count;
        }
    }
}

}  // namespace

void handle_describe_events(Services& services, DescribeEventsRequest request,
                            Call<DescribeEventsRequest> call) {
    if (services.recorder == nullptr || request.max_events < 1 || request.position < -1) {
        call.respond({.error_code = wire_code(kafka::ErrorCode::invalid_request)});
        return;
    }
    const events::RecentEvents& recent = services.recorder->recent();
    const Access access(services, call);
    DescribeEventsResponse response{.started_ms = services.recorder->started().millis,
                                    .position = recent.last_position()};
    const std::int64_t after =
        request.started_ms == response.started_ms ? std::max<std::int64_t>(request.position, 0) : 0;
    response.has_gap = recent.has_gap_after(after);
    if (request.position < 0) {
        add_events(response, services, access, request, std::views::reverse(recent.all()));
        std::ranges::reverse(response.events);
    } else {
        add_events(response, services, access, request,
                   std::ranges::subrange(recent.all().upper_bound(after), recent.all().end()));
        response.position = response.has_more ? response.events.back().position : response.position;
    }
    call.respond(response);
}

}  // namespace millrace::broker::api
