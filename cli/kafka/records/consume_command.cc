// `millrace consume`: prints the records of topics.
#include <fmt/format.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include <array>

#include "cli/frame/moment.h"
#include "cli/kafka/connection/registry_options.h"
#include "cli/kafka/records/load_tools.h"
#include "cli/kafka/records/record_lines.h"
#include "cli/kafka/records/record_output.h"
#include "cli/kafka/records/record_range.h"
#include "cli/kafka/records/schema_tools.h"
#include "console/records/field_filter.h"
#include "console/records/internal_topics.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"

namespace millrace::cli {
namespace {

constexpr std::array kConsumeOptions{
    lettered(
        'o',
        {"offset", "where",
         "In each partition: start (default), end, an offset, -3 for the last three records, +3, 10:20, :end, @TIME, @TIME:TIME, s@MS or e@MS.",
         true}),
    Option{"from-beginning", "", "The same as --offset start."},
    Option{"since", "time", "Start at 2026-01-31T12:00:00Z, at a date in UTC, or 1h30m ago."},
    Option{"until", "time", "Stop before this time, or at the present end."},
    lettered('e', {"exit", "", "Stop at the present end of each partition."}),
    lettered('n', {"num", "number", "Stop after printing this number of records; 0: no limit."}),
    lettered('c', other_spelling("max-messages", "num")),
    lettered('p', {"partitions", "number,...", "Read only these partitions.", true}),
    other_spelling("partition", "partitions"),
    lettered(
        'g',
        {"group", "group",
         "Join this group, and commit what is read, even if a filter leaves it out. Its committed offsets override --offset."}),
    lettered('G', other_spelling("group-id", "group")),
    Option{
        "filter", "condition",
        "The console's filter, such as 'value.total > 100 and header.source = web', or a word as for --grep."},
    other_spelling("where", "filter"),
    Option{"grep", "text", "Print only records that contain this text, in any case."},
    lettered('J',
             {"json", "", "Print a line of JSON for each record, which produce --json reads."}),
    lettered(
        'f',
        {"format", "format",
         "json, or text with %s or %v (value), %k (key), %S and %K (their sizes), %h (headers), %t (topic), %p (partition), %o (offset), %T or %d (timestamp); default '%s\\n'."}),
    lettered('K', {"key-separator", "text", "Print the key and this text before each value."}),
    lettered('D', {"delimiter", "text", "Print this text after each value, and not a line end."}),
    lettered('Z', {"null", "", "Print NULL for a key or a value that is null."}),
    Option{"isolation-level", "read_committed|read_uncommitted",
           "The default leaves out aborted and open transactions."},
    Option{"read-committed", "", "The same as --isolation-level read_committed."},
    Option{"raw", "", "Decode nothing by a schema."},
    Option{"use-schema-registry", "", "Fail if there is no schema registry."},
    lettered('r', kRegistryOption),
    kRegistryConfigOption,
    lettered('u', {"unbuffered", "", "No effect: records are always printed as they arrive."}),
    lettered('q', {"quiet", "", "Print no warnings about records."}),
    lettered('t', {"topic", "topic", "The same as the operand.", true}),
};
constexpr Usage kConsumeUsage{
    .program = "millrace consume",
    .summary =
        "Prints the records of topics. With --bootstrap-server and --topic, it also takes the\noptions of kafka-console-consumer.sh.",
    .options = kConsumeOptions,
    .operands = "TOPIC...",
    .examples =
        "  millrace consume orders -o -3 -e\n"
        "  millrace consume orders --since 1h --filter 'value.total > 100' --json\n",
    .is_everyday = true,
};

struct ConsumeChoices {
    std::set<std::string> topics;
    std::set<std::int32_t> partitions;  // empty: all
    RecordRange range;
    RecordLayout layout;
    std::string text;  // in lower case
    std::optional<console::FieldFilter> filter;
    std::int64_t limit = 0;
};

Result<RecordRange> range_of(const Options& options, WallTime now) {
    RecordRange range;
    for (const std::string& text : options.all("offset")) {
        if (text != "stored" || !options.has("group")) {
            TRY(with_context("--offset " + text, range.add(text, now)));
        }
    }
    for (const auto& [name, mark] : {std::pair("since", "s@"), std::pair("until", "e@")}) {
        if (const auto text = options.text(name)) {
            const std::string where = fmt::format("--{} {}", name, *text);
            const WallTime time = TRY(with_context(where, parse_moment(*text, now)));
            TRY(with_context(where, range.add(mark + std::to_string(time.millis), now)));
        }
    }
    if (options.has("from-beginning")) {
        TRY(with_context("--from-beginning", range.add("start", now)));
    }
    if (options.has("exit") && !range.to) {
        TRY(range.add(":end", now));
    }
    return range;
}

Result<RecordLayout> layout_of(const Options& options) {
    RecordLayout layout{.null_text = options.has("null") ? "NULL" : "",
                        .is_for_terminal = ::isatty(STDOUT_FILENO) == 1};
    const std::string format = options.text_or("format", options.has("json") ? "json" : "text");
    const auto separator = options.text("key-separator");
    if ((options.has("json") && format != "json") ||
        (format != "text" && (separator || options.has("delimiter")))) {
        return fail(Errc::invalid_argument, "give only one of --json, --format, and -K or -D");
    }
    if (format == "text") {
        if (separator) {
            layout.pieces.push_back({'k', without_escapes(*separator)});
        }
        layout.pieces.push_back({'s', without_escapes(options.text_or("delimiter", "\n"))});
    } else if (format != "json") {
        layout.pieces = TRY(RecordLayout::parse(format));
    }
    return layout;
}

Result<ConsumeChoices> consume_choices(const Options& options) {
    ConsumeChoices choices{.topics = TRY(named_topics(options))};
    for (const std::string& list : options.all("partitions")) {
        for (const std::string_view word : split_text(list, ',')) {
            const auto number = parse_integer<std::int32_t>(trim_text(word));
            if (number.value_or(-1) < 0) {
                return fail(Errc::invalid_argument,
                            "--partitions takes numbers such as 0,2, not " + list);
            }
            choices.partitions.insert(*number);
        }
    }
    choices.range = TRY(range_of(options, EventRunner().loop().wall_now()));
    const bool has_start = choices.range.from && choices.range.from->number != 0;
    if (options.has("group") && (has_start || !choices.partitions.empty())) {
        return fail(
            Errc::invalid_argument,
            "a group chooses its partitions and starts at its committed offsets; leave out --group, or move it with 'millrace groups seek'");
    }
    choices.layout = TRY(layout_of(options));
    choices.limit = TRY(options.number("num", 0, INT64_MAX)).value_or(0);
    choices.text = lower_case(options.text_or("grep", ""));
    if (const auto filter = options.text("filter")) {
        if (choices.text.empty() && filter->find_first_of(" =<>!(") == std::string::npos &&
            (!filter->contains('.') || !console::parse_field_filter(*filter + " exists"))) {
            choices.text = lower_case(*filter);
        } else {
            choices.filter = TRY(with_context("--filter", console::parse_field_filter(*filter)));
        }
    }
    return choices;
}

Result<admin::Partitions> chosen_partitions(AdminSession& session, const ConsumeChoices& choices) {
    TRY(session.runner().await<Status>([&](auto then) {
        session.cluster().refresh(to_vector<std::string>(choices.topics), std::move(then));
    }));
    admin::Partitions chosen;
    for (const std::string& name : choices.topics) {
        const auto* const topic = session.cluster().view().topic(name);
        if (topic == nullptr || topic->error == kafka::ErrorCode::unknown_topic_or_partition) {
            return fail(session.no_such_topic(name));
        }
        TRY(with_context("topic " + name, admin::check_code(std::to_underlying(topic->error))));
        const auto count = std::ssize(topic->partitions);
        if (const auto absent = choices.partitions.lower_bound(static_cast<std::int32_t>(count));
            absent != choices.partitions.end()) {
            return fail(Errc::not_found,
                        fmt::format("the topic {} has no partition {}; its last is {}", name,
                                    *absent, count - 1));
        }
        for (const auto& [id, partition] : topic->partitions) {
            if (choices.partitions.empty() || choices.partitions.contains(id.value())) {
                chosen.push_back({name, id});
            }
        }
    }
    return chosen;
}

Result<ConsumerPlan> plan_consume(const Options& options, const Config& properties,
                                  const ConsumeChoices& choices) {
    ConsumerPlan plan =
        TRY(consumer_plan(*options.text("bootstrap-server"), properties, "millrace-consume"));
    // The group.id in an application's file is not joined, because that would move its offsets.
    plan.group = group_options(properties, options.text_or("group", ""));
    plan.create_topic = plan.exclude_internal = false;
    plan.reads_other_partitions = choices.partitions.empty() && !choices.range.to;
    plan.fetch.committed_only |= !properties.is_set("isolation.level");
    if (const auto& from = choices.range.from;
        from || !plan.group || !properties.has("auto.offset.reset")) {
        const bool is_from_end =
            plan.group && from && from->kind == RecordRange::Bound::Kind::before_end;
        plan.fetch.reset = is_from_end ? kafka::OffsetReset::latest : kafka::OffsetReset::earliest;
    }
    AdminSession session(plan.bootstrap, plan.cluster);
    TRY(require_listener(session.runner(), options));
    const admin::Partitions partitions = TRY(chosen_partitions(session, choices));
    if (!properties.is_set("fetch.max.bytes")) {
        // Small answers reuse their memory, but each fetch also costs time for every partition.
        plan.fetch.max_bytes = 4096 * std::clamp(static_cast<int>(partitions.size()), 512, 8192);
    }
    TRY(locate_range(session, partitions, choices.range, plan));
    if (plan.ends && !plan.group) {
        plan.fetch.reset = kafka::OffsetReset::none;  // a copy must not have a hole
    }
    if (choices.topics.size() == 1) {
        plan.topic = *choices.topics.begin();
    } else {
        plan.include = TRY(kafka::JavaPattern::compile(
            fmt::format("\\Q{}\\E", fmt::join(choices.topics, "\\E|\\Q"))));
    }
    return plan;
}

bool is_output_closed() {
    pollfd output{.fd = STDOUT_FILENO, .events = 0, .revents = 0};
    return ::poll(&output, 1, 0) > 0;
}

class Consumption final : public RecordOutput {
 public:
    Consumption(const Options& options, const ConsumeChoices& choices, ConsumerPlan plan,
                std::optional<registry::ClientSettings> settings)
        : x_choices(choices),
          x_is_raw(options.has("raw")),
          x_is_quiet(options.has("quiet")),
          x_run(x_runner, std::move(plan), *this) {
        if (options.has("group")) {
            x_runner.take_signals();
        }
        if (settings) {
            x_needs_registry = options.has("registry") || options.has("use-schema-registry") ||
                               settings->shown_urls() != kDefaultRegistryUrl;
            x_registry.emplace(std::move(*settings));
        }
    }

