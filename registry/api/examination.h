// The work that needs parsed schemas. It holds all that it reads, so any thread may do it.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "registry/api/reply.h"
#include "registry/schema/schema.h"
#include "registry/state/content.h"

namespace millrace::registry {

// The parsers for stored schemas accept what other registries have accepted.
struct Formats {
    Parser* avro = nullptr;
    Parser* stored_avro = nullptr;
    Parser* json = nullptr;
    Parser* stored_json = nullptr;
    Parser* protobuf = nullptr;
    Parser* stored_protobuf = nullptr;
};

struct Dependency {
    std::string name;
    ContentPtr content;
};
// Each comes after those that it refers to.
using Dependencies = std::vector<Dependency>;

struct EarlierVersion {
    std::int32_t number = 0;
    ContentPtr content;
    Dependencies dependencies;
    std::string subject{};  // only in a survey
};

// A stored schema that may be the same in another spelling.
struct Candidate {
    ContentPtr content;
    std::uint32_t key_hash = 0;                  // 0: not known
    std::optional<Dependencies> dependencies{};  // if they differ from the examined schema's
};

struct Findings {
    std::optional<Reply> refusal;
    std::string source;              // the text that was examined
    Content content;                 // with the text as it would be stored
    std::string formatted;           // see Schema::in_format
    ContentPtr twin;                 // the candidate that is the same schema
    std::vector<std::string> flaws;  // empty: compatible
    std::vector<std::pair<ContentPtr, std::uint32_t>> hashed;  // those that had to be parsed
};

struct Examination {
    Content content;
    Dependencies dependencies;
    bool normalizes = false;
    std::string format;
    // Whether faults are refused, except those of `latest`.
    bool validates = false;
    std::optional<EarlierVersion> latest;
    // Whether the sender leaves the entries of maps out of its indexes, and whether it may.
    bool skips_entries = false;
    bool may_skip_entries = false;
    std::vector<Candidate> candidates;
    // They are compared only if no candidate is the same, or with `compares_twin`.
    std::vector<EarlierVersion> earlier;
    bool compares_twin = false;
    bool is_survey = false;  // it has no content, and its flaws are the faults of `earlier`
    bool checks_backward = false;
    bool checks_forward = false;
    ComparisonOptions options;

    // `is_late` is asked before each comparison. Only a single one has a bound on its steps.
    Findings run(const Formats& formats, const std::function<bool()>& is_late = {}) const;
};

}  // namespace millrace::registry
