// The parameters and members of Confluent's API. Each is honoured, or refused by name. A name that
// Confluent's registry does not know either is ignored, as it is there.
#pragma once

#include <array>
#include <string_view>

#include "registry/api/reply.h"

namespace millrace::registry {

struct Parameters {
    Code code;  // of a refusal; it also says where they stand
    std::string_view names;
    std::string_view honoured;  // the values besides the empty one, or * for all
};

inline constexpr Code kInQuery = Code::bad_request;
inline constexpr Code kInSchema = Code::bad_schema;
inline constexpr Code kInConfig = Code::bad_level;
// If another registry has stored one of these, new versions are refused too.
inline constexpr std::string_view kUnenforced =
    "defaultMetadata overrideMetadata defaultRuleSet overrideRuleSet validateFields";

inline constexpr auto kParameters = std::to_array<Parameters>({
    {kInQuery, "subject subjectPrefix contextPrefix offset limit key value fetchMaxId", "*"},
    {kInQuery, "deleted deletedOnly deletedAsNegative latestOnly permanent", "*"},
    {kInQuery, "normalize verbose defaultToGlobal", "*"},
    {kInQuery, "format", "default resolved serialized"},
    {kInQuery, "aliases recursive force", "false"},  // PUT /mode honours force
    {kInQuery, "findTags referenceFormat ruleType resourceType associationType lifecycle", ""},
    {kInSchema, "schema schemaType references metadata ruleSet id version", "*"},
    {kInSchema, "schemaTagsToAdd schemaTagsToRemove propagateSchemaTags", "false []"},
    {kInConfig, "compatibility compatibilityPolicy compatibilityGroup", "*"},
    {kInConfig, "alias normalize validateNewSchemas", "*"},
    {kInConfig, kUnenforced, "false {}"},
    {kInConfig, "aliasForDeks validateRules", R"(false "")"},
});

}  // namespace millrace::registry