    int run(const Invocation& invocation) {
        watch_output();
        const Status done = x_run.run();
        x_run.close();
        if (x_unexamined > 0 && !x_is_quiet) {
            fmt::print(
                stderr,
                "WARNING: The filter has left out records that are neither decoded nor JSON: {}.\n",
                x_unexamined);
        }
        // A reader such as head has got all that it wanted.
        const bool is_cut_off = !done && done.error().code == Errc::io_error && is_output_closed();
        return exit_code_of(invocation, is_cut_off ? Status() : done, x_runner.interrupted());
    }

    Status on_record(const kafka::TopicPartition& at, kafka::TimestampType,
                     const kafka::Record& record) override {
        using enum registry::RecordPart;
        const bool filters = x_choices.filter || !x_choices.text.empty();
        const bool decodes = !x_is_raw && (filters || console::has_internal_records(at.topic) ||
                                           (x_registry && (registry::read_frame(record, value) ||
                                                           registry::read_frame(record, key))));
        if (!decodes && !filters) {
            return print({at.topic, at.partition.value(), record, x_no_meaning, nullptr});
        }
        console::RecordMeaning meaning = decodes ? TRY(decode(at, record)) : x_no_meaning;
        console::Match match = console::match_text(x_choices.text, record, meaning);
        if (x_choices.filter && match != console::Match::no) {
            match = std::min(match, console::match_fields(*x_choices.filter, at.partition.value(),
                                                          record, meaning));
        }
        x_unexamined += match == console::Match::unknown ? 1 : 0;
        for (console::Meaning* const part : {&meaning.key, &meaning.value}) {
            if (!part->problem.empty() || part->format == "INTEGER" || part->format == "FIELDS") {
                part->json.clear();  // a guess serves only the filter
            }
        }
        return match == console::Match::yes
                   ? print({at.topic, at.partition.value(), record, meaning, nullptr})
                   : Status();
    }

