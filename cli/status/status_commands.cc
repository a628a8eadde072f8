// millrace status and millrace events.
#include <fmt/format.h>

#include <array>
#include <nlohmann/json.hpp>

#include "cli/frame/command.h"
#include "cli/frame/moment.h"
#include "cli/frame/server_process.h"
#include "cli/kube/local_mode.h"
#include "cli/status/inspection.h"
#include "lib/base/unicode.h"

namespace millrace::cli {
namespace {

constexpr Duration kFollowPause = 500ms;

constexpr std::array kStatusOptions{
    lettered('d', kDirectoryOption),
    lettered('o', {"output", "text|json", "The output format; default text."}),
    kEnsembleOption,
    kPatienceOption,
};
constexpr Usage kStatusUsage{
    .program = "millrace status",
    .summary =
        "Shows how a cluster is, and what to do about each problem. Exits with status 0 only if it\nis healthy. With the --dir of `millrace up`, it shows whether all resources are ready.",
    .options = kStatusOptions,
    .operands = "",
    .examples =
        "  millrace status\n  millrace status -b kafka:9092 --json\n  millrace status --dir build/run\n",
    .is_everyday = true,
    .without_cluster = "dir",
};

constexpr std::array kEventsOptions{
    lettered('f', {"follow", "", "Go on printing new events until you press Ctrl-C."}),
    lettered('n', {"num", "count", "Begin with only this many of the latest events."}),
    Option{"since", "time", "Leave out earlier events: a time, or an age such as 10m."},
    lettered('t', {"topic", "topic", "Only the events of this topic."}),
    lettered('g', {"group", "group", "Only the events of this group."}),
    Option{"kind", "name", "Only the events of this kind, as --json names it."},
    Option{"problems", "", "Only warnings, errors and losses."},
};
constexpr Usage kEventsUsage{
    .program = "millrace events",
    .summary =
        "Prints what has happened in a cluster, why, and who asked. The oldest event is first.",
    .options = kEventsOptions,
    .operands = "",
    .examples =
        "  millrace events --since 1h --problems\n  millrace events --topic orders --follow\n",
    .is_everyday = true,
};

Result<int> print_status(const ClusterPlace& place, const Options& options, bool as_json) {
    nlohmann::ordered_json document;
    LocalStatus shown{.is_ready = true};
    if (place.is_of_up) {
        shown = TRY(read_local_status(place.directory, document));
    }
    // Scripts name the directory of `up` to wait until its resources are ready.
    const bool names_directory = options.has("dir") || !from_environment("MILLRACE_HOME").empty();
    if (!place.is_of_up || (!names_directory && !place.bootstrap.empty())) {
        const auto inspection = TRY(Inspection::open(place, options));
        const Findings found = inspection->examine();
        const console::ClusterState& state = inspection->state();
        if (state.brokers.empty() && !place.is_of_up && !place.directory.empty() &&
            !dev_address(place.directory)) {
            shown = TRY(read_local_status(place.directory, document));
        }
        shown.text += (shown.text.empty() ? "" : "\n") + found.text(state);
        shown.is_ready &= found.is_healthy();
        document.update(nlohmann::ordered_json(found.document(state)));
    } else if (!names_directory && shown.is_ready) {
        shown.text += "\nNo broker was asked. For that, give --bootstrap-server or --profile.\n";
    }
    fmt::print(
        "{}", as_json ? document.dump(2, ' ', true, nlohmann::json::error_handler_t::replace) + "\n"
                      : shown.text);
    return shown.is_ready ? exit_ok : exit_failed;
}

std::string event_line(const console::PlacedEvent& one) {
    return unicode::visible(fmt::format("{}  {:<7}  broker {}  {}", to_iso8601({one.event.time_ms}),
                                        one.event.is_loss ? "loss" : one.event.level, one.broker,
                                        one.event.text)) +
           "\n";
}

Result<int> print_events(Inspection& inspection, const Options& options, std::int64_t since,
                         std::int64_t count) {
    const kafka::DescribeEventsRequest request{.topic = options.text_or("topic", ""),
                                               .group = options.text_or("group", ""),
                                               .kind = options.text_or("kind", "")};
    if (request.topic.size() + request.group.size() + request.kind.size() > INT16_MAX) {
        return fail(Errc::invalid_argument, "the name of the topic, group or kind is too long");
    }
    TRY(inspection.find_brokers(true));
    std::set<std::string> told;
    while (true) {
        std::set<std::string> gaps;
        auto events = inspection.next_events(request, gaps);
        std::erase_if(events, [&](const console::PlacedEvent& one) {
            return one.event.time_ms < since || (options.has("problems") && !one.is_problem());
        });
        events.erase(events.begin(),
                     events.end() - std::min(std::exchange(count, INT64_MAX), std::ssize(events)));
        for (const console::PlacedEvent& one : events) {
            print_flushed("{}", options.has("json") ? json_line(event_json(one)) : event_line(one));
        }
        for (const std::string& gap : gaps) {
            fmt::print(stderr, "{}", told.contains(gap) ? "" : gap + "\n");
        }
        told = std::move(gaps);
        if (!inspection.has_timeline()) {
            return fail(Errc::unsupported, "no broker has told its events; read the brokers' logs");
        }
        if (!options.has("follow")) {
            fmt::print(stderr, "{}", events.empty() ? "No event matches.\n" : "");
            return exit_ok;
        }
        inspection.runner().run_until([] { return false; }, kFollowPause);
        // After a failure the known brokers are asked, and those that are silent are named.
        (void)inspection.find_brokers(false);
    }
}

}  // namespace

Result<int> cluster_status(const Invocation& invocation) {
    const auto options = read_options(kStatusUsage, invocation);
    if (!options) {
        return options.error();
    }
    const std::string output = options->text_or("output", "text");
    if (output != "text" && output != "json") {
        return usage_error(invocation,
                           fmt::format("--output is '{}', allowed are text and json", output));
    }
    const auto place = ClusterPlace::of(*options);
    return place ? print_status(*place, *options, output == "json" || options->has("json"))
                 : usage_error(invocation, place.error().message);
}

Result<int> cluster_events(const Invocation& invocation) {
    const auto options = read_options(kEventsUsage, invocation);
    if (!options) {
        return options.error();
    }
    const auto inspection = TRY(Inspection::open(TRY(ClusterPlace::of(*options)), *options));
    const auto count = options->number("num", 0, INT64_MAX);
    const auto since =
        options->has("since")
            ? with_context("--since", parse_moment(*options->text("since"),
                                                   inspection->runner().loop().wall_now()))
            : WallTime();
    if (!count || !since) {
        return usage_error(invocation, (count ? since.error() : count.error()).message);
    }
    return print_events(*inspection, *options, since->millis, count->value_or(INT64_MAX));
}

}  // namespace millrace::cli
