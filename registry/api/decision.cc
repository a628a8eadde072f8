#include "registry/api/decision.h"

#include <fmt/format.h>

#include "lib/base/check.h"
#include "registry/api/routes.h"
#include "registry/state/subject.h"

namespace millrace::registry {
namespace {

// Kafka's default limit for a batch is a little above it.
constexpr std::size_t kWriteBytesMax = 1'000'000;

std::string without_alias(const State& state, const std::string& subject) {
    const OrderedJson* const config =
        name_in_context(subject).empty() ? nullptr : state.setting(KeyType::config, subject);
    const std::string* const alias = config != nullptr ? text_in(*config, "alias") : nullptr;
    return alias == nullptr || name_in_context(*alias).empty()
               ? subject
               : qualified(context_of(subject), *alias);
}

Outcome dispatch(const Question& question) {
    const std::string subject = without_alias(question.state, question.call.subject);
    switch (question.call.route) {
        case Route::root:
            return answer("{}");
        case Route::types:
            return answer(R"(["JSON","PROTOBUF","AVRO"])");
        case Route::contexts:
            return list_contexts(question);
        case Route::schemas:
            return list_schemas(question);
        case Route::schema:
        case Route::schema_text:
        case Route::subjects_of_id:
        case Route::versions_of_id:
            return read_by_id(question, subject);
        case Route::guid:
        case Route::ids_of_guid:
            return read_by_guid(question);
        case Route::subjects:
            return list_subjects(question);
        case Route::versions:
            return list_versions(question, subject);
        case Route::version:
        case Route::version_text:
            // A reference has a number. The latest version decides what a producer writes.
            return question.call.version == kLatestVersion
                       ? read_version(question, subject)
                       : in_any_context(question, subject, read_version);
        case Route::take_over:
            return list_differences(question);
        case Route::with_metadata:
        case Route::referenced_by:
            return read_version(question, subject);
        case Route::config:
            return read_setting(question, KeyType::config);
        case Route::mode:
            return read_setting(question, KeyType::mode);
        case Route::look_up:
            return in_any_context(question, subject, look_up_schema);
        case Route::test_compatibility:
            return test_compatibility(question, subject);
        case Route::add_version:
            return register_schema(question, subject);
        case Route::delete_subject:
            return delete_subject(question, subject);
        case Route::delete_version:
            return delete_version(question, subject);
        case Route::set_config:
            return set_config(question);
        case Route::delete_config:
            return delete_setting(question, KeyType::config);
        case Route::set_mode:
            return set_mode(question);
        case Route::delete_mode:
            return delete_setting(question, KeyType::mode);
    }
    UNREACHABLE();
}

// Nothing is written that a replica would skip.
Verdict check_storable(const std::vector<Record>& records) {
    std::size_t bytes = 0;
    for (const Record& record : records) {
        bytes += record.key.size() + (record.value ? record.value->size() : 0);
        if (bytes > kWriteBytesMax) {
            return refuse(Code::bad_schema,
                          fmt::format("The records of this change would take more than {} bytes",
                                      kWriteBytesMax));
        }
        if (const auto value = read_object(record.value.value_or("{}")); !value) {
            return refuse(Code::bad_schema,
                          "The change cannot be stored: " + value.error().message);
        }
    }
    return {};
}

}  // namespace

Decision decide(const Question& question) {
    if (const Findings* const findings = question.findings) {
        for (const auto& [content, hash] : findings->hashed) {
            content->key_hash = hash;
        }
    }
    Outcome outcome = dispatch(question);
    if (!outcome) {
        return {.reply = std::move(outcome).error()};
    }
    if (const Verdict storable = check_storable(outcome->records); !storable) {
        return {.reply = storable.error()};
    }
    if (!outcome->records.empty()) {
        const std::vector<Record> marks = question.state.marks().unstored();
        outcome->records.insert(outcome->records.begin(), marks.begin(), marks.end());
    }
    return *std::move(outcome);
}

}  // namespace millrace::registry
