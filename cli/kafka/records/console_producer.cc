// kafka-console-producer.sh: lines of standard input become messages of a topic.
#include <fmt/format.h>
#include <unistd.h>

#include <array>
#include <cstdio>

#include "cli/frame/event_runner.h"
#include "cli/kafka/records/line_format.h"
#include "cli/kafka/records/load_tools.h"
#include "cli/kafka/records/producer_run.h"
#include "cli/kafka/records/schema_encoder.h"
#include "lib/base/unicode.h"

namespace millrace::cli {
namespace {

constexpr std::string_view kDefaultReader = "kafka.tools.ConsoleProducer$LineMessageReader";
constexpr std::array kConsoleProducerOptions{
    Option{"bootstrap-server", "host:port,...", "The brokers to connect to."},
    Option{"broker-list", "host:port,...", "A deprecated name of --bootstrap-server."},
    Option{"topic", "name", "The topic to write to."},
    Option{"property", "key=value",
           "parse.key=true, key.separator=<tab>, parse.headers=true, headers.delimiter=<tab>, "
           "headers.separator=<,>, headers.key.separator=<:>, ignore.error=true, "
           "null.marker=<text>. With schema.registry.url=, JSON is encoded by a schema: "
           "value.schema=, value.schema.file=, value.schema.id=, value.refs=, the same for key, "
           "key.serializer=, auto.register.schemas=false, basic.auth.user.info=.",
           true},
    other_spelling("reader-property", "property"),
    Option{"reader-config", "file", "A file with the properties that --property accepts."},
    Option{"producer-property", "key=value", "A producer property.", true},
    other_spelling("command-property", "producer-property"),
    Option{"producer.config", "file", "A file of producer properties."},
    other_spelling("command-config", "producer.config"),
    Option{"request-required-acks", "0|1|all", "The acks setting of the producer; default all."},
    Option{.name = "compression-codec",
           .value = "name",
           .doc = "none, gzip, snappy, lz4 or zstd; gzip if no value is given.",
           .implied = "gzip"},
    Option{"sync", "", "Send messages synchronously, one at a time."},
    Option{"batch-size", "bytes", "The size of a batch (batch.size)."},
    Option{"max-partition-memory-bytes", "bytes", "The size of a batch; overrides --batch-size."},
    Option{"timeout", "ms", "How long a batch waits for more messages (linger.ms); default 0."},
    Option{"request-timeout-ms", "ms", "How long one request may take."},
    Option{"max-block-ms", "ms", "How long to wait for the metadata of the topic (max.block.ms)."},
    Option{"max-memory-bytes", "bytes",
           "The memory for messages that wait to be sent (buffer.memory)."},
    Option{"retry-backoff-ms", "ms", "The backoff before the first retry."},
    Option{"message-send-max-retries", "number", "The maximum number of retries of a batch."},
    Option{"line-reader", "class",
           "Kafka's LineMessageReader, or one of Confluent's readers, such as "
           "io.confluent.kafka.formatter.AvroMessageReader."},
    java_only_option("metadata-expiry-ms", "ms",
                     "metadata is asked for again when a broker says that it has changed"),
    java_only_option("socket-buffer-size", "bytes", "the kernel sizes the buffers of sockets"),
};
constexpr Usage kConsoleProducerUsage{
    .program = "kafka-console-producer.sh",
    .summary = "Reads lines from standard input and sends each as a message.",
    .options = kConsoleProducerOptions,
    .examples =
        "  kafka-console-producer.sh --bootstrap-server localhost:9092 --topic orders\n"
        "  kafka-console-producer.sh --bootstrap-server localhost:9092 --topic orders \\\n"
        "    --property parse.key=true --property key.separator=: < lines.txt\n",
    .misuse = exit_failed,
};

Result<LineFormat> line_format(const Options& options, SchemaProperties& schemas) {
    if (const auto reader = options.text("line-reader");
        reader && schemas.tool() == nullptr && *reader != kDefaultReader &&
        *reader != "org.apache.kafka.tools.LineMessageReader") {
        return fail(Errc::unsupported,
                    fmt::format("--line-reader {}: classes cannot be loaded; only "
                                "LineMessageReader and Confluent's three readers are built in",
                                *reader));
    }
    LineFormat format;
    TRY(set_properties(
        options.text("reader-config"), options.all("property"), [&](auto name, auto value) {
            return schemas.take_for_producer(name, value) ? Status()
                                                          : set_property(format, name, value);
        }));
    TRY(check(format));
    if (format.parse_headers && !format.headers_separator_is_pattern &&
        format.headers_separator.find_first_of(R"(\[(*+?|{^$.)") != std::string::npos) {
        fmt::print(stderr,
                   "WARNING: headers.separator '{}' is taken literally; Apache Kafka's tool reads "
                   "it as a regular expression\n",
                   format.headers_separator);
    }
    return format;
}

Result<ProducerPlan> plan_console_producer(const Options& options) {
    PropertySources sources{.file = options.text_or("producer.config", ""),
                            .pairs = options.all("producer-property"),
                            .pairs_option = options.spelling("producer-property")};
    set_by_options(sources, options,
                   {{"request-required-acks", "acks"},
                    {"compression-codec", "compression.type"},
                    {"batch-size", "batch.size"},
                    {"timeout", "linger.ms"},
                    {"request-timeout-ms", "request.timeout.ms"},
                    {"max-block-ms", "max.block.ms"},
                    {"max-memory-bytes", "buffer.memory"},
                    {"max-partition-memory-bytes", "batch.size"},
                    {"message-send-max-retries", "retries"},
                    {"retry-backoff-ms", "retry.backoff.ms"}});
    const Config properties = TRY(client_properties(ClientKind::producer, sources));
    const std::string bootstrap = TRY(bootstrap_option(options));
    ProducerPlan plan =
        TRY(producer_plan(bootstrap, *options.text("topic"), properties, "console-producer"));
    if (options.has("sync")) {
        plan.producer.batch_bytes = 0;
    }
    return plan;
}

// From lines to the producer.
struct LineSender {
    kafka::Producer& producer;
    const LineFormat& format;
    SchemaEncoder* encoder;  // null if lines are sent as they are
    bool is_prompting = ::isatty(STDIN_FILENO) == 1;
    bool is_utf8 = true;  // all lines so far

