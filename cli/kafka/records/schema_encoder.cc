#include "cli/kafka/records/schema_encoder.h"

#include <fmt/format.h>

#include <utility>

#include "cli/frame/input_file.h"
#include "lib/base/java_values.h"
#include "lib/base/saved_text.h"
#include "lib/base/unicode.h"
#include "lib/wire/writer.h"
#include "registry/schema/value_text.h"

namespace millrace::cli {
namespace {

// Kafka's serializers, with the size of their integer. The size 0 stands for text.
constexpr std::pair<std::string_view, std::size_t> kPlainSerializers[] = {
    {"String", 0}, {"Short", 2}, {"Integer", 4}, {"Long", 8}};

Result<std::string> big_endian(std::string_view text, std::size_t size) {
    const auto number = java::parse_int64(text);
    const std::int64_t sign = number ? *number >> (8 * size - 1) : 1;
    if (sign != 0 && sign != -1) {
        return fail(Errc::malformed, fmt::format("'{}' is not an integer of {} bits",
                                                 unicode::excerpt(text), 8 * size));
    }
    wire::Writer writer;
    writer.int64(*number);
    return to_text(writer.view().last(size));
}

// For the plain tool. A text that is valid as Avro and as JSON Schema counts as Avro.
std::string_view guess_schema_type(std::string_view text) {
    const auto json = registry::read_record_json(text);
    if (!json) {
        return text.contains("message") && !text.contains(R"("type":)") ? registry::kProtobufType
                                                                        : registry::kAvroType;
    }
    const std::string* const type = registry::text_in(*json, "type");
    const bool is_json_schema =
        json->is_object() && (json->find("$schema") != nullptr || type == nullptr ||
                              *type == "object" || *type == "number" || *type == "integer");
    return is_json_schema ? registry::kJsonType : registry::kAvroType;
}

Result<std::optional<registry::JsonStyle>> json_style(const SchemaProperties& properties) {
    const auto name = properties.text("json.style");
    if (name && name != "readable" && name != "standard") {
        return fail(Errc::invalid_argument, "json.style must be standard or readable");
    }
    using enum registry::JsonStyle;
    return name ? std::optional(name == "readable" ? readable : standard) : std::nullopt;
}

// Encodes the keys or the values.
class PartEncoder {
 public:
    PartEncoder(RegistrySession& session, const SchemaProperties& properties,
                registry::RecordPart part, std::string_view topic)
        : x_session(session),
          x_properties(properties),
          x_part(part),
          x_topic(topic),
          x_subject(registry::topic_subject(topic, part)),
          x_tool(properties.tool()),
          x_registers(
              properties.flag("auto.register", properties.flag("auto.register.schemas", true))),
          x_options{.validates = properties.flag("json.fail.invalid.schema", true)} {}

    bool sends_text() const { return x_schema.codec == nullptr && x_integer_size == 0; }

    Status prepare() {
        const bool is_value = x_part == registry::RecordPart::value;
        // Confluent's readers encode the value, whatever its serializer is.
        if (const auto name = property("serializer"); name && (!is_value || x_tool == nullptr)) {
            x_tool = schema_tool_of(*name, "Serializer");
            if (x_tool == nullptr) {
                return use_plain_serializer(*name);
            }
        }
        x_options.style = TRY(json_style(x_properties));
        if (property("rule.set")) {
            return refuse("rule.set", "the tool cannot execute rules");
        }
        const std::string framing = class_in("schema.id.serializer", "PrefixSchemaIdSerializer");
        x_uses_header = framing == "HeaderSchemaIdSerializer";
        if (!x_uses_header && framing != "PrefixSchemaIdSerializer") {
            return refuse("schema.id.serializer",
                          "there are PrefixSchemaIdSerializer and HeaderSchemaIdSerializer");
        }
        const auto used_id = is_value ? x_properties.text("use.schema.id") : std::nullopt;
        if (used_id && *used_id != "-1") {
            x_registers = false;
            return use_id(*used_id);
        }
        if (const auto id = property("schema.id")) {
            TRY(use_id(*id));
            x_source.id = 0;  // it is registered or looked up under the subject, as any other
        } else if (property("schema") || property("schema.file")) {
            registry::Content content = TRY(given_content());
            TRY(use({.content = std::move(content)}));
        }
        x_subject = TRY(subject_name());
        const bool wants_latest = !x_registers && x_properties.flag("use.latest.version", false);
        return x_schema.codec == nullptr || wants_latest ? use_latest() : Status();
    }

