// The routes that delete versions and subjects, first softly and then for good.
#include <fmt/format.h>

#include "registry/api/routes.h"

namespace millrace::registry {
namespace {

// A soft-deleted schema can still be read by its id, so it needs its references to exist.
Verdict check_unreferenced(const Question& question, const std::string& subject,
                           std::int32_t number) {
    const bool is_whole_subject = question.call.route == Route::delete_subject;
    for (const VersionName& name : question.state.referrers(subject, number)) {
        const Version* const referrer = question.state.version(name.subject, name.number);
        if ((!is_whole_subject || name.subject != subject) &&
            (!referrer->is_deleted || question.call.flag("permanent"))) {
            return refuse(Code::still_referenced,
                          fmt::format("Version {} of the subject '{}' is referenced by the schema "
                                      "with the id {}; delete that one first",
                                      number, subject, referrer->id));
        }
    }
    return {};
}

void drop_settings(const State& state, const std::string& subject, std::vector<Record>& records) {
    for (const KeyType type : {KeyType::config, KeyType::mode}) {
        if (state.setting(type, subject) != nullptr) {
            state.add_tombstones({type, subject}, records);
        }
    }
}

}  // namespace

Outcome delete_subject(const Question& question, const std::string& subject) {
    const State& state = question.state;
    const bool is_permanent = question.call.flag("permanent");
    OR_REFUSE(question.rights.require(Operation::remove, subject));
    const Versions* const versions = OR_REFUSE(find_subject(state, subject, true));
    OR_REFUSE(check_writable(state, subject));
    const bool is_live = find_subject(state, subject, false).has_value();
    if (is_live && is_permanent) {
        return refuse(Code::subject_not_soft_deleted,
                      fmt::format("Subject '{}' was not deleted first before being permanently "
                                  "deleted",
                                  subject));
    }
    if (!is_live && !is_permanent) {
        return refuse(
            Code::subject_soft_deleted,
            fmt::format("Subject '{}' was soft deleted. Set permanent=true to delete permanently",
                        subject));
    }
    ArrayText numbers;
    std::vector<Record> records;
    state.add_cleared(subject, records);
    for (const Version& version : *versions) {
        if (is_permanent || !version.is_deleted) {
            OR_REFUSE(check_unreferenced(question, subject, version.number));
            numbers.add(std::to_string(version.number));
        }
        if (is_permanent) {
            state.add_tombstones({KeyType::schema, subject, version.number}, records);
        }
    }
    const Key key{KeyType::delete_subject, subject};
    if (is_permanent) {
        state.add_tombstones(key, records);
    } else {
        ObjectText value;
        value.text("subject", subject).number("version", versions->back().number);
        records.push_back({key.to_string(), value.close()});
    }
    drop_settings(state, subject, records);
    return Decision{.reply = {.body = numbers.close()}, .records = std::move(records)};
}

Outcome delete_version(const Question& question, const std::string& subject) {
    const State& state = question.state;
    const bool is_permanent = question.call.flag("permanent");
    const std::int32_t number = question.call.version;
    OR_REFUSE(question.rights.require(Operation::remove, subject));
    const Version* const version =
        OR_REFUSE(find_version(state, subject, number, is_permanent || number != kLatestVersion));
    OR_REFUSE(check_writable(state, subject));
    if (version->is_deleted && !is_permanent) {
        return refuse(Code::version_soft_deleted,
                      fmt::format("Subject '{}' Version {} was soft deleted. Set permanent=true to "
                                  "delete permanently",
                                  subject, version->number));
    }
    if (!version->is_deleted && is_permanent) {
        return refuse(Code::version_not_soft_deleted,
                      fmt::format("Subject '{}' Version {} was not deleted first before being "
                                  "permanently deleted",
                                  subject, version->number));
    }
    OR_REFUSE(check_unreferenced(question, subject, version->number));
    Decision decision = answer(std::to_string(version->number));
    if (is_permanent) {
        state.add_tombstones({KeyType::schema, subject, version->number}, decision.records);
    } else {
        decision.records.push_back(
            schema_record(subject, version->number,
                          {.id = version->id,
                           .is_deleted = true,
                           .content = static_cast<const Content&>(*version->content),
                           .others = version->others}));
    }
    return decision;
}

}  // namespace millrace::registry
