#include "operator/api/schema_writer.h"

#include <nlohmann/json.hpp>

namespace millrace::kube_operator::api {
namespace {

using nlohmann::json;

json text_schema(const TextField& field) {
    json schema = {{"type", "string"}, {"maxLength", field.length_max}};
    if (field.default_value) {
        schema["default"] = *field.default_value;
    }
    if (!field.pattern.empty()) {
        schema["pattern"] = field.pattern;
    }
    if (!field.allowed.empty()) {
        schema["enum"] = field.allowed;
    }
    if (field.takes_off) {
        schema = {{"x-kubernetes-preserve-unknown-fields", true}, {"enum", field.allowed}};
        schema["enum"].push_back(false);
    }
    if (field.date_time) {
        schema["format"] = "date-time";
    }
    return schema;
}

json integer_schema(const IntegerField& field) {
    json schema = {{"type", "integer"}, {"format", "int64"}, {"description", field.doc}};
    if (field.min > INT32_MIN) {
        schema["minimum"] = field.min;
    }
    if (field.max < INT32_MAX) {
        schema["maximum"] = field.max;
    }
    if (field.default_value) {
        schema["default"] = *field.default_value;
    }
    return schema;
}

json list_schema(const ListField& field, json items) {
    return {{"type", "array"},
            {"description", field.doc},
            {"maxItems", field.items_max},
            {"items", std::move(items)}};
}

class SchemaWriter final : public FieldVisitor {
 public:
    explicit SchemaWriter(json& root) : x_open{&root} {}

    void text(std::string_view name, std::string&, const TextField& field) override {
        json schema = text_schema(field);
        if (!field.object_default.empty()) {
            (*x_open.back())["default"][name] = field.object_default;
        }
        schema["description"] = field.doc;
        add(name, std::move(schema), field.required);
    }

    void integer(std::string_view name, std::optional<std::int64_t>&,
                 const IntegerField& field) override {
        add(name, integer_schema(field), field.required);
    }

    void boolean(std::string_view name, bool&, std::string_view doc, bool default_value) override {
        json schema = {{"type", "boolean"}, {"description", doc}};
        if (default_value) {
            schema["default"] = true;
        }
        add(name, std::move(schema), false);
    }

    void text_map(std::string_view name, std::map<std::string, std::string>&,
                  const MapField& field) override {
        json schema = {
            {"type", "object"}, {"description", field.doc}, {"maxProperties", field.entries_max}};
        if (field.takes_any_value) {
            schema["x-kubernetes-preserve-unknown-fields"] = true;
            for (const auto& [key, message] : field.refused_keys) {
                json& refused = schema["properties"][std::string(key)];
                refused["x-kubernetes-int-or-string"] = true;  // a rule needs a type
                add_rules(refused, std::array{Rule{"false", message}});
            }
        } else {
            schema["additionalProperties"] = {{"type", "string"},
                                              {"maxLength", field.value_length_max}};
        }
        add(name, std::move(schema), false);
    }

    void integer_list(std::string_view name, std::vector<std::int64_t>&,
                      const ListField& field) override {
        add(name, list_schema(field, {{"type", "integer"}, {"format", "int64"}}), false);
    }

    void text_list(std::string_view name, std::vector<std::string>&, const ListField& field,
                   const TextField& item) override {
        json schema = list_schema(field, text_schema(item));
        if (item.required) {
            schema["minItems"] = 1;
        }
        add(name, std::move(schema), item.required);
    }

    void passthrough(std::string_view name, std::string&, std::string_view type,
                     std::string_view doc) override {
        const json any_object = {{"type", "object"},
                                 {"x-kubernetes-preserve-unknown-fields", true}};
        json schema = type == "object" ? any_object : json::object({{"type", type}});
        schema["description"] = doc;
        if (type == "array") {
            schema["maxItems"] = ListField().items_max;
            schema["items"] = any_object;
        } else if (type == "string") {
            schema["maxLength"] = TextField().length_max;
        }
        add(name, std::move(schema), false);
    }

    void begin_object(std::string_view name, const ObjectField& field) override {
        json schema = {
            {"type", "object"}, {"description", field.doc}, {"properties", json::object()}};
        if (field.present) {
            schema["default"] = json::object();
        }
        add_rules(schema, field.rules);
        x_open.push_back(&add(name, std::move(schema), field.required));
    }

    void end_object() override {
        json& schema = *x_open.back();
        // Kubernetes evaluates rules on a default as it is written, without the defaults of its fields.
        if (schema.contains("default")) {
            for (const auto& [name, property] : schema["properties"].items()) {
                if (property.contains("default")) {
                    schema["default"][name] = property["default"];
                }
            }
        }
        x_open.pop_back();
    }

    std::size_t begin_list(std::string_view name, const ListField& field, std::size_t) override {
        json schema = list_schema(field, {{"type", "object"}, {"properties", json::object()}});
        if (!field.map_keys.empty()) {
            schema["x-kubernetes-list-type"] = "map";
            schema["x-kubernetes-list-map-keys"] = field.map_keys;
            schema["items"]["required"] = field.map_keys;
        }
        add_rules(schema, field.rules);
        x_open.push_back(&add(name, std::move(schema), false));
        return 1;
    }

    void begin_item(std::size_t) override { x_open.push_back(&(*x_open.back())["items"]); }

 private:
    json& add(std::string_view name, json schema, bool required) {
        json& object = *x_open.back();
        if (required) {
            object["required"].push_back(name);
        }
        return object["properties"][std::string(name)] = std::move(schema);
    }

    // Object schemas that are open, innermost last. A list opens the schema of its items.
    std::vector<json*> x_open;
};

}  // namespace

void add_rules(json& schema, std::span<const Rule> rules) {
    for (const Rule& rule : rules) {
        schema["x-kubernetes-validations"].push_back(
            {{"rule", rule.cel}, {"message", rule.message}});
    }
}

json object_schema(void (*describe)(FieldVisitor&), std::string_view doc,
                   std::span<const Rule> rules) {
    json schema = {{"type", "object"}, {"description", doc}, {"properties", json::object()}};
    SchemaWriter writer(schema);
    describe(writer);
    add_rules(schema, rules);
    return schema;
}

}  // namespace millrace::kube_operator::api
