// A parsed schema of any format. Parsing and comparing are pure, and may run on any thread.
#pragma once

#include <cstddef>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "lib/base/result.h"

namespace millrace::registry {

// A schema that another one refers to, directly or not.
struct Referenced {
    std::string name;  // Avro's full name, the path of an import, or a $ref
    std::string text;
};

// One reason why a reader cannot read what a writer has written.
struct Incompatibility {
    std::string place;  // such as Order.items[].price
    std::string rule;   // such as READER_FIELD_MISSING_DEFAULT_VALUE
    std::string message;

    std::string to_string() const;
};

// A comparison ends when it has found so many.
inline constexpr std::size_t kIncompatibilitiesMax = 20;

struct ComparisonOptions {
    bool is_lenient = false;  // compatibilityPolicy=LENIENT, which only JSON Schema knows
};

// What is wrong with a schema that can be compared all the same. Other registries accept such
// schemas. A fault has no line number, so its text is the same in the next version.
using Faults = std::set<std::string>;
inline constexpr std::size_t kFaultsMax = 1000;

// It never changes, so several threads may use it at once.
class Schema {
 public:
    virtual ~Schema() = default;

    // The text that is stored. Subjects share an id if it is the same.
    virtual std::string canonical() const = 0;
    // The same with normalize=true.
    virtual std::string normalized() const = 0;
    // What is stored in place of the canonical text, or an empty string. It is the same schema.
    virtual std::string stored_spelling() const { return {}; }
    // Within a subject, schemas are the same if their keys and their indexes are. The key ignores
    // the orders that do not reach the wire.
    virtual std::string key() const { return normalized(); }
    // The Protobuf messages whose index is raised by entries of maps that the given text spells out.
    virtual std::string indexes() const { return {}; }
    // The text for the API's parameter `format`. It is empty if this schema has no such form.
    virtual std::string in_format(std::string_view /*format*/) const { return {}; }
    // Only the parsers for stored schemas return a schema that has any.
    virtual const Faults& faults() const = 0;

    // Empty if this schema reads all that the writer, which has the same format, can write.
    // Errors: too_large (the comparison would take too much work).
    virtual Result<std::vector<Incompatibility>> check_reads(
        const Schema& writer, const ComparisonOptions& options) const = 0;
};

// Each format has such a function. The references come after those that they refer to themselves.
// Errors: malformed, unsupported and too_large, with a message that says what is wrong and where.
using Parser = Result<std::unique_ptr<const Schema>>(std::string_view text,
                                                     std::span<const Referenced> references);

}  // namespace millrace::registry
