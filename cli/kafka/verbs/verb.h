// Commands that consist of a noun, a verb and operands, such as `millrace topics create orders`.
#pragma once

#include "cli/kafka/admin/admin_tool.h"
#include "lib/base/json_writer.h"

namespace millrace::cli {

// A person waits, so a cluster that does not answer is reported sooner than a client gives up.
inline constexpr Duration kVerbPatience = 10s;

struct VerbCall {
    const Options& options;
    std::unique_ptr<AdminSession> session = {};  // null unless the noun needs brokers
    std::string name = {};                       // the operand whose turn it is
    ArrayText rows = {};

    // Adds the row for a change of the operand, which names the cluster.
    Status report(std::string_view status);
};

struct Verb {
    std::string_view words;  // its name and its other names, separated by commas
    // The verb runs for each operand of "TOPIC" or "TOPIC...", but only once if they are in brackets.
    std::string_view operands;
    std::string_view options;  // those of the noun that it takes, separated by commas
    Status (*run)(VerbCall&);
    std::string_view doc;
};

struct Noun {
    enum class Needs { brokers, address, nothing };

    std::span<const Verb> verbs;
    std::span<const Option> options;  // one that no verb names is for all of them
    std::string_view examples;
    Needs needs = Needs::brokers;
};
extern const Noun kTopicsNoun, kBrokersNoun, kGroupsNoun, kAclsNoun, kUsersNoun, kSchemasNoun,
    kProfileNoun;

Result<int> run_verb(const Noun& noun, const Invocation& invocation);

// A JSON number, or null for a negative one.
std::string known_json(std::int64_t number);
// The values of a repeatable option, each of which may be a list with commas.
std::vector<std::string> listed_values(const Options& options, std::string_view name);

// Asks each leader once. An offset that is not known is missing or -1.
std::map<kafka::TopicPartition, std::int64_t> known_offsets(
    AdminSession& session, std::span<const kafka::MetadataResponse::Topic> topics,
    std::int64_t timestamp);

}  // namespace millrace::cli
