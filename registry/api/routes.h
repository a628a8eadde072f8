// The decisions of the single routes. Each gets the subject with its alias resolved.
#pragma once

#include <string>

#include "registry/api/decision.h"

namespace millrace::registry {

using Outcome = OrRefusal<Decision>;

inline Decision answer(std::string body) {
    return {.reply = {.body = std::move(body)}};
}

// reading.cc
Outcome list_contexts(const Question& question);
Outcome list_subjects(const Question& question);
Outcome list_schemas(const Question& question);
// What a team that comes from Confluent's registry will find to behave differently.
Outcome list_differences(const Question& question);
Outcome read_by_id(const Question& question, const std::string& subject);
Outcome read_by_guid(const Question& question);
Outcome list_versions(const Question& question, const std::string& subject);
Outcome read_version(const Question& question, const std::string& subject);
// The number may be kLatestVersion.
OrRefusal<const Version*> find_version(const State& state, const std::string& subject,
                                       std::int32_t number, bool with_deleted);
OrRefusal<const Versions*> find_subject(const State& state, const std::string& subject,
                                        bool with_deleted);
// The text is the stored one, unless the caller has asked for another form.
std::string version_json(const Question& question, std::string_view subject, const Version& version,
                         std::string_view text);
// The subject of a request that names no context may be in any of them. Clients rely on that for
// the references of a schema that they have found in another context.
Outcome in_any_context(const Question& question, const std::string& subject,
                       Outcome (*route)(const Question&, const std::string&));

// registering.cc
Outcome look_up_schema(const Question& question, const std::string& subject);
Outcome test_compatibility(const Question& question, const std::string& subject);
Outcome register_schema(const Question& question, const std::string& subject);

// deleting.cc
Outcome delete_subject(const Question& question, const std::string& subject);
Outcome delete_version(const Question& question, const std::string& subject);

// settings.cc
Outcome read_setting(const Question& question, KeyType type);
Outcome set_config(const Question& question);
Outcome set_mode(const Question& question);
Outcome delete_setting(const Question& question, KeyType type);
// A member of the configuration that is in force. It is empty if there is none.
std::string config_text(const State& state, std::string_view subject, std::string_view member);
std::string level_of(const Question& question, std::string_view subject);
enum class SubjectMode : std::uint8_t {
    read_write,
    read_only,
    read_only_override,
    importing,
    unknown
};
SubjectMode mode_of(const State& state, std::string_view subject);
// The mode as it is stored, also one that only another registry knows.
std::string mode_name_of(const State& state, std::string_view subject);
Verdict check_writable(const State& state, std::string_view subject);
// Refuses a configuration that another registry has stored, and that this one would not enforce.
Verdict check_enforceable(const State& state, std::string_view subject);
// How the settings that are in force differ from those that Confluent's registry would apply.
std::vector<std::string> differing_settings(const Question& question, std::string_view subject);

}  // namespace millrace::registry
