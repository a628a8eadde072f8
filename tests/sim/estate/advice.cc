#include "tests/sim/estate/advice.h"

#include <fmt/format.h>

#include <algorithm>
#include <sstream>

namespace millrace::sim::estate {

namespace {

struct Wording {
    std::string_view name;
    std::string_view phrase;
    bool is_required = true;
};

constexpr auto kWordings = std::to_array<Wording>({
    {"stop:diverged", "it no longer has the offsets"},
    {"stop:records-differ", "is not the one that was copied"},
    {"stop:epoch-went-back", "leader epoch went back"},
    {"stop:range-lost", "before they were copied"},
    {"stop:tombstones-lost", "Tombstones and transaction markers"},
    {"stop:topic-deleted", "was deleted at the source"},
    {"stop:topic-replaced", "deleted and created again"},
    {"stop:other-cluster", "Another cluster answers"},
    {"stop:other-cluster", "to change the source", false},
    {"stop:own-records", "were written to this cluster"},
    {"stop:cut-undone", "had missed a cut", false},  // the link usually ends it by itself
    {"stop:tiered-tail", kEndTiering},
    {"stop:positions-differ", kResetOffsets},
    {"stop:topic-exists", "exists here already"},
});

// In the order of LinkAction and LinkRemedy.
constexpr auto kVerbs = std::to_array<std::string_view>(
    {"create", "update", "pause", "resume", "promote", "failover", "delete", "attach", "detach"});
constexpr auto kRemedyOptions = std::to_array<std::string_view>(
    {"", "--set-aside-tail", "--skip-lost", "--accept-gaps", "--copy-anew"});

Result<std::int8_t> code_of(std::span<const std::string_view> words, const std::string& word) {
    const auto found = std::ranges::find(words, word);
    if (found == words.end()) {
        return fail(Errc::malformed, "millrace link does not know " + word);
    }
    return static_cast<std::int8_t>(found - words.begin());
}

}  // namespace

std::vector<Standstill> standstills_in(const link::LinkStatus& status) {
    std::vector<Standstill> found;
    const auto read = [&](const std::string& text, const link::Place& place, bool is_stopped) {
        const auto* known = std::ranges::find_if(
            kWordings, [&](const Wording& wording) { return text.contains(wording.phrase); });
        if (known != kWordings.end() || is_stopped) {
            found.push_back({known == kWordings.end() ? "stop:other" : known->name, text, place});
        }
    };
    for (const auto& topic : status.topics) {
        // A failover ends the stops of its topic.
        const bool is_leaving = topic.state == kafka::name_of(kafka::LinkState::failing_over);
        for (const auto& partition : topic.partitions) {
            if (!partition.is_stopped || !is_leaving) {
                read(partition.problem, {topic.name, partition.index}, partition.is_stopped);
            }
        }
        if (topic.waiting_for.contains(kResetOffsets)) {
            read(topic.waiting_for, {}, false);
        }
    }
    // A promotion needs the source even if no mirror is left to show a stop.
    const bool awaits_source =
        found.empty() && status.state == kafka::name_of(kafka::LinkState::promoting);
    for (const auto& problem : status.problems) {
        if (problem.kind == "topics" || (problem.kind == "source" && awaits_source)) {
            read(problem.message, {}, false);
        }
    }
    return found;
}

std::vector<std::string> standstill_marks() {
    std::vector<std::string> names;
    for (const Wording& wording : kWordings) {
        if (wording.is_required) {
            names.emplace_back(wording.name);
        }
    }
    return names;
}

std::vector<std::string> commands_in(const std::string& text) {
    std::vector<std::string> commands;
    for (const std::string_view plain : {kEndTiering, kResetOffsets, {"millrace link update"}}) {
        if (text.contains(plain)) {
            commands.emplace_back(plain);
        }
    }
    std::istringstream parts(text);
    for (std::string before, quoted;
         std::getline(parts, before, '`') && std::getline(parts, quoted, '`');) {
        if (quoted.starts_with("millrace link ")) {
            commands.push_back(quoted);
        }
        if (quoted.ends_with("--copy-anew") && text.contains("--accept-gaps instead")) {
            commands.push_back(quoted.substr(0, quoted.rfind(' ')) + " --accept-gaps");
        }
    }
    return commands;
}

Result<Order> parse_order(const std::string& command) {
    std::istringstream words(command.substr(std::string_view("millrace link").size()));
    Order order;
    std::string word;
    words >> word >> order.name;
    order.action = TRY(code_of(kVerbs, word));
    while (words >> word) {
        if (word == "--topics") {
            words >> order.topics;
            std::erase(order.topics, '\'');
        } else {
            order.remedy = TRY(code_of(kRemedyOptions, word));
        }
    }
    return order;
}

std::string to_command(const Order& order) {
    return fmt::format("{} {} {}", kVerbs.at(static_cast<std::uint8_t>(order.action)), order.topics,
                       kRemedyOptions.at(static_cast<std::uint8_t>(order.remedy)));
}

Result<std::int64_t> number_after(std::string_view text, std::string_view phrase) {
    const std::size_t at = text.find(phrase);
    std::int64_t number = 0;
    if (at == std::string_view::npos ||
        !(std::istringstream(std::string(text.substr(at + phrase.size()))) >> number)) {
        return fail(Errc::malformed, fmt::format("no number follows '{}' in: {}", phrase, text));
    }
    return number;
}

}  // namespace millrace::sim::estate
