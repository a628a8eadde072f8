// `millrace produce`: lines of standard input become records of a topic.
#include <fmt/format.h>
#include <unistd.h>

#include <array>

#include "cli/kafka/connection/admin_session.h"
#include "cli/kafka/connection/registry_options.h"
#include "cli/kafka/records/line_format.h"
#include "cli/kafka/records/load_tools.h"
#include "cli/kafka/records/producer_run.h"
#include "cli/kafka/records/record_lines.h"
#include "cli/kafka/records/schema_encoder.h"
#include "lib/base/json_writer.h"
#include "lib/base/unicode.h"

namespace millrace::cli {
namespace {

constexpr std::array kProduceOptions{
    lettered('k', {"key", "text", "The key of each record that has none of its own."}),
    lettered('K', {"key-separator", "text", "Each line is a key, this text and a value."}),
    lettered('H', {"header", "name=value", "Add this header to each record; name:value works too.",
                   true}),
    lettered('p', {"partition", "number",
                   "Write to this partition; -1: choose by the key, also with --json."}),
    lettered('Z', {"tombstone", "", "Send an empty value as null."}),
    lettered('J', {"json", "", "Read records as consume --json prints them."}),
    lettered('f',
             {"format", "format", "json, '%v\\n' (default), or '%k %v\\n' with any separator."}),
    lettered('z', {"compression", "none|gzip|snappy|lz4|zstd", "The compression; default none."}),
    Option{"acks", "all|1|0", "How many replicas must have a record; default all."},
    Option{"schema-id", "id",
           "Encode values of JSON by this schema; 'topic': by the latest of TOPIC-value."},
    lettered('r', kRegistryOption),
    kRegistryConfigOption,
    Option{"allow-auto-topic-creation", "", "Do not warn if the topic has to be created."},
    lettered('q', {"quiet", "", "Do not print the number of records."}),
    lettered('t', {"topic", "topic", "The same as the operand."}),
};
constexpr Usage kProduceUsage{
    .program = "millrace produce",
    .summary =
        "Sends each line of standard input as a record. With --bootstrap-server and --topic, it\nalso takes the options of kafka-console-producer.sh.",
    .options = kProduceOptions,
    .operands = "TOPIC",
    .examples =
        "  echo hello | millrace produce orders -k ann -H source=web\n"
        "  millrace consume orders -e --json | millrace produce copy --json\n",
    .is_everyday = true,
};
constexpr Duration kTopicCreationWait = 10s;

struct ProduceChoices {
    std::string topic;
    bool is_json = false;
    bool sends_tombstones = false;
    std::optional<std::string> key;
    std::optional<std::string> separator;
    std::vector<std::string> headers;
    std::optional<std::int64_t> partition;
};

Result<ProduceChoices> produce_choices(const Options& options) {
    const std::set<std::string> topics = TRY(named_topics(options));
    if (topics.size() > 1) {
        return fail(Errc::invalid_argument, "name one topic; the records come from standard input");
    }
    const std::string format = without_escapes(options.text_or("format", "text"));
    ProduceChoices choices{.topic = *topics.begin(),
                           .is_json = options.has("json") || format == "json",
                           .sends_tombstones = options.has("tombstone"),
                           .key = options.text("key"),
                           .separator = options.text("key-separator").transform(without_escapes),
                           .headers = options.all("header")};
    choices.partition = TRY(options.number("partition", -1, INT32_MAX));
    if (format.starts_with("%k") && format.ends_with("%v\n") &&
        format.find_first_of("%{\n", 2) == format.size() - 3) {
        choices.separator = format.substr(2, format.size() - 5);
    } else if (format != "text" && format != "json" && format != "%v\n") {
        return fail(Errc::invalid_argument,
                    R"(--format takes json, '%v\n', or '%k %v\n' with any separator)");
    }
    if (choices.separator && (choices.separator->empty() || choices.is_json)) {
        return fail(Errc::invalid_argument,
                    "a key separator cannot be empty or be used with --json");
    }
    for (const std::string& header : choices.headers) {
        if (const auto at = header.find_first_of("=:"); at == 0 || at == std::string::npos) {
            return fail(Errc::invalid_argument, "--header takes name=value, not " + header);
        }
    }
    return choices;
}

class Production {
 public:
    Production(EventRunner& runner, const ProduceChoices& choices, ProducerPlan plan,
               SchemaEncoder* encoder)
        : x_choices(choices),
          x_encoder(encoder),
          x_reader([this](kafka::Message message, bool is_saved) {
              return send(std::move(message), is_saved);
          }),
          x_run(runner, std::move(plan),
                {.on_outcome = [this](const kafka::BatchOutcome& outcome) { count(outcome); }}) {}

    Result<int> run(bool is_quiet) {
        TRY(x_run.start());
        if (::isatty(STDIN_FILENO) == 1 && !is_quiet) {
            fmt::print(stderr, "Type one record on each line, and Ctrl-D at the end.\n");
        }
        const int code = x_run.send_lines(
            [this](std::string_view line, std::uint64_t number) { return take(line, number); },
            x_choices.is_json || x_encoder != nullptr ? LineStyle::saved : LineStyle::bytes);
        if (!is_quiet) {
            print_now(x_choices.is_json ? ObjectText()
                                                  .text("topic", x_choices.topic)
                                                  .number("records", x_written)
                                                  .close() +
                                              '\n'
                                        : fmt::format("Produced {} record{} to {}.\n", x_written,
                                                      x_written == 1 ? "" : "s", x_choices.topic));
        }
        TRY(code == exit_ok ? x_reader.finish() : Status());
        return code;
    }

