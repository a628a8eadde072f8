// The routes of configuration and modes. A subject inherits both from its context and the registry.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <span>

#include "lib/base/enum_names.h"
#include "lib/base/text.h"
#include "registry/api/parameters.h"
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
constexpr std::string_view kEveryContext = ":.__GLOBAL:";
constexpr std::string_view kLevel = "compatibilityLevel";
constexpr std::size_t kSettingBytesMax = 4096;

// The setting of the subject, its context or __GLOBAL, which is Confluent's order. With a member,
// only a value that has it counts.
const OrderedJson* nearest(const State& state, KeyType type, std::string_view subject,
                           std::string_view member = {}) {
    const std::string context = qualified(context_of(subject), "");
    for (const std::string_view name : {subject, std::string_view(context), kEveryContext}) {
        const OrderedJson* const value = state.setting(type, name);
        if (value != nullptr && (member.empty() || !json_in(*value, member).empty())) {
            return value;
        }
    }
    return nullptr;
}

std::string member_text(const OrderedJson* value, std::string_view member,
                        std::string_view otherwise = {}) {
    return value == nullptr || json_in(*value, member).empty() ? std::string(otherwise)
                                                               : value->find(member)->text;
}

// Contexts also inherit from the default one, on which the settings of version 0.5 rely. They
// inherit nothing that loosens a check, and __GLOBAL lifts none of its restrictions.
const OrderedJson* inherited(const State& state, KeyType type, std::string_view subject,
                             std::string_view member) {
    const OrderedJson* const value = nearest(state, type, subject, member);
    const OrderedJson* const of_default = nearest(state, type, "", member);
    const std::string text = member_text(of_default, member);
    if (value == nullptr) {
        const bool loosens =
            text == "LENIENT" || member == "compatibilityGroup" || member == "validateNewSchemas";
        return loosens ? nullptr : of_default;
    }
    const bool restricts = subject != kEveryContext && (text == "STRICT" || text == "READONLY");
    return restricts && value == state.setting(type, kEveryContext) ? of_default : value;
}

// Whether the level makes all the comparisons of the other one.
bool covers(std::string_view level, std::string_view other) {
    return other == "NONE" || level.starts_with(other) || level == "FULL_TRANSITIVE" ||
           (level == "FULL" && !other.ends_with("_TRANSITIVE"));
}

