#include "registry/avro/printer.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>
#include <span>

#include "lib/base/json.h"

namespace millrace::registry::avro {
namespace {

// All other keys are properties.
using Keys = std::span<const std::string_view>;
constexpr std::array<std::string_view, 6> kFieldKeys = {"name",    "type",  "doc",
                                                        "default", "order", "aliases"};
constexpr std::array<std::string_view, 11> kEnumKeys = {"type",   "name",    "namespace", "doc",
                                                        "fields", "items",   "size",      "symbols",
                                                        "values", "aliases", "default"};

Keys keys_of(const Type& type) {
    return Keys(kEnumKeys).first(kEnumKeys.size() - (type.kind == Kind::enumeration ? 0 : 1));
}

// Each property follows a comma.
std::string properties_of(const OrderedJson* object, Keys reserved, KeyOrder order) {
    std::string out;
    for (std::size_t at = 0; object != nullptr && at < object->children.size(); ++at) {
        const OrderedJson& member =
            object->children[order == KeyOrder::sorted ? object->by_key[at] : at];
        if (std::ranges::find(reserved, member.key) == reserved.end()) {
            out += ',';
            append_json_string(out, member.key);
            out += ':';
            append_json(out, member, order);
        }
    }
    return out;
}

class Printer {
 public:
    explicit Printer(Form form)
        : x_form(form),
          x_order(form == Form::normalized || form == Form::key ? KeyOrder::sorted
                                                                : KeyOrder::given) {}

    Result<std::string> print(const Type& root) {
        type(root, "", 0);
        if (x_is_too_deep) {
            return fail(Errc::too_large,
                        fmt::format("types are nested more than {} levels deep", kJsonDepthMax));
        }
        return std::move(x_out);
    }

 private:
    void type(const Type& type, std::string_view space, std::size_t depth) {
        if (depth > kJsonDepthMax) {
            x_is_too_deep = true;
        } else if (type.is_named()) {
            named(type, space, depth);
        } else if (type.kind == Kind::union_of) {
            x_out += '[';
            for (const Type* branch : type.parts) {
                separate();
                this->type(*branch, space, depth + 1);
            }
            x_out += ']';
        } else {
            unnamed(type, space, depth);
        }
    }

    void unnamed(const Type& type, std::string_view space, std::size_t depth) {
        const std::string properties = properties_of(type.json, keys_of(type), x_order);
        if (is_primitive(type.kind) && properties.empty()) {
            append_json_string(x_out, word_of(type.kind));
            return;
        }
        x_out += '{';
        member("type", word_of(type.kind));
        if (!is_primitive(type.kind)) {
            key(type.kind == Kind::array ? "items" : "values");
            this->type(*type.parts[0], space, depth + 1);
        }
        x_out += properties + '}';
    }

    void named(const Type& type, std::string_view space, std::size_t depth) {
        if ((type.first->is_referenced && x_form < Form::resolved) ||
            !x_defined.insert(type.first).second) {
            name(type.name, space);
            return;
        }
        x_out += '{';
        member("type", type.json->find("type")->text);  // A record may be declared as "error".
        member("name", type.name.simple);
        if (type.name.space != space) {
            member("namespace", type.name.space);
        }
        doc(*type.json);
        if (type.kind == Kind::record) {
            key("fields");
            x_out += '[';
            for (const Field& each : type.fields) {
                field(each, type.name.space, depth);
            }
            x_out += ']';
        } else if (type.kind == Kind::enumeration) {
            strings("symbols", type.symbols);
            if (type.default_symbol != nullptr) {
                member("default", type.default_symbol->text);
            }
        } else {
            key("size");
            x_out += std::to_string(type.size);
        }
        x_out += properties_of(type.json, keys_of(type), x_order);
        if (!type.aliases.empty()) {
            key("aliases");
            x_out += '[';
            for (const Name& alias : in_order(type.aliases)) {
                separate();
                name(alias, type.name.space);
            }
            x_out += ']';
        }
        x_out += '}';
    }

    void field(const Field& field, std::string_view space, std::size_t depth) {
        separate();
        x_out += '{';
        member("name", field.name);
        key("type");
        type(*field.type, space, depth + 1);
        doc(*field.json);
        if (field.default_value != nullptr) {
            key("default");
            append_json(x_out, *field.default_value,
                        x_form == Form::key ? x_order : KeyOrder::given);
        }
        if (!field.order.empty()) {
            member("order", field.order);
        }
        if (!field.aliases.empty()) {
            strings("aliases", in_order(field.aliases));
        }
        x_out += properties_of(field.json, kFieldKeys, x_order) + '}';
    }

    template <class Alias>
    std::vector<Alias> in_order(std::vector<Alias> aliases) const {
        if (x_form == Form::key) {
            std::ranges::sort(aliases);
        }
        return aliases;
    }

    void name(const Name& name, std::string_view space) {
        if (name.space == space && kind_of(name.simple) == Kind::unresolved) {
            append_json_string(x_out, name.simple);
        } else {
            append_json_string(x_out, name.full());
        }
    }

    void doc(const OrderedJson& object) {
        if (const OrderedJson* doc = object.find("doc"); doc != nullptr && doc->is_string()) {
            member("doc", doc->text);
        }
    }

    void strings(std::string_view name, const std::vector<std::string_view>& texts) {
        key(name);
        x_out += '[';
        for (const std::string_view text : texts) {
            separate();
            append_json_string(x_out, text);
        }
        x_out += ']';
    }

    void member(std::string_view name, std::string_view text) {
        key(name);
        append_json_string(x_out, text);
    }

    void key(std::string_view name) {
        separate();
        append_json_string(x_out, name);
        x_out += ':';
    }

    void separate() {
        if (x_out.back() != '[' && x_out.back() != '{') {
            x_out += ',';
        }
    }

    Form x_form;
    KeyOrder x_order;
    std::string x_out;
    std::set<const Type*> x_defined;
    bool x_is_too_deep = false;
};

bool is_same_use(const Type* a, const Type* b) {
    if (a->kind != b->kind || a->kind == Kind::unresolved) {
        return false;
    }
    return a->is_named() ? a->name == b->name : is_same_definition(*a, *b);
}

bool is_same_field(const Field& a, const Field& b) {
    const auto rest_of = [](const Field& field) {
        std::string text;
        if (field.default_value != nullptr) {
            append_json(text, *field.default_value, KeyOrder::sorted);
        }
        return text + properties_of(field.json, kFieldKeys, KeyOrder::sorted);
    };
    return a.name == b.name && a.order == b.order && is_same_use(a.type, b.type) &&
           rest_of(a) == rest_of(b);
}

}  // namespace

Result<std::string> print_model(const Model& model, Form form) {
    return Printer(form).print(*model.root);
}

bool is_same_definition(const Type& a, const Type& b) {
    return a.kind == b.kind && a.size == b.size && a.symbols == b.symbols &&
           std::ranges::equal(a.parts, b.parts, is_same_use) &&
           std::ranges::equal(a.fields, b.fields, is_same_field) &&
           properties_of(a.json, keys_of(a), KeyOrder::sorted) ==
               properties_of(b.json, keys_of(b), KeyOrder::sorted);
}

}  // namespace millrace::registry::avro
