// The rules for a reader's keywords about types, numbers, strings, arrays and objects.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "registry/json_schema/sameness.h"
#include "registry/json_schema/writer.h"

namespace millrace::registry::json_schema {

enum class Mode : std::uint8_t {
    exact,  // it passes only what is sure to be harmless
    quiet,  // it also passes the breaking changes that the manual lists
    loud,   // the same, and it reports each reason for a refusal
};

// What the parts of one comparison share.
struct Tools {
    Work work;
    Validator validator{work};
    Sameness sameness{work};
    Writers writers{work, validator};
    bool is_lenient = false;
};

// The comparison, as the rules see it.
class Judge {
 public:
    virtual ~Judge() = default;

    // Whether the reader accepts all that the writer can write. `step` leads from the present place
    // in the data to theirs.
    virtual bool reads(const Node& reader, const Writer& writer, Mode mode,
                       std::string_view step) = 0;
    virtual void report(std::string_view step, std::string_view rule, std::string message) = 0;
    virtual bool has_heard_enough() const = 0;
};

// It leaves allOf, anyOf, oneOf, not and if to the judge, on both sides.
bool meets_keyword_rules(const Node& reader, const Writer& writer, Mode mode, Tools& tools,
                         Judge& judge);

}  // namespace millrace::registry::json_schema