    Status operator()(std::string_view line, std::uint64_t number) {
        if (encoder != nullptr && number == 1 && line.starts_with("\xef\xbb\xbf")) {
            line.remove_prefix(3);
        }
        if (encoder != nullptr && line.empty() && format.null_marker != "") {
            prompt();
            return {};
        }
        if (const auto warning = number == 1 ? encoding_warning(line) : std::nullopt) {
            fmt::print(stderr, "WARNING: {}\n", *warning);
        }
        if (encoder == nullptr && is_utf8 && !unicode::is_ascii(line) && !unicode::is_utf8(line)) {
            is_utf8 = false;
            fmt::print(stderr,
                       "WARNING: line {} is not UTF-8; such bytes are sent unchanged, while Apache "
                       "Kafka's tool replaces them with U+FFFD\n",
                       number);
        }
        kafka::Message message = TRY(message_of(format, line, number));
        if (encoder != nullptr) {
            message = TRY(with_context(fmt::format("Line {} was not sent", number),
                                       encoder->encode(std::move(message))));
        }
        if (const Status added = producer.add(message); !added) {
            fmt::print(stderr, "{}\n", added.error().message);
        }
        prompt();
        return {};
    }

    void prompt() const {
        if (is_prompting) {
            print_now(">");
        }
    }
};

// `tool` is that of the program's name, or null.
int produce_as(const Usage& usage, const SchemaTool* tool, const Invocation& invocation) {
    return run_tool(usage, invocation, [&](const Options& options) -> Result<int> {
        if (!bootstrap_option(options)) {
            return misuse_error(invocation, "Missing required option(s) [bootstrap-server]");
        }
        TRY(require_options(options, {"topic"}));
        const auto reader = options.text("line-reader");
        SchemaProperties schemas(reader ? schema_tool_of(*reader, "MessageReader") : tool);
        const LineFormat format = TRY(line_format(options, schemas));
        const std::unique_ptr<RegistrySession> session = TRY(schemas.open_for_producer());
        ProducerPlan plan = TRY(plan_console_producer(options));
        EventRunner runner;
        runner.take_signals();
        Result<std::unique_ptr<SchemaEncoder>> encoder;
        if (session != nullptr) {
            encoder =
                SchemaEncoder::make(*session, schemas, *options.text("topic"), format.parse_key);
        }
        if (!encoder) {
            return exit_code_of(invocation, fail(encoder.error()),
                                signal_behind(encoder.error(), runner));
        }
        runner.loop().run_turn(
            Duration{});  // reads the clock, since the registry may have been slow
        ProducerRun run(runner, std::move(plan), {.on_loss = [](const std::string& why) {
                            fmt::print(stderr, "{}\n", why);
                        }});
        if (const Status started = run.start(); !started || runner.interrupted() != 0) {
            return exit_code_of(invocation, started, runner.interrupted());
        }
        const LineSender sender{run.producer(), format, encoder->get()};
        sender.prompt();
        return run.send_lines(sender);
    });
}

}  // namespace

int console_producer(const Invocation& invocation) {
    return produce_as(kConsoleProducerUsage, nullptr, invocation);
}

int schema_console_producer(const Invocation& invocation) {
    const SchemaTool& tool = schema_tool_called(invocation);
    const std::string program = fmt::format("{}producer", tool.program_prefix);
    const std::string example = fmt::format(
        "  {} --bootstrap-server localhost:9092 --topic orders \\\n"
        "    --property schema.registry.url={} --property value.schema.file=order.{}\n",
        program, kDefaultRegistryUrl, tool.file_extension);
    Usage usage = kConsoleProducerUsage;
    usage.program = program;
    usage.summary = "Reads lines of JSON from standard input, and sends each encoded by a schema.";
    usage.examples = example;
    return produce_as(usage, &tool, invocation);
}

}  // namespace millrace::cli
