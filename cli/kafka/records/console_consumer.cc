// kafka-console-consumer.sh and kafka-console-share-consumer.sh: print the messages of topics.
#include <fmt/format.h>
#include <signal.h>

#include <algorithm>
#include <array>

#include "cli/kafka/connection/kafka_connection.h"
#include "cli/kafka/records/consumer_run.h"
#include "cli/kafka/records/load_tools.h"
#include "cli/kafka/records/record_output.h"
#include "cli/kafka/records/record_printer.h"
#include "cli/kafka/records/schema_printer.h"
#include "lib/base/text.h"

namespace millrace::cli {
namespace {

constexpr std::string_view kDefaultFormatter =
    "org.apache.kafka.tools.consumer.DefaultMessageFormatter";
constexpr std::array kConsoleConsumerOptions{
    Option{"bootstrap-server", "host:port,...", "The brokers to connect to."},
    Option{"topic", "name", "The topic to read."},
    Option{"include", "regex", "A regular expression for the topics to read."},
    Option{"whitelist", "regex", "A deprecated name of --include."},
    Option{"from-beginning", "", "Start with the oldest message where no offset is committed."},
    Option{"partition", "number", "Read this partition only."},
    Option{"offset", "number|earliest|latest", "Where to start in --partition."},
    Option{"group", "name", "The consumer group; without it no group is joined."},
    Option{"max-messages", "number", "Exit after this number of messages."},
    Option{"timeout-ms", "ms", "Exit if no message arrives for this time."},
    Option{"isolation-level", "level", "read_uncommitted (default) or read_committed."},
    Option{"property", "key=value",
           "print.key=true, print.timestamp=true, print.partition=true, print.offset=true, "
           "print.headers=true, print.value=false, key.separator=, line.separator=, "
           "headers.separator=, null.literal=, key.deserializer=, value.deserializer=. "
           "With schema.registry.url=, Avro, Protobuf and JSON Schema are printed as JSON: "
           "print.schema.ids=true, schema.id.separator=, basic.auth.user.info=.",
           true},
    other_spelling("formatter-property", "property"),
    Option{"formatter-config", "file", "A file with the properties that --property accepts."},
    Option{"consumer-property", "key=value", "A consumer property.", true},
    other_spelling("command-property", "consumer-property"),
    Option{"consumer.config", "file", "A file of consumer properties."},
    other_spelling("command-config", "consumer.config"),
    Option{"formatter", "class",
           "Of org.apache.kafka.tools.consumer: DefaultMessageFormatter, OffsetsMessageFormatter, "
           "GroupMetadataMessageFormatter, TransactionLogMessageFormatter, NoOpMessageFormatter. "
           "Or one of Confluent's, such as io.confluent.kafka.formatter.AvroMessageFormatter."},
    Option{"key-deserializer", "class",
           "One of Kafka's built-in deserializers for a single value, such as LongDeserializer."},
    Option{"value-deserializer", "class",
           "One of Kafka's built-in deserializers for a single value, such as LongDeserializer."},
    Option{"skip-message-on-error", "",
           "Skip a message that cannot be printed instead of exiting."},
    java_only_option("enable-systest-events", "", "is for Kafka's own system tests"),
};
constexpr Usage kConsoleConsumerUsage{
    .program = "kafka-console-consumer.sh",
    .summary = "Reads messages of topics and prints them.",
    .options = kConsoleConsumerOptions,
    .examples =
        "  kafka-console-consumer.sh --bootstrap-server localhost:9092 --topic orders "
        "--from-beginning\n"
        "  kafka-console-consumer.sh --bootstrap-server localhost:9092 --topic orders --group "
        "audit\n",
    .misuse = exit_failed,
};
constexpr std::array kShareConsumerOptions{
    Option{"bootstrap-server", "host:port,...", "The brokers to connect to."},
    Option{"topic", "name", "The topic to read."},
    Option{"group", "name", "The share group; default console-share-consumer."},
    Option{"max-messages", "number", "Exit after this number of messages."},
    Option{"timeout-ms", "ms", "Exit if no message arrives for this time."},
    Option{"release", "", "Release each message, so that it is delivered again."},
    Option{"reject", "", "Reject each message, so that it is not delivered again."},
    Option{"reject-message-on-error", "",
           "Reject a message that cannot be printed instead of exiting."},
    Option{"property", "key=value",
           "print.delivery=true, and the properties of kafka-console-consumer.sh.", true},
    other_spelling("formatter-property", "property"),
    Option{"formatter-config", "file", "A file with the properties that --property accepts."},
    Option{"command-property", "key=value", "A consumer property.", true},
    other_spelling("consumer-property", "command-property"),
    Option{"command-config", "file", "A file of consumer properties."},
    other_spelling("consumer-config", "command-config"),
    Option{"formatter", "class", "One of the formatters of kafka-console-consumer.sh."},
    Option{"key-deserializer", "class",
           "One of Kafka's built-in deserializers for a single value."},
    Option{"value-deserializer", "class",
           "One of Kafka's built-in deserializers for a single value."},
    Option{.name = "from-beginning",
           .refusal =
               "does not apply to share groups; set share.auto.offset.reset=earliest on a new "
               "group with kafka-configs.sh, or use kafka-share-groups.sh --reset-offsets"},
    java_only_option("enable-systest-events", "", "is for Kafka's own system tests"),
};
constexpr Usage kShareConsumerUsage{
    .program = "kafka-console-share-consumer.sh",
    .summary = "Reads messages as a member of a share group, prints them and acknowledges them.",
    .options = kShareConsumerOptions,
    .examples =
        "  kafka-console-share-consumer.sh --bootstrap-server localhost:9092 --topic jobs --group workers\n",
    .misuse = exit_failed,
};
constexpr std::uint64_t kGeneratedGroups = 100'000;

// What Java's tool checks before it connects. The message, or nothing.
std::optional<std::string> misuse(const Options& options) {
    const bool by_pattern = options.has("include") || options.has("whitelist");
    if (options.has("topic") == by_pattern) {
        return "Exactly one of --include/--topic is required.";
    }
    if (options.has("partition") && !options.has("topic")) {
        return "The topic is required when partition is specified.";
    }
    if (options.has("offset") && !options.has("partition")) {
        return "The partition is required when offset is specified.";
    }
    if (options.has("offset") && options.has("from-beginning")) {
        return "Options from-beginning and offset cannot be specified together.";
    }
    if (options.has("group") && options.has("partition")) {
        return "Options group and partition cannot be specified together.";
    }
    return std::nullopt;
}

struct Formatter {
    RecordFormat format;
    std::unique_ptr<SchemaPrinter> schemas;  // null without a schema registry
};

// `tool` is that of the program's name, or null.
Result<Formatter> formatter_of(const Options& options, const SchemaTool* tool) {
    RecordFormat format;
    if (const auto named = options.text("formatter")) {
        tool = schema_tool_of(*named, "MessageFormatter");
    }
    const std::string formatter = tool != nullptr ? std::string(kDefaultFormatter)
                                                  : options.text_or("formatter", kDefaultFormatter);
    TRY(set_formatter(format, formatter));
    if (!formatter.starts_with(kFormatterPackage)) {
        const std::string name = formatter.substr(formatter.find_last_of(".$") + 1);
        fmt::print(stderr,
                   "WARNING: {} is deprecated and will be removed in the next major release. "
                   "Please use {}{} instead\n",
                   formatter, kFormatterPackage, name);
    }
    std::vector<std::string> pairs;
    for (const std::string_view part : {"key", "value"}) {
        if (const auto name = options.text(fmt::format("{}-deserializer", part))) {
            pairs.push_back(fmt::format("{}.deserializer={}", part, *name));
        }
    }
    std::ranges::move(options.all("property"), std::back_inserter(pairs));
    SchemaProperties properties(tool);
    TRY(set_properties(options.text("formatter-config"), pairs, [&](auto name, auto value) {
        return properties.take_for_consumer(name, value) ? Status()
                                                         : set_property(format, name, value);
    }));
    std::unique_ptr<RegistrySession> session = TRY(properties.open_for_consumer());
    if (session == nullptr || format.form != RecordForm::columns) {
        return Formatter{.format = format};
    }
    return Formatter{format,
                     std::make_unique<SchemaPrinter>(std::move(session), properties, format)};
}

Result<std::int64_t> start_offset(const Options& options) {
    const std::string text =
        options.text_or("offset", options.has("from-beginning") ? "earliest" : "latest");
    if (text == "earliest") {
        return kEarliestTimestamp;
    }
    if (text == "latest") {
        return kLatestTimestamp;
    }
    const std::int64_t offset = parse_integer<std::int64_t>(text).value_or(-1);
    if (offset < 0) {
        return fail(Errc::invalid_argument,
                    fmt::format("The provided offset value '{}' is incorrect. Valid values are "
                                "'earliest', 'latest', or a non-negative long.",
                                text));
    }
    return offset;
}

// The group of --group or of group.id, or an empty string.
Result<std::string> chosen_group(const Options& options, const Config& properties) {
    const std::string typed = options.text_or("group", "");
    const std::string set = properties.has("group.id") ? properties.text("group.id") : "";
    if (!typed.empty() && !set.empty() && typed != set) {
        return fail(Errc::invalid_argument,
                    fmt::format("The group ids provided in different places (directly using "
                                "'--group', via '--consumer-property', or via "
                                "'--consumer.config') do not match. Detected group ids: '{}', '{}'",
                                typed, set));
    }
    return typed.empty() ? set : typed;
}

Status plan_limits(ConsumerPlan& plan, const Options& options) {
    if (const auto most = TRY(options.number("max-messages", -1, INT64_MAX)); most >= 0) {
        plan.max_messages = most;
    }
    if (const auto timeout = TRY(options.number("timeout-ms", -1, INT64_MAX)); timeout >= 0) {
        plan.timeout =
            std::chrono::milliseconds(std::min(*timeout, to_millis(EventRunner::kForever)));
    }
    return {};
}

Result<ConsumerPlan> plan_share_consumer(const Options& options) {
    constexpr std::string_view kDefaultId = "console-share-consumer";
    const Config properties = TRY(client_properties(
        ClientKind::share_consumer, {.file = options.text_or("command-config", ""),
                                     .pairs = options.all("command-property"),
                                     .pairs_option = options.spelling("command-property")}));
    ConsumerPlan plan =
        TRY(consumer_plan(*options.text("bootstrap-server"), properties, kDefaultId));
    const std::string group = TRY(chosen_group(options, properties));
    plan.topic = options.text("topic");
    plan.group.reset();
    plan.share = {.group = group.empty() ? std::string(kDefaultId) : group,
                  .max_records = properties.int32("max.poll.records"),
                  .is_limit_exact = properties.text("share.acquire.mode") == "record_limit"};
    TRY(plan_limits(plan, options));
    return plan;
}

Result<ConsumerPlan> plan_console_consumer(const Options& options, Random& random) {
    PropertySources sources{.file = options.text_or("consumer.config", ""),
                            .pairs = options.all("consumer-property"),
                            .pairs_option = options.spelling("consumer-property")};
    set_by_options(sources, options, {{"isolation-level", "isolation.level"}});
    const Config properties = TRY(client_properties(ClientKind::consumer, sources));
    ConsumerPlan plan =
        TRY(consumer_plan(*options.text("bootstrap-server"), properties, "console-consumer"));
    plan.topic = options.text("topic");
    if (!plan.topic) {
        plan.include = TRY(kafka::JavaPattern::compile(
            options.text_or("include", options.text_or("whitelist", ""))));
    }
    if (options.has("from-beginning")) {
        if (properties.has("auto.offset.reset") &&
            plan.fetch.reset != kafka::OffsetReset::earliest) {
            return fail(Errc::invalid_argument,
                        fmt::format("Can't simultaneously specify --from-beginning and "
                                    "'auto.offset.reset={}', please remove one option",
                                    properties.text("auto.offset.reset")));
        }
        plan.fetch.reset = kafka::OffsetReset::earliest;
    }
    if (const auto partition = TRY(options.number("partition", 0, INT32_MAX))) {
        const kafka::PartitionId only(static_cast<std::int32_t>(*partition));
        plan.starts[{*plan.topic, only}] = TRY(start_offset(options));
        plan.reads_other_partitions = false;
        plan.group.reset();
    } else {
        plan.group = group_options(properties, TRY(chosen_group(options, properties)));
        if (!plan.group && uses_consumer_protocol(properties)) {
            // Kafka's tool always joins a group. This one does so only to use the protocol.
            plan.group = group_options(
                properties, fmt::format("console-consumer-{}", random.below(kGeneratedGroups)));
            plan.group->auto_commit &= properties.is_set("enable.auto.commit");
        }
    }
    plan.may_fall_back = !is_typed(properties, sources, "group.protocol");
    TRY(plan_limits(plan, options));
    return plan;
}

// Writes records to standard output, those of one turn of the loop together.
class Printer final : public RecordOutput {
 public:
    // skip_unprintable: a message that the format does not fit ends nothing.
    Printer(Formatter formatter, bool skip_unprintable,
            kafka::AcknowledgeType acknowledgement = kafka::AcknowledgeType::accept)
        : x_format(std::move(formatter.format)),
          x_schemas(std::move(formatter.schemas)),
          x_skip_unprintable(skip_unprintable),
          x_acknowledgement(acknowledgement) {}

