#include "broker/events/summary.h"

#include <algorithm>
#include <span>
#include <tuple>

#include "lib/base/collections.h"
#include "lib/base/log_levels.h"
#include "lib/base/unicode.h"

namespace millrace::broker::events {
namespace {

constexpr std::size_t kTextBytesMax = 1000;
constexpr std::size_t kNameBytesMax = 600;
constexpr std::size_t kShortListBytes = 600;
constexpr std::size_t kFullListBytes = 8000;  // Container runtimes split lines at 16 KiB.
// Shorter runs of partitions are spelled out, so that a search for "orders-3" finds them.
constexpr std::size_t kRangeMin = 17;

using Items = std::span<const Item* const>;

// The escapes lengthen the text, so it is cut again.
std::string printable(std::string_view text, std::size_t bytes_max) {
    return unicode::excerpt(unicode::excerpt(text, bytes_max), bytes_max);
}

std::string label_of(const Subject& subject) {
    std::string label = subject.scope == Scope::group         ? "group "
                        : subject.scope == Scope::transaction ? "transactional id "
                        : subject.scope == Scope::token       ? "delegation token "
                                                              : "";
    label += printable(subject.name, kNameBytesMax);
    if (!subject.topic.empty()) {
        const std::string topic = printable(subject.topic, kNameBytesMax);
        label += label.empty() ? "" : " on ";
        label += subject.partition < 0 ? "topic " + topic
                                       : fmt::format("{}-{}", topic, subject.partition);
    }
    return label;
}

std::string unless_empty(std::string_view before, std::string_view text,
                         std::string_view after = {}) {
    return text.empty() ? "" : fmt::format("{}{}{}", before, text, after);
}

std::string sentence_of(const Summary& summary) {
    const Item& first = summary.items.front();
    const std::string cause = unless_empty(", because ", summary.why) +
                              unless_empty("; requested by ", summary.by.principal) +
                              unless_empty(" from ", summary.by.address);
    if (summary.items.size() == 1) {
        return unless_empty("", label_of(first.subject), ": ") + summary.what +
               unless_empty(" (", first.detail, ")") + cause;
    }
    const std::string_view noun = first.subject.scope != Scope::topic ? "times"
                                  : first.subject.partition < 0       ? "topics"
                                                                      : "partitions";
    return fmt::format("{} {}: {}{}: ", summary.items.size(), noun, summary.what, cause);
}

// The number of consecutive partitions at the front that have the same detail.
std::size_t run_length(Items items) {
    const auto last = std::ranges::adjacent_find(items, [](const Item* one, const Item* next) {
        return one->subject.partition < 0 ||
               std::int64_t{one->subject.partition} + 1 != next->subject.partition ||
               std::tie(one->detail, one->subject.name, one->subject.topic) !=
                   std::tie(next->detail, next->subject.name, next->subject.topic);
    });
    return std::min(items.size(), static_cast<std::size_t>(last - items.begin()) + 1);
}

// Takes items from the front until the list has its size: "a-0, a-1 (x); b-0..99 (y)".
std::string take_list(Items& items, std::size_t bytes) {
    std::string list;
    for (;;) {
        const Item& first = *items.front();
        const std::size_t run = run_length(items);
        const std::string label = label_of(first.subject);
        list += label.empty() ? "the cluster" : label;
        if (run >= kRangeMin) {
            list += fmt::format("..{}", items[run - 1]->subject.partition);
        }
        items = items.subspan(run >= kRangeMin ? run : 1);
        const std::string detail = unless_empty(" (", first.detail, ")");
        if (items.empty() || list.size() >= bytes) {
            return list + detail;
        }
        list += items.front()->detail == first.detail ? ", " : detail + "; ";
    }
}

std::vector<std::string> lines_of(const Summary& summary, bool is_short) {
    const std::string sentence = sentence_of(summary);
    if (summary.items.size() == 1) {
        return {sentence};
    }
    auto sorted = to_vector<const Item*>(summary.items, [](const Item& item) { return &item; });
    // A group can occur several times in a summary, and its events must stay in their order.
    if (sorted.front()->subject.scope != Scope::group) {
        std::ranges::sort(sorted, {},
                          [](const Item* item) { return std::tie(item->detail, item->subject); });
    }
    Items rest = sorted;
    std::vector lines{sentence + take_list(rest, is_short ? kShortListBytes : kFullListBytes)};
    if (is_short && !rest.empty()) {
        lines.back() += fmt::format("; and {} more", rest.size());
    }
    while (!is_short && !rest.empty()) {
        lines.push_back(fmt::format("(continued) {}{}", sentence, take_list(rest, kFullListBytes)));
    }
    return lines;
}

}  // namespace

std::size_t Summary::bytes() const {
    std::size_t sum =
        sizeof(Summary) + what.size() + why.size() + by.principal.size() + by.address.size();
    for (const auto& [subject, detail] : items) {
        sum += sizeof(Item) + subject.name.size() + subject.topic.size() + detail.size();
    }
    return sum;
}

Summary summary_of(Event event) {
    return {.kind = event.kind,
            .what = printable(event.what, kTextBytesMax),
            .why = printable(event.why, kTextBytesMax),
            .by = {printable(event.by.principal, kNameBytesMax),
                   printable(event.by.address, kNameBytesMax)},
            .items = {{std::move(event.subject), printable(event.detail, kTextBytesMax)}}};
}

std::string short_line(const Summary& summary) {
    return lines_of(summary, true).front();
}

void write_to_log(const Summary& summary) {
    const Kind& kind = summary.kind;
    if (!log_enabled(kind.level, kind.component)) {
        return;
    }
    const bool is_short = kind.weight == Weight::change && kind.level < LogLevel::warning &&
                          !log_enabled(LogLevel::debug, kind.component);
    for (const std::string& line : lines_of(summary, is_short)) {
        write_log(kind.level, kind.component, line);
    }
}

}  // namespace millrace::broker::events