    // Replaces the text with its payload.
    Status encode(std::optional<BytesView>& data) {
        if (!data || sends_text()) {
            return {};
        }
        const std::string_view text = as_text(*data);
        x_options.doubt = x_doubt.empty() ? &x_doubt : nullptr;
        x_bytes = TRY(x_integer_size > 0 ? big_endian(text, x_integer_size)
                                         : x_schema.codec->encode(text, x_options));
        if (x_options.doubt != nullptr && !x_doubt.empty()) {
            fmt::print(
                stderr,
                "WARNING: {}; give --property json.style=readable for numbers and Base64, or json.style=standard\n",
                x_doubt);
        }
        // Confluent's serializer writes Avro's null as a tombstone.
        const bool is_null = x_schema.type == registry::kAvroType && java::trim(text) == "null";
        data = is_null ? std::nullopt : std::optional(as_bytes(x_bytes));
        return {};
    }

    // Adds the id of the schema to the payload that `encode` has made.
    Status frame(std::optional<BytesView>& data, std::vector<kafka::RecordHeader>& headers) {
        if (!data || x_schema.codec == nullptr) {
            return {};
        }
        if (x_prefix.empty()) {
            const registry::SchemaId id =
                TRY(with_context("subject " + unicode::excerpt(x_subject), find_id()));
            registry::MessageIndexes indexes = x_options.indexes;
            if (indexes.size() > 1) {  // the text of the id may spell its maps otherwise
                const auto stored = TRY(x_session.schema_of({id, x_subject})).codec;
                indexes = TRY(stored->find_message(x_schema.codec->type_name(indexes, "")));
            }
            x_prefix = TRY(registry::frame_prefix(id, indexes));
        }
        if (x_uses_header) {
            headers.push_back({registry::schema_header_of(x_part), as_bytes(x_prefix)});
        } else {
            data = as_bytes(x_bytes.insert(0, x_prefix));
        }
        return {};
    }

 private:
    std::optional<std::string> property(std::string_view name) const {
        return x_properties.text(x_part, name);
    }
    std::string full_name(std::string_view name) const {
        return fmt::format("{}.{}", part_name(x_part), name);
    }
    std::unexpected<Error> refuse(std::string_view name, std::string_view why) const {
        return fail(Errc::invalid_argument, fmt::format("{}: {}", full_name(name), why));
    }
    // One of Confluent's classes is returned without its package.
    std::string class_in(std::string_view name, const char* otherwise) const {
        const std::string given(java::trim(property(name).value_or(otherwise)));
        return given.starts_with("io.confluent.") ? given.substr(given.rfind('.') + 1) : given;
    }

    Status use_plain_serializer(std::string_view name) {
        for (const auto& [known, size] : kPlainSerializers) {
            if (name == fmt::format("org.apache.kafka.common.serialization.{}Serializer", known)) {
                x_integer_size = size;
                return {};
            }
        }
        return refuse(
            "serializer",
            "classes cannot be loaded; there are Confluent's three, and Kafka's for String, Short, Integer and Long");
    }

    Result<registry::Content> given_content() const {
        const auto typed = property("schema");
        const std::string text =
            typed ? *typed : TRY(parse_input_file(*property("schema.file"), decode_saved_text));
        ObjectText object;
        object.text("schema", text)
            .text("schemaType", x_tool != nullptr ? x_tool->type : guess_schema_type(text));
        for (const auto& [name, key] :
             {std::pair("refs", "references"), std::pair("metadata", "metadata")}) {
            if (const auto json = property(name)) {
                TRY(with_context(full_name(name), registry::read_record_json(*json)));
                object.json(key, *json);
            }
        }
        const OrderedJson request = TRY(registry::read_object(object.close()));
        return with_context(full_name("schema"), registry::Content::read(request));
    }

    Status use(registry::SchemaAnswer answer) {
        TRY(with_context(full_name("schema"), registry::check_rules(answer.content.rules)));
        x_schema = TRY(with_context(
            full_name("schema"),
            answer.id > 0 && answer.subject.empty()
                ? x_session.schema_of({{.number = answer.id}, x_subject})
                : x_session.parse(answer.content, answer.id > 0 ? answer.subject : x_subject)));
        const std::string message(java::trim(property("schema.full.name").value_or("")));
        x_options.indexes =
            TRY(with_context(full_name("schema.full.name"), x_schema.codec->find_message(message)));
        x_source = std::move(answer);
        return {};
    }

    Result<registry::SchemaAnswer> fetch_id(std::int32_t number) {
        auto answer = TRY(registry::read_schema_answer(
            x_session.get(registry::id_target({.number = number}, x_subject))));
        answer.id = number;
        return answer;
    }

    Status use_id(std::string_view text) {
        const std::int32_t number = java::parse_int32(text).value_or(0);
        if (number <= 0) {
            return refuse("schema.id",
                          fmt::format("'{}' is not a positive number", unicode::excerpt(text)));
        }
        return use(TRY(with_context(full_name("schema.id"), fetch_id(number))));
    }