    Status on_record(const kafka::TopicPartition& partition, kafka::TimestampType timestamp_type,
                     const kafka::Record& record) override {
        TRY(print(partition, timestamp_type, record, std::nullopt));
        return {};
    }

    Result<kafka::AcknowledgeType> on_delivery(const kafka::TopicPartition& partition,
                                               kafka::TimestampType timestamp_type,
                                               const kafka::Record& record,
                                               std::int16_t delivery_count) override {
        const bool is_printed = TRY(print(partition, timestamp_type, record, delivery_count));
        return is_printed ? x_acknowledgement : kafka::AcknowledgeType::reject;
    }

    Status on_records_end() override {
        if (x_schemas != nullptr) {
            x_schemas->note_pause();
        }
        return RecordOutput::on_records_end();
    }

 private:
    // Returns false for a message that is skipped.
    Result<bool> print(const kafka::TopicPartition& partition, kafka::TimestampType timestamp_type,
                       const kafka::Record& record, std::optional<std::int16_t> delivery_count) {
        const kafka::Record* shown = &record;
        if (x_schemas != nullptr) {
            shown = TRY(x_schemas->decode(partition, record, x_skip_unprintable));
            if (shown == nullptr) {
                return false;
            }
        }
        const Status printed = append_record(text(), x_format, partition.partition.value(),
                                             timestamp_type, *shown, delivery_count);
        if (!printed) {
            if (!x_skip_unprintable) {
                return fail(printed.error());
            }
            fmt::print(stderr, "{} at offset {}: {}\n", partition.to_string(), record.offset,
                       printed.error().message);
        }
        TRY(write_if_large());
        return printed.has_value();
    }

