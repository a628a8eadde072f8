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

struct Formats {
    Parser* avro = nullptr;
    Parser* stored_avro = nullptr;  // it accepts what other registries have accepted
    Parser* json = nullptr;
    Parser* protobuf = nullptr;
    Result<std::string> (*serialize_protobuf)(const Schema&) = nullptr;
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
};

// A stored schema with the same references, which another program may have printed.
struct Candidate {
    ContentPtr content;
    std::uint32_t printed_hash = 0;  // 0: not known
};

struct Findings {
    std::optional<Reply> refusal;
    std::string source;              // the text that was examined
    Content content;                 // with the text as it would be stored
    ContentPtr twin;                 // the candidate that is the same schema
    std::vector<std::string> flaws;  // empty: compatible
    std::vector<Candidate> hashed;   // those that had to be parsed
    bool is_normalized = false;
};

struct Examination {
    Content content;
    Dependencies dependencies;
    bool normalizes = false;
    bool serializes = false;  // the text becomes a FileDescriptorProto in base64
    std::vector<Candidate> candidates;
    // They are compared only if no candidate is the same.
    std::vector<EarlierVersion> earlier;
    bool checks_backward = false;
    bool checks_forward = false;
    ComparisonOptions options;

    // `is_late` is asked before each comparison. Only a single one has a bound on its steps.
    Findings run(const Formats& formats, const std::function<bool()>& is_late = {}) const;
};

}  // namespace millrace::registry