    void on_reset(const kafka::TopicPartition& at, std::int64_t position) override {
        fmt::print(stderr,
                   "WARNING: {} no longer has offset {}, so records are skipped or repeated.\n",
                   at.to_string(), position);
    }

 private:
    Status print(const console::ShownRecord& shown) {
        x_choices.layout.append(text(), shown);
        TRY(write_if_large());
        if (++x_printed == x_choices.limit) {
            x_run.finish({});
        }
        return {};
    }

    Result<console::RecordMeaning> decode(const kafka::TopicPartition& at,
                                          const kafka::Record& record) {
        Status asked;
        const console::RecordDecoder::Find find = [&](const registry::SchemaQuery& query) {
            auto schema = x_registry->schema_of(query);
            asked = !schema && is_unanswered(schema.error()) ? fail(schema.error()) : asked;
            return schema;
        };
        // The budgets of a decoder are those of one page, so each record gets its own.
        console::RecordDecoder decoder(at.topic, x_registry ? find : nullptr);
        decoder.prepare(record);
        if (!asked && (x_needs_registry || asked.error().code == Errc::shutting_down)) {
            return fail(Errc::connection_lost,
                        fmt::format("{} at offset {}: {}; --raw reads without the schema registry",
                                    at.to_string(), record.offset, asked.error().message));
        }
        console::RecordMeaning meaning = decoder.decode(record);
        const std::string& problem =
            meaning.value.problem.empty() ? meaning.key.problem : meaning.value.problem;
        if (x_registry && !problem.empty()) {
            x_registry->note_pause();
            if (!std::exchange(x_has_warned, true) && !x_is_quiet) {
                fmt::print(stderr,
                           "WARNING: {} at offset {} is the first record that is not decoded. {}\n",
                           at.to_string(), record.offset, problem);
            }
        }
        if (!asked) {
            x_registry.reset();
        }
        return meaning;
    }