    RecordFormat x_format;
    std::unique_ptr<SchemaPrinter> x_schemas;
    bool x_skip_unprintable;
    kafka::AcknowledgeType x_acknowledgement;
};

int print_messages(const Invocation& invocation, EventRunner& runner, const ConsumerPlan& plan,
                   Printer& printer) {
    // A reader that went away shall not keep the group waiting for the session timeout.
    ::signal(SIGPIPE, SIG_IGN);
    runner.take_signals();
    ConsumerRun run(runner, plan, printer);
    const Status done = run.run();
    const int signal = done ? 0 : signal_behind(done.error(), runner);
    if (run.timed_out()) {
        fmt::print(stderr, "No message for {} ms.\n", to_millis(*plan.timeout));
    }
    run.close();
    fmt::print(stderr, "Processed a total of {} messages\n", run.messages());
    return exit_code_of(invocation, done, done ? runner.interrupted() : signal);
}

int consume_as(const Usage& usage, const SchemaTool* tool, const Invocation& invocation) {
    return run_tool(usage, invocation, [&](const Options& options) -> Result<int> {
        if (const auto message = misuse(options)) {
            return misuse_error(invocation, *message);
        }
        TRY(require_options(options, {"bootstrap-server"}));
        Printer printer(TRY(formatter_of(options, tool)), options.has("skip-message-on-error"));
        EventRunner runner;
        const ConsumerPlan plan = TRY(plan_console_consumer(options, runner.loop().random()));
        return print_messages(invocation, runner, plan, printer);
    });
}

}  // namespace

int console_consumer(const Invocation& invocation) {
    return consume_as(kConsoleConsumerUsage, nullptr, invocation);
}

int schema_console_consumer(const Invocation& invocation) {
    const SchemaTool& tool = schema_tool_called(invocation);
    const std::string program = fmt::format("{}consumer", tool.program_prefix);
    const std::string example = fmt::format(
        "  {} --bootstrap-server localhost:9092 --topic orders \\\n"
        "    --from-beginning --property schema.registry.url={}\n",
        program, kDefaultRegistryUrl);
    Usage usage = kConsoleConsumerUsage;
    usage.program = program;
    usage.summary = "Reads messages of topics, and prints them as JSON by their schemas.";
    usage.examples = example;
    return consume_as(usage, &tool, invocation);
}

int console_share_consumer(const Invocation& invocation) {
    return run_tool(kShareConsumerUsage, invocation, [&](const Options& options) -> Result<int> {
        if (!options.has("topic")) {
            return misuse_error(invocation, "--topic is a required argument");
        }
        TRY(require_options(options, {"bootstrap-server"}));
        if (options.has("reject") && options.has("release")) {
            return misuse_error(invocation,
                                "At most one of --reject and --release may be specified.");
        }
        using enum kafka::AcknowledgeType;
        Printer printer(TRY(formatter_of(options, nullptr)), options.has("reject-message-on-error"),
                        options.has("reject")    ? reject
                        : options.has("release") ? release
                                                 : accept);
        const ConsumerPlan plan = TRY(plan_share_consumer(options));
        EventRunner runner;
        return print_messages(invocation, runner, plan, printer);
    });
}

}  // namespace millrace::cli
