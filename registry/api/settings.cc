// The routes of configuration and modes. A subject inherits both from its context and the registry.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <span>

#include "lib/base/enum_names.h"
#include "lib/base/text.h"
#include "registry/api/routes.h"
#include "registry/state/subject.h"

namespace millrace::registry {
namespace {

constexpr auto kLevels =
    std::to_array<std::string_view>({"NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD",
                                     "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE"});
constexpr auto kPolicies = std::to_array<std::string_view>({"STRICT", "LENIENT"});
// In the order of SubjectMode.
constexpr auto kModes =
    std::to_array<std::string_view>({"READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT"});
constexpr auto kUnenforced = std::to_array<std::string_view>(
    {"defaultMetadata", "overrideMetadata", "defaultRuleSet", "overrideRuleSet", "validateFields"});
constexpr std::size_t kSettingBytesMax = 4096;

bool asks_for(const OrderedJson& config, std::string_view member) {
    const std::string json = json_in(config, member);
    return !json.empty() && json != "false" && json != "{}";
}

// Returns the member as JSON, which is empty if it is missing.
OrRefusal<std::string> choice_in(const OrderedJson& object, std::string_view member,
                                 std::span<const std::string_view> choices, Code code) {
    if (json_in(object, member).empty()) {
        return "";
    }
    const std::string value = upper_case(object.find(member)->text);
    if (std::ranges::find(choices, value) == choices.end()) {
        return refuse(
            code, fmt::format("Invalid {}. Valid values are {}", member, fmt::join(choices, ", ")));
    }
    return json_string(value);
}

// The members of a stored value, without those that `changed` has.
std::string kept_members(const OrderedJson* stored, const OrderedJson& changed) {
    ObjectText object;
    if (stored != nullptr) {
        for (const OrderedJson& member : stored->children) {
            if (member.key != "subject" && changed.find(member.key) == nullptr) {
                object.json(member.key, json_in(*stored, member.key));
            }
        }
    }
    return object.close();
}

Record setting_record(KeyType type, const std::string& subject, std::string_view members) {
    ObjectText value;
    if (!subject.empty()) {
        value.text("subject", subject);
    }
    return {Key{type, subject}.to_string(), value.members_of(members).close()};
}

std::string setting_json(const Question& question, KeyType type, const std::string& subject) {
    const State& state = question.state;
    if (type == KeyType::mode) {
        return ObjectText().text("mode", mode_name_of(state, subject)).close();
    }
    ObjectText object;
    const OrderedJson* const config = state.inherited(type, subject);
    if (config == nullptr || json_in(*config, "compatibilityLevel").empty()) {
        object.text("compatibilityLevel", level_of(question, subject));
    }
    return object.members_of(kept_members(config, {})).close();
}

std::unexpected<Reply> refuse_unset(KeyType type, const std::string& subject) {
    const bool is_mode = type == KeyType::mode;
    return refuse(is_mode ? Code::no_mode : Code::no_config,
                  fmt::format("Subject '{}' does not have subject-level {} configured", subject,
                              is_mode ? "mode" : "compatibility"));
}

bool has_live_subject(const State& state, const std::string& scope) {
    const bool is_context = name_in_context(scope).empty();
    return std::ranges::any_of(state.subjects(), [&](const auto& entry) {
        return (is_context ? entry.first.starts_with(scope) : entry.first == scope) &&
               !std::ranges::all_of(entry.second, &Version::is_deleted);
    });
}

}  // namespace

std::string config_text(const State& state, std::string_view subject, std::string_view member) {
    const OrderedJson* const config = state.inherited(KeyType::config, subject, member);
    return config == nullptr ? "" : config->find(member)->text;
}

std::string level_of(const Question& question, std::string_view subject) {
    const std::string level = config_text(question.state, subject, "compatibilityLevel");
    return level.empty() ? std::string(question.default_level) : level;
}

Result<std::string> checked_level(std::string_view name) {
    std::string level = upper_case(name);
    if (std::ranges::find(kLevels, level) == kLevels.end()) {
        return fail(Errc::invalid_argument,
                    fmt::format("'{}' is not a compatibility level; allowed: {}", name,
                                fmt::join(kLevels, ", ")));
    }
    return level;
}

SubjectMode mode_of(const State& state, std::string_view subject) {
    return enum_named<SubjectMode>(kModes, mode_name_of(state, subject));
}

std::string mode_name_of(const State& state, std::string_view subject) {
    const auto in_force = [&state](std::string_view of) {
        const OrderedJson* const value = state.inherited(KeyType::mode, of, "mode");
        return value == nullptr ? "READWRITE" : value->find("mode")->text;
    };
    const std::string global = in_force("");
    return enum_named<SubjectMode>(kModes, global) == SubjectMode::read_only_override
               ? global
               : in_force(subject);
}

Verdict check_writable(const State& state, std::string_view subject) {
    if (const SubjectMode mode = mode_of(state, subject);
        mode != SubjectMode::read_write && mode != SubjectMode::importing) {
        return refuse(Code::not_permitted, fmt::format("Subject '{}' is in the mode {}", subject,
                                                       mode_name_of(state, subject)));
    }
    return {};
}

Verdict check_enforceable(const State& state, std::string_view subject) {
    for (const std::string_view member : kUnenforced) {
        const OrderedJson* const config = state.inherited(KeyType::config, subject, member);
        if (config != nullptr && asks_for(*config, member)) {
            return refuse(Code::not_permitted,
                          fmt::format("The configuration of the subject '{}' has {}, which this "
                                      "registry does not enforce; delete that configuration",
                                      subject, member));
        }
    }
    return {};
}

Outcome read_setting(const Question& question, KeyType type) {
    const std::string& subject = question.call.subject;
    if (!name_in_context(subject).empty()) {
        OR_REFUSE(question.rights.require(Operation::describe, subject));
    }
    if (!subject.empty() && question.state.setting(type, subject) == nullptr &&
        !question.call.flag("defaultToGlobal")) {
        return refuse_unset(type, subject);
    }
    return answer(setting_json(question, type, subject));
}

Outcome set_config(const Question& question) {
    const Call& call = question.call;
    OR_REFUSE(question.rights.require(Operation::alter_configs, call.subject));
    OR_REFUSE(check_writable(question.state, call.subject));
    for (const std::string_view member : kUnenforced) {
        if (asks_for(call.settings, member)) {
            return refuse(Code::bad_level, fmt::format("This registry does not have {}", member));
        }
    }
    const std::string level =
        OR_REFUSE(choice_in(call.settings, "compatibility", kLevels, Code::bad_level));
    ObjectText rest;
    rest.json("compatibilityPolicy", OR_REFUSE(choice_in(call.settings, "compatibilityPolicy",
                                                         kPolicies, Code::bad_level)));
    for (const std::string_view member : {"alias", "compatibilityGroup", "normalize"}) {
        const std::string json = json_in(call.settings, member);
        const bool is_flag = member == "normalize";
        const bool is_valid = is_flag ? json == "true" || json == "false" : json.starts_with('"');
        if (!json.empty() && (!is_valid || json.size() > kSettingBytesMax)) {
            return refuse(Code::bad_level, fmt::format("{} must be {}", member,
                                                       is_flag ? "true or false" : "a name"));
        }
        rest.json(member, json);
    }
    const std::string others = rest.close();
    const std::string changed =
        ObjectText().json("compatibilityLevel", level).members_of(others).close();
    if (changed == "{}") {
        return refuse(Code::bad_level, "The body sets nothing; the level is named compatibility");
    }
    const std::string kept = kept_members(question.state.setting(KeyType::config, call.subject),
                                          read_object(changed).value_or(OrderedJson()));
    Decision decision =
        answer(ObjectText().json("compatibility", level).members_of(others).close());
    decision.records.push_back(setting_record(
        KeyType::config, call.subject, ObjectText().members_of(changed).members_of(kept).close()));
    return decision;
}

Outcome set_mode(const Question& question) {
    const Call& call = question.call;
    OR_REFUSE(question.rights.require(Operation::alter_configs, call.subject));
    const std::string mode = OR_REFUSE(choice_in(call.settings, "mode", kModes, Code::bad_mode));
    if (mode.empty()) {
        return refuse(Code::bad_mode, "The body has no mode");
    }
    if (mode == json_string("IMPORT") && !call.flag("force") &&
        mode_of(question.state, call.subject) != SubjectMode::importing &&
        has_live_subject(question.state, call.subject)) {
        return refuse(Code::not_permitted,
                      "Cannot import since found existing subjects; force=true allows it");
    }
    Decision decision = answer(ObjectText().json("mode", mode).close());
    decision.records.push_back(setting_record(KeyType::mode, call.subject, decision.reply.body));
    return decision;
}

Outcome delete_setting(const Question& question, KeyType type) {
    const std::string& subject = question.call.subject;
    OR_REFUSE(question.rights.require(Operation::alter_configs, subject));
    if (type == KeyType::config) {
        OR_REFUSE(check_writable(question.state, subject));
    }
    if (!subject.empty() && question.state.setting(type, subject) == nullptr) {
        return refuse(Code::no_subject, fmt::format("Subject '{}' not found.", subject));
    }
    Decision decision = answer(setting_json(question, type, subject));
    question.state.add_tombstones({type, subject}, decision.records);
    return decision;
}

}  // namespace millrace::registry
