#include "registry/json_schema/instance.h"

#include <fmt/format.h>

#include <algorithm>

#include "registry/json_schema/graph.h"
#include "registry/json_schema/validator.h"
#include "registry/schema/conversion.h"
#include "registry/schema/value_text.h"

namespace millrace::registry {
namespace json_schema {
namespace {

// The text is valid JSON. Printing its parsed form instead would round long decimals.
Result<std::string> without_spaces(std::string_view text) {
    std::string out;
    for (std::size_t at = 0; at < text.size(); ++at) {
        if (text[at] == '"') {
            const std::size_t start = at++;
            while (text[at] != '"') {
                at += text[at] == '\\' ? 2U : 1U;
            }
            const std::string_view literal = text.substr(start, at + 1 - start);
            if (literal.contains('\\')) {
                append_json_string(out, TRY(read_ordered_json(literal)).text);
            } else {
                out += literal;
            }
        } else if (text[at] > ' ' && text[at] <= '~') {
            out += text[at];
        }
    }
    return out;
}

std::string allowed_by(const Range& range) {
    const std::string low =
        range.low == -kUnbounded
            ? ""
            : (range.excludes_low ? "more than " : "at least ") + text_of(range.low);
    const std::string high =
        range.high == kUnbounded
            ? ""
            : (range.excludes_high ? "less than " : "at most ") + text_of(range.high);
    return low + (low.empty() || high.empty() ? "" : " and ") + high;
}

// Follows a value that a schema rejects down to the field at fault.
class FaultFinder {
 public:
    explicit FaultFinder(const Work& budget) : x_work(budget) {}

    Error find(const Node& schema, const OrderedJson& value) {
        return x_place.finish(explain(schema, value)).error();
    }

 private:
    bool rejects(const Node* schema, const OrderedJson& value) {
        return schema != nullptr && x_validator.accepts(*schema, value) == Truth::no &&
               !x_work.is_over();
    }

    // It always returns an error.
    Status explain(const Node& schema, const OrderedJson& value) {
        if (x_validator.meets(schema.own, value) == Truth::no && !x_work.is_over()) {
            return explain_own(schema.own, value);
        }
        for (const Edge& edge : schema.all(Role::all_of)) {
            if (rejects(edge.node, value)) {
                return explain(*edge.node, value);
            }
        }
        for (std::size_t at = 0; at < value.children.size() && !x_work.is_over(); ++at) {
            const OrderedJson& child = value.children[at];
            const Node* const part = value.is_array() ? schema.item(at) : of_member(schema, child);
            if (rejects(part, child)) {
                TRY(value.is_array() ? x_place.enter_item(at) : x_place.enter(child.key));
                return explain(*part, child);
            }
        }
        TRY(explain_branches(schema.all(Role::any_of), "anyOf", value));
        TRY(explain_branches(schema.all(Role::one_of), "oneOf", value));
        return fail(
            Errc::malformed,
            value_excerpt(value) +
                " breaks a condition of the schema, such as oneOf, not, if, contains or dependencies");
    }

    const Node* of_member(const Node& schema, const OrderedJson& member) {
        if (const Node* const named = schema.find(Role::property, member.key)) {
            return named;
        }
        for (const Edge& edge : schema.all(Role::pattern_property)) {
            if (const Truth match = x_validator.matches(edge.name, member.key);
                match != Truth::no) {
                return match == Truth::yes ? edge.node : nullptr;
            }
        }
        return schema.find(Role::other_properties);
    }

    // Returns an error if every branch rejects the value.
    Status explain_branches(std::span<const Edge> branches, std::string_view keyword,
                            const OrderedJson& value) {
        std::vector<const Node*> of_same_type;
        for (const Edge& edge : branches) {
            if (!rejects(edge.node, value)) {
                return {};
            }
            if ((edge.node->own.types & type_of(value)) != 0) {
                of_same_type.push_back(edge.node);
            }
        }
        if (of_same_type.size() == 1) {
            return explain(*of_same_type[0], value);
        }
        return branches.empty() ? Status()
                                : fail(Errc::malformed, fmt::format("{} fits no branch of {}",
                                                                    value_excerpt(value), keyword));
    }

