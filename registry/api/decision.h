// The REST API as a pure function of the state.
#pragma once

#include <optional>
#include <vector>

#include "registry/api/call.h"
#include "registry/api/examination.h"
#include "registry/api/rights.h"
#include "registry/state/state.h"

namespace millrace::registry {

struct Decision {
    Reply reply;
    // The reply is valid once they are committed, directly behind the records of the state.
    std::vector<Record> records;
    // If it is set, there is no reply yet. The decision is repeated with its findings.
    std::optional<Examination> examination;
    // The reply is from another subject or context than the one that was asked for.
    bool is_fallback = false;
};

// What a decision is made from.
struct Question {
    const State& state;
    const Call& call;
    Rights& rights;
    const Findings* findings = nullptr;
    // False on a replica's first look at a registration, which only seeks an existing version.
    bool may_write = true;
    std::string_view default_level = "BACKWARD";
    bool validates_new_schemas = true;  // where validateNewSchemas is not set
    bool serves_old_clients = false;

    // Java's clients before 6.2 fail on a member of an answer that they do not know.
    bool omits_new_members() const { return serves_old_clients && call.may_be_old_java; }
};

// Returns the name of a compatibility level in upper case. Errors: invalid_argument.
Result<std::string> checked_level(std::string_view name);

Decision decide(const Question& question);

}  // namespace millrace::registry