 private:
    Status take(std::string_view line, std::uint64_t number) {
        if (x_run.producer().lost() > 0) {
            return fail(Errc::io_error, fmt::format("Nothing was sent from line {} on.", number));
        }
        if (x_choices.is_json) {
            return x_reader.take(line, number);
        }
        if (x_encoder != nullptr) {
            line.remove_prefix(line.starts_with("\xef\xbb\xbf") ? 3 : 0);
            if (unicode::trim_spaces(line).empty() && !x_choices.sends_tombstones) {
                return {};
            }
        } else if (const auto warning = number == 1 ? encoding_warning(line) : std::nullopt) {
            fmt::print(stderr, "WARNING: {}\n", *warning);
        }
        kafka::Message message{.value = as_bytes(line), .tag = static_cast<std::int64_t>(number)};
        if (const auto& separator = x_choices.separator; separator && line.contains(*separator)) {
            message.key = as_bytes(line.substr(0, line.find(*separator)));
            message.value = as_bytes(line.substr(message.key->size() + separator->size()));
        } else if (separator && !x_choices.key) {
            warn_once(message, "has no key separator; such lines are sent without a key");
        }
        const Status sent = send(std::move(message), false);
        return sent ? sent : with_context(fmt::format("line {}", number), sent);
    }

    Status send(kafka::Message message, bool is_saved) {
        message.key = message.key ? message.key : x_choices.key.transform(as_bytes);
        if (x_choices.sends_tombstones && message.value && message.value->empty()) {
            message.value.reset();
        }
        for (const std::string_view header : x_choices.headers) {
            const std::size_t at = header.find_first_of("=:");
            message.headers.push_back({header.substr(0, at), as_bytes(header.substr(at + 1))});
        }
        if (const auto chosen = x_choices.partition) {
            message.partition =
                *chosen < 0 ? std::nullopt : std::optional(static_cast<std::size_t>(*chosen));
        } else if (is_saved && message.partition >= x_run.producer().partitions()) {
            warn_once(
                message,
                "is from a partition that this topic lacks; such records are placed by their keys, and with -p -1 all are");
            message.partition.reset();
        }
        if (!is_saved && message.timestamp >= 1'000'000'000 && message.timestamp < 10'000'000'000) {
            warn_once(
                message,
                "has a timestamp in 1970, so retention may delete it; write milliseconds, not seconds");
        }
        if (x_encoder != nullptr) {
            message = TRY(x_encoder->encode(std::move(message)));
        }
        return x_run.producer().add(message);
    }

    void warn_once(const kafka::Message& message, std::string_view what) {
        if (!std::exchange(x_has_warned, true)) {
            fmt::print(stderr, "WARNING: line {} {}\n", message.tag, what);
        }
    }

    void count(const kafka::BatchOutcome& outcome) {
        if (outcome.error) {
            fmt::print(
                stderr,
                "The records for partition {} from line {} to line {} were not acknowledged: {}\n",
                outcome.partition, outcome.tags.front(), outcome.tags.back(),
                outcome.error->message);
        } else {
            x_written += std::ssize(outcome.tags);
        }
    }

    const ProduceChoices& x_choices;
    SchemaEncoder* x_encoder;  // null if values are sent as they are
    JsonRecordReader x_reader;
    ProducerRun x_run;
    std::int64_t x_written = 0;
    bool x_has_warned = false;
};

Result<ProducerPlan> plan_produce(const Options& options, const Config& properties,
                                  const std::string& topic) {
    ProducerPlan plan = TRY(
        producer_plan(*options.text("bootstrap-server"), topic, properties, "millrace-produce"));
    AdminSession session(plan.bootstrap, plan.cluster);
    TRY(require_listener(session.runner(), options));
    for (const auto& found : TRY(session.metadata({topic})).topics) {
        if (kafka::top_error(found) == kafka::ErrorCode::unknown_topic_or_partition &&
            !options.has("allow-auto-topic-creation")) {
            fmt::print(stderr,
                       "WARNING: {}\nThe brokers create it if auto.create.topics.enable is set.\n",
                       session.no_such_topic(topic).message);
            plan.topic_wait =
                properties.is_set("max.block.ms") ? plan.topic_wait : kTopicCreationWait;
        }
    }
    return plan;
}

}  // namespace

Result<int> produce_records(const Invocation& invocation) {
    const auto options = read_options(kProduceUsage, invocation);
    if (!options) {
        return options.error();
    }
    const auto choices = produce_choices(*options);
    if (!choices) {
        return usage_error(invocation, choices.error().message);
    }
    PropertySources sources = TRY(cluster_properties(*options));
    set_by_options(sources, *options, {{"acks", "acks"}, {"compression", "compression.type"}});
    const Config properties = TRY(client_properties(ClientKind::producer, sources));
    ProducerPlan plan = TRY(plan_produce(*options, properties, choices->topic));
    EventRunner runner;
    runner.take_signals();
    std::optional<RegistrySession> session;
    SchemaProperties schemas(nullptr);
    std::unique_ptr<SchemaEncoder> encoder;
    if (const auto id = options->text("schema-id")) {
        auto settings = TRY(registry_of(*options, properties));
        if (!settings) {
            return usage_error(invocation, "--schema-id needs --registry");
        }
        schemas.take_for_producer("use.schema.id", *id == "topic" ? "-1" : *id);
        schemas.take_for_producer("use.latest.version", "true");
        schemas.take_for_producer("json.style", "readable");
        encoder = TRY(SchemaEncoder::make(session.emplace(std::move(*settings)), schemas,
                                          choices->topic, false));
        runner.loop().run_turn(Duration{});  // reads the clock
    }
    return Production(runner, *choices, std::move(plan), encoder.get()).run(options->has("quiet"));
}

}  // namespace millrace::cli
