#include "operator/api/object_json.h"

#include <fmt/format.h>

#include <cmath>
#include <nlohmann/json.hpp>

#include "lib/base/json.h"

namespace millrace::kube_operator::api {
namespace {

using nlohmann::json;

// Helm prints large whole numbers with an exponent, and the servers would refuse "604800000.0".
std::string setting_text(const json& value) {
    constexpr double kLongestWhole = 1e19;
    if (value.is_number_float()) {
        const double number = value.get<double>();
        if (std::trunc(number) == number && std::abs(number) < kLongestWhole) {
            return fmt::format("{:.0f}", number);
        }
    }
    return value.is_string() ? value.get<std::string>() : value.dump();
}

class FieldReader : public FieldVisitor {
 public:
    explicit FieldReader(const json& root) { x_open.push_back(&root); }

    const std::string& fault() const { return x_fault; }

    void text(std::string_view name, std::string& value, const TextField& field) override {
        value = field.default_value.value_or("");
        if (field.takes_off && x_open.back()->value(name, json()) == json(false)) {
            value = "Off";
        } else if (const json* found = find(name, "a string", &json::is_string)) {
            value = found->get<std::string>();
        }
    }
    void integer(std::string_view name, std::optional<std::int64_t>& value,
                 const IntegerField& field) override {
        value = field.default_value;
        if (const json* found = find(name, "an integer", &json::is_number_integer)) {
            value = found->get<std::int64_t>();
        }
    }
    void boolean(std::string_view name, bool& value, std::string_view,
                 bool default_value) override {
        const json* found = find(name, "true or false", &json::is_boolean);
        value = found == nullptr ? default_value : found->get<bool>();
    }
    void text_map(std::string_view name, std::map<std::string, std::string>& value,
                  const MapField& field) override {
        value.clear();
        const json* found = find(name, "an object", &json::is_object);
        if (found == nullptr) {
            return;
        }
        for (const auto& [key, item] : found->items()) {
            if (!item.is_null()) {
                value[key] = setting_text(item);
            }
            if (item.is_structured() && field.structured_key != nullptr) {
                *field.structured_key = key;
            }
        }
    }
    void integer_list(std::string_view name, std::vector<std::int64_t>& value,
                      const ListField&) override {
        value.clear();
        const json* found = find(name, "a list", &json::is_array);
        if (found == nullptr) {
            return;
        }
        for (const json& item : *found) {
            if (item.is_number_integer()) {
                value.push_back(item.get<std::int64_t>());
            }
        }
    }
    void text_list(std::string_view name, std::vector<std::string>& value, const ListField&,
                   const TextField&) override {
        value.clear();
        const json* found = find(name, "a list", &json::is_array);
        for (std::size_t i = 0; found != nullptr && i < found->size(); ++i) {
            const json& item = (*found)[i];
            value.push_back(item.is_string() ? item.get<std::string>() : item.dump());
        }
    }
    void passthrough(std::string_view name, std::string& text, std::string_view type,
                     std::string_view) override {
        const json* found = type == "object"    ? find(name, "an object", &json::is_object)
                            : type == "array"   ? find(name, "a list", &json::is_array)
                            : type == "integer" ? find(name, "an integer", &json::is_number_integer)
                            : type == "boolean" ? find(name, "true or false", &json::is_boolean)
                                                : find(name, "a text", &json::is_string);
        text = found == nullptr ? "" : found->dump();
    }
    void begin_object(std::string_view name, const ObjectField& field) override {
        static const json kEmpty = json::object();
        const json* found = find(name, "an object", &json::is_object);
        if (field.is_given != nullptr) {
            *field.is_given = found != nullptr;
        }
        x_open.push_back(found == nullptr ? &kEmpty : found);
    }
    void end_object() override { x_open.pop_back(); }

 protected:
    std::size_t begin_list(std::string_view name, const ListField&, std::size_t) override {
        static const json kEmpty = json::array();
        const json* found = find(name, "a list", &json::is_array);
        x_open.push_back(found == nullptr ? &kEmpty : found);
        return x_open.back()->size();
    }
    void begin_item(std::size_t index) override { x_open.push_back(&(*x_open.back())[index]); }

 private:
    using TypeCheck = bool (json::*)() const noexcept;

    const json* find(std::string_view name, std::string_view wanted, TypeCheck check) {
        const json& object = *x_open.back();
        const auto at = object.is_object() ? object.find(name) : object.end();
        if (at == object.end() || at->is_null()) {
            return nullptr;
        }
        if (!((*at).*check)()) {
            x_fault = fmt::format("{} must be {}", name, wanted);
            return nullptr;
        }
        return &*at;
    }

    std::vector<const json*> x_open;
    std::string x_fault;
};

class FieldWriter : public FieldVisitor {
 public:
    FieldWriter() { x_open.push_back(&x_root); }

    // Texts of others may be cut within a character.
    std::string text_form() const {
        return x_root.dump(-1, ' ', false, json::error_handler_t::replace);
    }

    void text(std::string_view name, std::string& value, const TextField&) override {
        if (!value.empty()) {
            slot(name) = value;
        }
    }
    void integer(std::string_view name, std::optional<std::int64_t>& value,
                 const IntegerField&) override {
        if (value) {
            slot(name) = *value;
        }
    }
    void boolean(std::string_view name, bool& value, std::string_view,
                 bool default_value) override {
        if (value != default_value) {
            slot(name) = value;
        }
    }
    void text_map(std::string_view name, std::map<std::string, std::string>& value,
                  const MapField&) override {
        if (!value.empty()) {
            slot(name) = value;
        }
    }
    void integer_list(std::string_view name, std::vector<std::int64_t>& value,
                      const ListField&) override {
        if (!value.empty()) {
            slot(name) = value;
        }
    }
    void text_list(std::string_view name, std::vector<std::string>& value, const ListField&,
                   const TextField&) override {
        if (!value.empty()) {
            slot(name) = value;
        }
    }
    void passthrough(std::string_view name, std::string& text, std::string_view,
                     std::string_view) override {
        if (!text.empty()) {
            slot(name) = json_or_null(text);
        }
    }
    void begin_object(std::string_view name, const ObjectField&) override {
        json& object = slot(name);
        object = json::object();
        x_open.push_back(&object);
        x_names.emplace_back(name);
    }
    void end_object() override {
        const bool is_empty = x_open.back()->empty();
        x_open.pop_back();
        // An item of a list has an empty name and stays, an empty object or list goes.
        if (is_empty && !x_names.back().empty()) {
            x_open.back()->erase(x_names.back());
        }
        x_names.pop_back();
    }

 protected:
    std::size_t begin_list(std::string_view name, const ListField&, std::size_t size) override {
        x_names.emplace_back(name);
        json& list = slot(name);
        list = json::array();
        x_open.push_back(&list);
        return size;
    }
    void begin_item(std::size_t) override {
        x_open.back()->push_back(json::object());
        x_open.push_back(&x_open.back()->back());
        x_names.emplace_back();
    }

 private:
    json& slot(std::string_view name) { return (*x_open.back())[std::string(name)]; }

    json x_root = json::object();
    std::vector<json*> x_open;
    std::vector<std::string> x_names;
};

}  // namespace

Status read_parsed_fields(const json& object, const Describe& describe) {
    FieldReader reader(object);
    describe(reader);
    return reader.fault().empty() ? Status{} : fail(Errc::malformed, reader.fault());
}

std::string write_fields(const Describe& describe) {
    FieldWriter writer;
    describe(writer);
    return writer.text_form();
}

}  // namespace millrace::kube_operator::api