    // In a quiet topic no write would notice that the reader has gone.
    void watch_output() {
        if (is_output_closed()) {
            x_run.finish({});
        }
        x_runner.loop().run_after(200ms, [this] { watch_output(); });
    }

    const ConsumeChoices& x_choices;
    const console::RecordMeaning x_no_meaning;
    bool x_is_raw;
    bool x_is_quiet;
    bool x_needs_registry = false;  // the one at the default address is only tried
    bool x_has_warned = false;
    std::int64_t x_printed = 0;
    std::int64_t x_unexamined = 0;
    EventRunner x_runner;
    std::optional<RegistrySession> x_registry;
    ConsumerRun x_run;
};

}  // namespace

Result<int> consume_records(const Invocation& invocation) {
    const auto options = read_options(kConsumeUsage, invocation);
    if (!options) {
        return options.error();
    }
    const auto choices = consume_choices(*options);
    if (!choices) {
        return usage_error(invocation, choices.error().message);
    }
    PropertySources sources = TRY(cluster_properties(*options));
    if (options->has("isolation-level") || options->has("read-committed")) {
        sources.pairs.push_back("isolation.level=" +
                                options->text_or("isolation-level", "read_committed"));
    }
    const Config properties = TRY(client_properties(ClientKind::consumer, sources));
    if (is_typed(properties, sources, "group.id")) {
        return usage_error(invocation, "name the group with --group, and not with -X group.id");
    }
    auto settings = options->has("raw") ? std::nullopt : TRY(registry_of(*options, properties));
    if (!settings && options->has("use-schema-registry")) {
        return usage_error(invocation,
                           "--use-schema-registry needs --registry, and excludes --raw");
    }
    // Only a member of a group has work left after a signal. Others end even in a blocked write.
    exit_at_signals();
    ::signal(SIGPIPE, SIG_IGN);
    ConsumerPlan plan = TRY(plan_consume(*options, properties, *choices));
    return Consumption(*options, *choices, std::move(plan), std::move(settings)).run(invocation);
}

}  // namespace millrace::cli
