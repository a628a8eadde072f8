#include "registry/json_schema/json_schema.h"

#include "lib/base/check.h"
#include "registry/json_schema/comparison.h"
#include "registry/json_schema/graph.h"

namespace millrace::registry {
namespace json_schema {
namespace {

class JsonSchema final : public Schema {
 public:
    explicit JsonSchema(bool is_stored) : x_documents(is_stored) {}

    static Result<std::unique_ptr<const Schema>> parse(std::string_view text,
                                                       std::span<const Referenced> references,
                                                       bool is_stored) {
        auto schema = std::make_unique<JsonSchema>(is_stored);
        TRY(schema->x_documents.load(text, references));
        TRY(build_graph(schema->x_documents, schema->x_graph));
        return schema;
    }

    std::string canonical() const override { return printed(KeyOrder::given); }
    std::string normalized() const override { return printed(KeyOrder::sorted); }
    const Faults& faults() const override { return x_documents.faults(); }

    Result<std::vector<Incompatibility>> check_reads(
        const Schema& writer, const ComparisonOptions& options) const override {
        const auto* other = dynamic_cast<const JsonSchema*>(&writer);
        CHECK(other != nullptr);
        const std::string& ambiguous =
            (x_graph.ambiguous_ref.empty() ? other : this)->x_graph.ambiguous_ref;
        if (ambiguous.empty()) {
            return compare(x_graph.nodes.front(), other->x_graph.nodes.front(), options);
        }
        std::vector<Incompatibility> found;
        if (x_documents.whole_text() != other->x_documents.whole_text()) {
            found.push_back({"$", "DYNAMIC_REF_NOT_COMPARABLE",
                             "the target of " + ambiguous +
                                 " depends on the way to it, so the registry cannot tell "
                                 "whether a change is harmless; use $ref"});
        }
        return found;
    }

 private:
    std::string printed(KeyOrder order) const {
        std::string text;
        append_json(text, *x_documents.root().value, order);
        return text;
    }

    Documents x_documents;
    Graph x_graph;
};

}  // namespace
}  // namespace json_schema

Result<std::unique_ptr<const Schema>> parse_json_schema(std::string_view text,
                                                        std::span<const Referenced> references) {
    return json_schema::JsonSchema::parse(text, references, false);
}

Result<std::unique_ptr<const Schema>> parse_stored_json(std::string_view text,
                                                        std::span<const Referenced> references) {
    return json_schema::JsonSchema::parse(text, references, true);
}

}  // namespace millrace::registry