// The first member that is in force and that this registry does not enforce, or an empty text.
std::string_view unenforced(const State& state, std::string_view subject) {
    for (const std::string_view member : split_text(kUnenforced, ' ')) {
        const OrderedJson* const config = inherited(state, KeyType::config, subject, member);
        if (config != nullptr && json_in(*config, member) != "false" &&
            json_in(*config, member) != "{}") {
            return member;
        }
    }
    return {};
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

// The members of `changed`, followed by the others of a stored value.
std::string merged(const OrderedJson* stored, const std::string& changed) {
    const OrderedJson replaced = read_object(changed).value_or(OrderedJson());
    ObjectText object;
    object.members_of(changed);
    if (stored != nullptr) {
        for (const OrderedJson& member : stored->children) {
            if (member.key != "subject" && replaced.find(member.key) == nullptr) {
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
    return merged(nearest(state, type, subject),
                  ObjectText().text(kLevel, level_of(question, subject)).close());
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
        return (is_context ? scope == kEveryContext || entry.first.starts_with(scope)
                           : entry.first == scope) &&
               !std::ranges::all_of(entry.second, &Version::is_deleted);
    });
}

}  // namespace

std::string config_text(const State& state, std::string_view subject, std::string_view member) {
    return member_text(inherited(state, KeyType::config, subject, member), member);
}

std::string level_of(const Question& question, std::string_view subject) {
    const State& state = question.state;
    const OrderedJson* const config = nearest(state, KeyType::config, subject, kLevel);
    std::string level = member_text(config, kLevel, question.default_level);
    if (subject == kEveryContext ||
        (config != nullptr && config != state.setting(KeyType::config, kEveryContext))) {
        return level;
    }
    // The level of the default context can make another context stricter, but not laxer.
    std::string least = member_text(state.setting(KeyType::config, ""), kLevel, "NONE");
    if (config == nullptr) {
        return covers(level, least) ? level : least;
    }
    return std::string(*std::ranges::find_if(
        kLevels, [&](std::string_view one) { return covers(one, level) && covers(one, least); }));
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
    for (const std::string_view all : {std::string_view(), kEveryContext}) {
        if (member_text(state.setting(KeyType::mode, all), "mode") == "READONLY_OVERRIDE") {
            return "READONLY_OVERRIDE";
        }
    }
    return member_text(inherited(state, KeyType::mode, subject, "mode"), "mode", kModes[0]);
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
    if (const std::string_view member = unenforced(state, subject); !member.empty()) {
        return refuse(Code::not_permitted,
                      fmt::format("The configuration of the subject '{}' has {}, which this "
                                  "registry does not enforce; delete that configuration",
                                  subject, member));
    }
    return {};
}

std::vector<std::string> differing_settings(const Question& question, std::string_view subject) {
    const State& state = question.state;
    std::vector<std::string> found;
    const auto compare = [&](std::string_view name, std::string_view ours,
                             std::string_view theirs) {
        if (ours != theirs) {
            found.push_back(fmt::format("{} is '{}' in place of '{}'", name, ours, theirs));
        }
    };
    const OrderedJson* const config = nearest(state, KeyType::config, subject);
    compare(kLevel, level_of(question, subject),
            member_text(config, kLevel, question.default_level));
    compare(
        "mode",
        mode_of(state, subject) == SubjectMode::unknown ? "READONLY" : mode_name_of(state, subject),
        member_text(nearest(state, KeyType::mode, subject), "mode", kModes[0]));
    // There, only a subject's own configuration is completed, and by that of the default context.
    const OrderedJson* const rest =
        config == state.setting(KeyType::config, subject) && config != nullptr
            ? state.setting(KeyType::config, "")
            : nullptr;
    for (const std::string_view name : {"normalize", "compatibilityGroup", "compatibilityPolicy"}) {
        const std::string ours = config_text(state, subject, name);
        compare(name, ours == "LOGICAL" ? "STRICT" : ours,
                member_text(config, name, member_text(rest, name)));
    }
    if (const std::string_view member = unenforced(state, subject); !member.empty()) {
        found.push_back(fmt::format("new versions are refused until {} is deleted", member));
    }
    return found;
}

Outcome read_setting(const Question& question, KeyType type) {
    const std::string& subject = question.call.subject;
    if (!name_in_context(subject).empty()) {
        OR_REFUSE(question.rights.require(Operation::describe, subject));
    }
    if (!subject.empty() && subject != kEveryContext &&
        question.state.setting(type, subject) == nullptr &&
        !question.call.flag("defaultToGlobal")) {
        return refuse_unset(type, subject);
    }
    return answer(setting_json(question, type, subject));
}

Outcome set_config(const Question& question) {
    const Call& call = question.call;
    OR_REFUSE(question.rights.require(Operation::alter_configs, call.subject));
    OR_REFUSE(check_writable(question.state, call.subject));
    const std::string level =
        OR_REFUSE(choice_in(call.settings, "compatibility", kLevels, Code::bad_level));
    ObjectText rest;
    rest.json("compatibilityPolicy", OR_REFUSE(choice_in(call.settings, "compatibilityPolicy",
                                                         kPolicies, Code::bad_level)));
    for (const std::string_view member :
         {"alias", "compatibilityGroup", "normalize", "validateNewSchemas", "validateFields"}) {
        const std::string json = json_in(call.settings, member);
        const bool is_flag = member == "normalize" || member.starts_with("validate");
        const bool is_valid = is_flag ? json == "true" || json == "false" : json.starts_with('"');
        if (!json.empty() && (!is_valid || json.size() > kSettingBytesMax)) {
            return refuse(Code::bad_level, fmt::format("{} must be {}", member,
                                                       is_flag ? "true or false" : "a name"));
        }
        rest.json(member, json);
    }
    const std::string others = rest.close();
    const std::string changed = ObjectText().json(kLevel, level).members_of(others).close();
    if (changed == "{}") {
        return refuse(Code::bad_level, "The body sets nothing; the level is named compatibility");
    }
    const std::string all = merged(question.state.setting(KeyType::config, call.subject), changed);
    Decision decision =
        answer(ObjectText().json("compatibility", level).members_of(others).close());
    decision.records.push_back(setting_record(KeyType::config, call.subject, all));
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