    Status explain_own(const Assertions& own, const OrderedJson& value) {
        if (own.types == 0) {
            return fail(Errc::malformed, "the schema does not allow it");
        }
        if ((own.types & type_of(value)) == 0) {
            return wrong_value(names_of(own.types), value);
        }
        if (own.constants && !own.has_constant(identity_of(value))) {
            return wrong_value("a value that enum or const lists", value);
        }
        if (value.is_number()) {
            return wrong_value(own.number.contains(number_of(value))
                                   ? "a multiple of " + text_of(own.multiple_of)
                                   : allowed_by(own.number),
                               value);
        }
        if (value.is_string()) {
            const bool breaks_pattern =
                own.pattern && x_validator.matches(*own.pattern, value.text) == Truth::no;
            return wrong_value(breaks_pattern ? "a match of " + in_quotes(*own.pattern)
                                              : allowed_by(own.length) + " characters",
                               value);
        }
        const Range& counts = value.is_array() ? own.items : own.properties;
        if (!counts.contains(static_cast<Number>(value.children.size()))) {
            return fail(Errc::malformed, fmt::format("expected {} elements, but found {}",
                                                     allowed_by(counts), value.children.size()));
        }
        if (value.is_array()) {
            return fail(Errc::malformed, "the items are not unique");
        }
        const auto missing = std::ranges::find_if(
            own.required, [&](std::string_view name) { return value.find(name) == nullptr; });
        TRY(x_place.enter(missing == own.required.end() ? "" : *missing));
        return fail(Errc::malformed, "it is required, but missing");
    }

    Work x_work;
    Validator x_validator{x_work};
    Conversion x_place;
};

class JsonCodec final : public Codec {
 public:
    Status parse(std::string_view text, std::span<const Referenced> references) {
        TRY(x_documents.load(text, references));
        return build_graph(x_documents, x_graph);
    }

    // A reader spends work in proportion to the record, and shows it unchecked beyond that.
    Result<std::string> decode(std::string_view payload, const MessageIndexes&,
                               const DecodeOptions& options) const override {
        TRY(Conversion(options.bytes_max).expect(0, payload.size()));
        Work work;
        work.spend(kStepsMax - std::min(kStepsMax, 500'000 + 100 * payload.size()));
        TRY(check(payload, options.validates, work));
        return without_spaces(payload);
    }

    Result<std::string> encode(std::string_view json, const EncodeOptions& options) const override {
        Work work;
        TRY(check(json, options.validates, work));
        if (work.is_over()) {
            return fail(Errc::too_large,
                        fmt::format("the validation takes more than {} steps or {} levels",
                                    kStepsMax, kComparisonDepthMax));
        }
        return without_spaces(json);
    }

    std::string type_name(const MessageIndexes&, std::string_view) const override {
        constexpr std::size_t kTitleBytesMax = 1024;
        const OrderedJson* const title = x_documents.root().value->find("title");
        return title != nullptr && title->is_string() && title->text.size() <= kTitleBytesMax
                   ? title->text
                   : "";
    }

 private:
    Status check(std::string_view json, bool validates, Work& work) const {
        const OrderedJson value = TRY(read_record_json(json));
        const Work budget = work;
        const Node& root = x_graph.nodes.front();
        if (validates && x_graph.ambiguous_ref.empty() &&
            Validator(work).accepts(root, value) == Truth::no && !work.is_over()) {
            return fail(FaultFinder(budget).find(root, value));
        }
        return {};
    }

    Documents x_documents{true};  // a stored schema may have faults
    Graph x_graph;
};

}  // namespace
}  // namespace json_schema

Result<std::shared_ptr<const Codec>> make_json_codec(std::string_view text,
                                                     std::span<const Referenced> references) {
    auto codec = std::make_shared<json_schema::JsonCodec>();
    TRY(codec->parse(text, references));
    return codec;
}

}  // namespace millrace::registry
