#include "cli/kafka/records/schema_tools.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

#include "lib/base/check.h"
#include "lib/base/java_values.h"
#include "lib/runtime/posix/posix_file_system.h"
#include "lib/sasl/jaas.h"

namespace millrace::cli {
namespace {

constexpr SchemaTool kSchemaTools[] = {
    {registry::kAvroType, "kafka-avro-console-", "formatter.Avro", "serializers.KafkaAvro", "avsc"},
    {registry::kProtobufType, "kafka-protobuf-console-", "formatter.protobuf.Protobuf",
     "serializers.protobuf.KafkaProtobuf", "proto"},
    {registry::kJsonType, "kafka-json-schema-console-", "formatter.json.JsonSchema",
     "serializers.json.KafkaJsonSchema", "json"},
};

constexpr std::string_view kDecodingProperties[] = {"print.schema.ids", "schema.id.separator",
                                                    "preserve.json.field.name",
                                                    "json.fail.invalid.schema"};
constexpr std::string_view kEncodingProperties[] = {
    "auto.register",     "auto.register.schemas",    "use.latest.version", "use.schema.id",
    "normalize.schemas", "json.fail.invalid.schema", "json.style"};
// Each of these follows "key." or "value.".
constexpr std::string_view kPartProperties[] = {
    "schema", "schema.file", "schema.id", "schema.full.name", "schema.id.serializer",
    "refs",   "metadata",    "rule.set",  "serializer",       "subject.name.strategy"};

// The options of SCHEMA_REGISTRY_OPTS that stand in for properties.
constexpr std::pair<std::string_view, std::string_view> kJvmStoreOptions[] = {
    {"schema.registry.ssl.truststore.location", "javax.net.ssl.trustStore"},
    {"schema.registry.ssl.truststore.password", "javax.net.ssl.trustStorePassword"},
    {"schema.registry.ssl.keystore.location", "javax.net.ssl.keyStore"},
    {"schema.registry.ssl.keystore.password", "javax.net.ssl.keyStorePassword"},
};

// What follows "key." or "value.". It is empty for other names.
std::string_view name_within_part(std::string_view name) {
    return name.starts_with("key.") || name.starts_with("value.") ? name.substr(name.find('.') + 1)
                                                                  : "";
}

}  // namespace

const SchemaTool& schema_tool_called(const Invocation& invocation) {
    for (const SchemaTool& tool : kSchemaTools) {
        if (invocation.program.contains(tool.program_prefix)) {
            return tool;
        }
    }
    UNREACHABLE();
}

const SchemaTool* schema_tool_of(std::string_view class_name, std::string_view suffix) {
    for (const SchemaTool& tool : kSchemaTools) {
        const std::string_view prefix =
            suffix.starts_with("Message") ? tool.formatter_prefix : tool.serializer_prefix;
        if (class_name == fmt::format("io.confluent.kafka.{}{}", prefix, suffix)) {
            return &tool;
        }
    }
    return nullptr;
}

std::string_view part_name(registry::RecordPart part) {
    return part == registry::RecordPart::key ? "key" : "value";
}

bool SchemaProperties::take_if(bool is_known, std::string_view name, std::string_view value) {
    if (!is_known && !registry::is_client_setting(name)) {
        return false;
    }
    x_values[std::string(name)] = value;
    return true;
}

bool SchemaProperties::take_for_consumer(std::string_view name, std::string_view value) {
    // Confluent's formatters decode the value, whatever its deserializer is.
    if (name == "value.deserializer" && x_tool != nullptr) {
        return true;
    }
    const std::string_view rest = name_within_part(name);
    if (rest == "deserializer") {
        x_values[std::string(name)] = value;
        return schema_tool_of(value, "Deserializer") != nullptr;
    }
    // Kafka's formatter passes such properties on to the deserializer.
    if (rest.starts_with("deserializer.")) {
        name = rest.substr(rest.find('.') + 1);
    }
    return take_if(std::ranges::count(kDecodingProperties, name) > 0, name, value);
}

bool SchemaProperties::take_for_producer(std::string_view name, std::string_view value) {
    return take_if(std::ranges::count(kEncodingProperties, name) > 0 ||
                       std::ranges::count(kPartProperties, name_within_part(name)) > 0,
                   name, value);
}

std::optional<std::string> SchemaProperties::client_setting(std::string_view name) const {
    if (auto given = text(name)) {
        return given;
    }
    if (name == "schema.registry.url" && x_tool != nullptr) {
        return std::string(kDefaultRegistryUrl);
    }
    if (name == "max.retries") {
        return "3";
    }
    const char* const flags = std::getenv("SCHEMA_REGISTRY_OPTS");
    for (const auto& [property, option] : kJvmStoreOptions) {
        if (flags != nullptr && name == property) {
            return sasl::system_property(flags, option);
        }
    }
    return std::nullopt;
}

Result<std::unique_ptr<RegistrySession>> SchemaProperties::open_for_consumer() const {
    bool is_wanted = text("schema.registry.url").value_or("").contains("://");
    for (const auto& [name, value] : x_values) {
        is_wanted = is_wanted || schema_tool_of(value, "Deserializer") != nullptr;
    }
    return open_if(is_wanted, "a schema.registry.url that begins with http:// or https://");
}

Result<std::unique_ptr<RegistrySession>> SchemaProperties::open_for_producer() const {
    bool names_schema = flag("use.latest.version", false) || text("use.schema.id");
    for (const auto& [name, value] : x_values) {
        names_schema = names_schema || name_within_part(name).starts_with("schema");
    }
    return open_if(
        names_schema && text("schema.registry.url"),
        "schema.registry.url together with value.schema, value.schema.file, value.schema.id or use.latest.version=true");
}

Result<std::unique_ptr<RegistrySession>> SchemaProperties::open_if(bool is_wanted,
                                                                   std::string_view needed) const {
    if (!is_wanted && x_tool == nullptr) {
        for (const auto& [name, value] : x_values) {
            if (name_within_part(name) != "deserializer") {
                fmt::print(stderr, "WARNING: --property {} is ignored; schemas need {}\n", name,
                           needed);
            }
        }
        return nullptr;
    }
    const auto find = [this](std::string_view name) { return client_setting(name); };
    auto settings = TRY(registry::read_client_settings(find, *runtime::make_posix_file_system()));
    if (!settings) {
        return fail(Errc::unsupported, "schemas need --property schema.registry.url with a URL");
    }
    return std::make_unique<RegistrySession>(std::move(*settings));
}

std::optional<std::string> SchemaProperties::text(std::string_view name) const {
    const auto found = x_values.find(name);
    return found == x_values.end() ? std::nullopt : std::optional(found->second);
}

std::optional<std::string> SchemaProperties::text(registry::RecordPart part,
                                                  std::string_view name) const {
    return text(fmt::format("{}.{}", part_name(part), name));
}

bool SchemaProperties::flag(std::string_view name, bool otherwise) const {
    const auto given = text(name);
    return given ? java::parse_boolean(*given).value_or(false) : otherwise;
}

}  // namespace millrace::cli
