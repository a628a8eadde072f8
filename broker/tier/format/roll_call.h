// How a cluster finds out that a copy of it has used its prefix of the bucket, or is using it. Pure.
//
// Each broker process leaves a call in the bucket, whose name it has told the coordinators before.
// A call that they do not know is therefore that of another copy, or of a past that a restore has
// undone. A running cluster answers such a call, and a cluster that gets an answer is the copy.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "lib/base/bytes.h"

namespace millrace::broker::bucket {

using MarkNames = std::set<std::string>;  // of empty objects below writers_prefix

inline constexpr std::string_view kAnswerSuffix = ".answer";  // behind the name of the call
inline constexpr std::string_view kCopySuffix = ".copy";      // a copy is still running

std::string writers_prefix(std::string_view cluster_id);
std::string mark_name(std::int64_t number, std::uint64_t nonce);

// What the coordinators know.
struct Roll {
    static constexpr std::size_t kCallsMax = 512;  // older calls count as known

    std::map<std::string, bool> calls = {};         // true if an answer to it concerns this cluster
    std::map<std::int32_t, std::string> urls = {};  // where each broker has called last
    bool is_copy = false;

    void note(const MarkNames& names, bool is_own);
    bool operator==(const Roll&) const = default;
};

Bytes encode_roll(const Roll& roll);
// What cannot be read is left out, so the calls that it has named become unknown.
Roll decode_roll(BytesView bytes);

struct RollNews {
    MarkNames unknown_calls = {};
    MarkNames copy_marks = {};
    MarkNames outdated = {};  // all marks but the latest calls, the unknown ones and their answers
    bool has_call = false;
    bool is_answered = false;
    std::int64_t next_number = 1;
};
// The roll must have been read after the listing.
RollNews compare_roll(const Roll& roll, const MarkNames& listed);

}  // namespace millrace::broker::bucket