    Status use_latest() {
        auto answer = registry::read_schema_answer(
            x_session.get(registry::subject_target(x_subject) + "/versions/latest"));
        if (answer || answer.error().code != Errc::not_found || x_schema.codec != nullptr) {
            x_registers = false;
            return use(TRY(std::move(answer)));
        }
        if (x_tool != nullptr || x_properties.flag("use.latest.version", false)) {
            return fail(
                Errc::invalid_argument,
                fmt::format(
                    "the subject {1} has no schema; give one in --property {0}.schema, {0}.schema.file or {0}.schema.id{2}",
                    part_name(x_part), x_subject,
                    x_part == registry::RecordPart::key ? ", or set key.serializer" : ""));
        }
        fmt::print(stderr, "WARNING: the subject {} has no schema, so {}s are sent as text\n",
                   x_subject, part_name(x_part));
        return {};
    }

    Result<std::string> subject_name() const {
        constexpr std::string_view kName = "subject.name.strategy";
        const std::string strategy = class_in(kName, "TopicNameStrategy");
        if (strategy == "TopicNameStrategy") {
            return x_subject;
        }
        if (strategy != "RecordNameStrategy" && strategy != "TopicRecordNameStrategy") {
            return refuse(
                kName,
                "classes cannot be loaded; there are Confluent's TopicNameStrategy, RecordNameStrategy and TopicRecordNameStrategy");
        }
        const std::string record =
            x_schema.codec == nullptr ? "" : x_schema.codec->type_name(x_options.indexes, "");
        if (record.empty()) {
            return refuse(kName, "it needs a schema with a name or a title");
        }
        return strategy == "RecordNameStrategy" ? record : x_topic + "-" + record;
    }

    // Registers the schema or looks it up, unless its id is certain.
    Result<registry::SchemaId> find_id() {
        if (x_registers || x_source.id <= 0) {
            ObjectText request;
            x_source.content.describe(request.text("schema", x_source.content.text));
            const std::string target =
                registry::subject_target(x_subject) + (x_registers ? "/versions" : "") +
                (x_properties.flag("normalize.schemas", false) ? "?normalize=true" : "");
            const auto answer = registry::read_object(TRY(x_session.post(target, request.close())));
            const std::int32_t number = answer ? registry::number_in(*answer, "id").value_or(0) : 0;
            if (number <= 0) {
                return fail(Errc::malformed, "the answer of the schema registry holds no id");
            }
            // A new version inherits the rules of the one before it.
            TRY(registry::check_rules(registry::json_in(*answer, "ruleSet")));
            x_source.id = number;
            x_source.guid.clear();
        }
        if (!x_uses_header) {
            return registry::SchemaId{.number = x_source.id};
        }
        std::string guid = x_source.guid.empty() ? TRY(fetch_id(x_source.id)).guid : x_source.guid;
        if (guid.empty()) {
            return refuse("schema.id.serializer", "headers need a schema registry with GUIDs");
        }
        return registry::SchemaId{.guid = std::move(guid)};
    }

    RegistrySession& x_session;
    const SchemaProperties& x_properties;
    registry::RecordPart x_part;
    std::string x_topic;
    std::string x_subject;
    const SchemaTool* x_tool;  // null if no format is named
    bool x_registers;
    bool x_uses_header = false;
    std::size_t x_integer_size = 0;
    registry::EncodeOptions x_options;
    registry::SchemaAnswer x_source;
    registry::RecordSchema x_schema;
    std::string x_prefix;
    std::string x_doubt;
    std::string x_bytes;
};

class KeyAndValueEncoder final : public SchemaEncoder {
 public:
    KeyAndValueEncoder(PartEncoder key, PartEncoder value)
        : x_key(std::move(key)), x_value(std::move(value)) {}

    Result<kafka::Message> encode(kafka::Message message) override {
        TRY(with_context("its key", x_key.encode(message.key)));
        TRY(with_context("its value", x_value.encode(message.value)));
        TRY(x_key.frame(message.key, message.headers));
        TRY(x_value.frame(message.value, message.headers));
        return message;
    }

 private:
    PartEncoder x_key;
    PartEncoder x_value;
};

}  // namespace

Result<std::unique_ptr<SchemaEncoder>> SchemaEncoder::make(RegistrySession& session,
                                                           const SchemaProperties& properties,
                                                           std::string_view topic, bool has_keys) {
    PartEncoder key(session, properties, registry::RecordPart::key, topic);
    PartEncoder value(session, properties, registry::RecordPart::value, topic);
    TRY(value.prepare());
    if (has_keys) {
        TRY(key.prepare());
    }
    if (key.sends_text() && value.sends_text()) {
        return nullptr;
    }
    return std::make_unique<KeyAndValueEncoder>(std::move(key), std::move(value));
}

}  // namespace millrace::cli
