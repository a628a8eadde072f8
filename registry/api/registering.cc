// The routes that take a schema: looking it up, testing it and registering it.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "lib/base/text.h"
#include "registry/api/contract.h"
#include "registry/api/dependencies.h"
#include "registry/api/routes.h"
#include "registry/state/subject.h"

namespace millrace::registry {
namespace {

// The schema of a request, and the subject that it is meant for.
struct Offer {
    const Question& question;
    const std::string& subject;
    Content content;
    bool normalizes = false;
    std::vector<const Version*> versions;  // the latest first
    // Without the right on the subject, a caller still finds the versions that references open.
    Verdict right;
};

// The version -1 stands for the latest one, also where another registry has stored it.
std::int32_t number_of(const State& state, const std::string& subject, std::int32_t version) {
    const auto found = find_version(state, subject, version, false);
    return found ? (*found)->number : version;
}

bool has_same_references(const Offer& offer, const Content& stored) {
    const auto sorted = [&](std::vector<Reference> references) {
        for (Reference& reference : references) {
            reference.subject = qualified(context_of(offer.subject), reference.subject);
            reference.version =
                number_of(offer.question.state, reference.subject, reference.version);
        }
        std::ranges::sort(references);
        return references;
    };
    return stored.references == offer.content.references ||
           (stored.references.size() == offer.content.references.size() &&
            sorted(stored.references) == sorted(offer.content.references));
}

OrRefusal<Offer> offer_of(const Question& question, const std::string& subject,
                          Operation operation) {
    const State& state = question.state;
    Offer offer{.question = question,
                .subject = subject,
                .content = question.call.content,
                .normalizes = question.call.flag("normalize") ||
                              config_text(state, subject, "normalize") == "true",
                .right = question.rights.require(operation, subject)};
    if (!offer.right &&
        (question.call.keeps_latest_schema || !question.rights.is_referred_to(subject))) {
        OR_REFUSE(offer.right);
    }
    if (question.call.keeps_latest_schema) {
        const auto latest = find_version(state, subject, kLatestVersion, false);
        if (!latest) {
            return refuse(Code::bad_schema,
                          "Invalid schema: the first version of a subject needs the member schema");
        }
        offer.content.type = (*latest)->content->type;
        offer.content.text = (*latest)->content->text;
        offer.content.references = (*latest)->content->references;
    }
    for (Reference& reference : offer.content.references) {
        const std::string target = qualified(context_of(subject), reference.subject);
        // No early return, so that the brokers are asked about all of these topics at once.
        question.rights.allows(Operation::describe, target);
        reference.version = number_of(state, target, reference.version);
    }
    for (const Reference& reference : offer.content.references) {
        OR_REFUSE(question.rights.require_version(qualified(context_of(subject), reference.subject),
                                                  reference.version));
    }
    if (offer.normalizes) {
        std::ranges::sort(offer.content.references);
    }
    const bool with_deleted =
        question.call.route == Route::look_up && question.call.flag("deleted");
    if (const Versions* const all = state.versions(subject)) {
        for (auto at = all->rbegin(); at != all->rend(); ++at) {
            if ((with_deleted || !at->is_deleted) &&
                (offer.right || question.rights.may_read(subject, at->number))) {
                offer.versions.push_back(&*at);
            }
        }
    }
    return offer;
}

// Serializers send neither metadata nor rules, and still have to find their schema.
bool is_candidate(const Offer& offer, const Content& stored) {
    const Content& given = offer.content;
    // A generated Avro class has the types of references inline. To register references in place
    // of inline types is a change.
    const bool may_be_inline =
        given.references.empty() ||
        (stored.references.empty() && offer.question.call.route == Route::look_up);
    return stored.type == given.type &&
           (given.metadata.empty() || is_same_metadata(given.metadata, stored.metadata) ||
            is_same_metadata(given.metadata, inherited_metadata(stored.metadata))) &&
           (given.rules.empty() || are_same_rules(given.rules, stored.rules)) &&
           ((given.type == kAvroType && may_be_inline) || has_same_references(offer, stored));
}

// Java sends the entries of maps as messages. It counts them unless it asks for normalization.
bool skips_entries(const Offer& offer) {
    return offer.question.call.flag("normalize") && offer.content.text.contains("map_entry");
}

// A request that names a version is answered only by that one.
const Version* same_version(const Offer& offer) {
    const Findings* const findings = offer.question.findings;
    const Call& call = offer.question.call;
    if (findings == nullptr && !call.parameter("format").empty()) {
        return nullptr;
    }
    const auto found = std::ranges::find_if(offer.versions, [&](const Version* one) {
        const bool is_named = call.version == 0 || call.version == one->number ||
                              (call.version == kLatestVersion && one == offer.versions.front());
        const Content& stored = *one->content;
        return is_named && ((findings != nullptr && one->content == findings->twin) ||
                            (stored.text == offer.content.text && is_candidate(offer, stored) &&
                             has_same_references(offer, stored) && !skips_entries(offer)));
    });
    return found == offer.versions.end() ? nullptr : *found;
}

OrRefusal<Examination> examination_of(const Offer& offer) {
    const Question& question = offer.question;
    const auto resolve = [&](const Content& content) {
        return dependencies_of(question.state, context_of(offer.subject), content);
    };
    const std::string validates = config_text(question.state, offer.subject, "validateNewSchemas");
    Examination work{
        .content = offer.content,
        .dependencies = OR_REFUSE(resolve(offer.content)),
        .normalizes = offer.normalizes,
        .format = lower_case(question.call.parameter("format")),
        .validates = validates.empty() ? question.validates_new_schemas : validates != "false",
        .skips_entries = skips_entries(offer),
        .may_skip_entries = offer.normalizes && question.call.route == Route::look_up,
        .compares_twin = question.call.version != 0};
    if (!offer.versions.empty()) {
        const Version& latest = *offer.versions.front();
        work.latest = {latest.number, latest.content,
                       resolve(*latest.content).value_or(Dependencies())};
    }
    // Those beyond the limit get their turn in a later request, when these have their hashes.
    std::size_t bytes = 0;
    for (const Version* const version : offer.versions) {
        const StoredContent& stored = *version->content;
        if (!is_candidate(offer, stored)) {
            continue;
        }
        if (has_same_references(offer, stored) &&
            (stored.key_hash != 0 || bytes <= kComparedBytesMax)) {
            bytes += stored.key_hash != 0 ? 0 : cost_of(stored, work.dependencies);
            work.candidates.push_back({version->content, stored.key_hash});
        } else if (bytes <= kComparedBytesMax) {
            if (auto own = resolve(stored)) {
                bytes += cost_of(stored, *own);
                work.candidates.push_back({version->content, stored.key_hash, *std::move(own)});
            }
        }
    }
    return work;
}

// A new version keeps the metadata and the rules of the latest one, unless it has its own.
void inherit(const Offer& offer, Content& content) {
    if (!offer.versions.empty()) {
        const Content& latest = *offer.versions.front()->content;
        content.metadata =
            content.metadata.empty() ? inherited_metadata(latest.metadata) : content.metadata;
        content.rules = content.rules.empty() ? latest.rules : content.rules;
    }
}

std::vector<const Version*> versions_to_compare(const Offer& offer, bool is_transitive) {
    std::vector<const Version*> versions = offer.versions;
    const std::string group =
        config_text(offer.question.state, offer.subject, "compatibilityGroup");
    if (!group.empty()) {
        Content annotated{.metadata = offer.content.metadata};
        inherit(offer, annotated);
        const std::string value = metadata_property(annotated.metadata, group);
        std::erase_if(versions, [&](const Version* one) {
            return metadata_property(one->content->metadata, group) != value;
        });
    }
    versions.resize(is_transitive ? versions.size() : std::min<std::size_t>(versions.size(), 1));
    return versions;
}

// Without `only`, the compatibility level chooses the versions.
Verdict add_comparisons(const Offer& offer, const Version* only, Examination& work) {
    const State& state = offer.question.state;
    const std::string level = level_of(offer.question, offer.subject);
    if (level == "NONE") {
        return {};
    }
    work.checks_backward = !level.starts_with("FORWARD");
    work.checks_forward = !level.starts_with("BACKWARD");
    work.options.is_lenient = config_text(state, offer.subject, "compatibilityPolicy") == "LENIENT";
    const auto versions = only != nullptr
                              ? std::vector{only}
                              : versions_to_compare(offer, level.ends_with("_TRANSITIVE"));
    std::size_t bytes = 0;
    for (const Version* const version : versions) {
        Dependencies dependencies =
            OR_REFUSE(dependencies_of(state, context_of(offer.subject), *version->content));
        bytes += work.content.text.size() + cost_of(*version->content, dependencies);
        if (bytes > kComparedBytesMax) {
            return refuse(Code::bad_schema,
                          fmt::format("The level {} would compare more than {} bytes of schemas; "
                                      "delete old versions, or choose another level",
                                      level, kComparedBytesMax));
        }
        work.earlier.push_back({version->number, version->content, std::move(dependencies)});
    }
    return {};
}

bool is_same_content(const Content& given, const Content& stored) {
    return given.type == stored.type && given.text == stored.text &&
           given.references == stored.references &&
           is_same_metadata(given.metadata, stored.metadata) &&
           are_same_rules(given.rules, stored.rules);
}

OrRefusal<std::int32_t> choose_id(const Offer& offer, SchemaValue& value) {
    const State& state = offer.question.state;
    const std::string_view context = context_of(offer.subject);
    Content as_given = value.content;
    as_given.text = offer.content.text;
    const Identified* known = nullptr;
    if (const auto id = offer.question.call.id) {
        known = state.by_id(context, *id);
        const Content& printed = offer.question.findings->content;
        if (known == nullptr && !(state.marks().had_other_schema(context, *id, as_given) &&
                                  state.marks().had_other_schema(context, *id, printed))) {
            return *id;
        }
        if (known == nullptr || (!is_same_content(value.content, *known->content) &&
                                 !is_same_content(as_given, *known->content))) {
            return refuse(Code::not_permitted,
                          fmt::format("The id {} has or had another schema, and records may still "
                                      "carry it; import into another context",
                                      *id));
        }
    }
    known = known != nullptr ? known : state.by_content(context, value.content);
    known = known != nullptr || skips_entries(offer) ? known : state.by_content(context, as_given);
    if (known != nullptr) {
        value.content = static_cast<const Content&>(*known->content);
        return known->id;
    }
    if (const auto next = state.marks().next(context)) {
        return *next;
    }
    return refuse(Code::store_failed,
                  fmt::format("The context {} has used all ids; use another context", context));
}

OrRefusal<std::int32_t> choose_version(const Offer& offer, bool is_import) {
    const State& state = offer.question.state;
    const Versions* const all = state.versions(offer.subject);
    const auto ignored = state.ignored().find(offer.subject);
    const std::int64_t next =
        1 + std::max<std::int64_t>(all == nullptr ? 0 : all->back().number,
                                   ignored == state.ignored().end() ? 0 : ignored->second);
    const std::int32_t given = offer.question.call.version;
    if (given > 0 && state.version(offer.subject, given) != nullptr) {
        return refuse(
            Code::not_permitted,
            fmt::format("Version {} of the subject '{}' exists, and cannot be overwritten", given,
                        offer.subject));
    }
    if (given > 0 && is_import) {
        return given;
    }
    if (next > INT32_MAX || (given > 0 && given != next)) {
        return refuse(Code::bad_schema,
                      fmt::format("The next version of the subject '{}' would be {}, and a version "
                                  "must be that one and below 2147483648",
                                  offer.subject, next));
    }
    return static_cast<std::int32_t>(next);
}

Decision found_version(const Offer& offer, const Version& version, std::string_view text) {
    const Findings* const findings = offer.question.findings;
    const bool is_formatted = findings != nullptr && !findings->formatted.empty();
    return answer(version_json(offer.question, offer.subject, version,
                               is_formatted ? findings->formatted : text));
}

Decision registered(const Offer& offer, const Version& version) {
    const Content& stored = *version.content;
    // Clients that execute rules take them from this answer.
    if (offer.question.omits_new_members() && stored.metadata.empty() && stored.rules.empty()) {
        return answer(ObjectText().number("id", version.id).close());
    }
    // Python caches the answer, and expects Protobuf there in the form that it has sent.
    return found_version(offer, version,
                         stored.type == kProtobufType ? offer.content.text : stored.text);
}

Outcome new_version(const Offer& offer, const Findings& findings, bool is_import) {
    if (!findings.flaws.empty()) {
        return refuse(Code::incompatible,
                      fmt::format("Schema being registered is incompatible with an earlier schema "
                                  "for subject \"{}\" at the level {}: {}",
                                  offer.subject, level_of(offer.question, offer.subject),
                                  fmt::join(findings.flaws, "; ")));
    }
    SchemaValue value{.content = findings.content};
    if (!is_import) {
        inherit(offer, value.content);
    }
    value.id = OR_REFUSE(choose_id(offer, value));
    const std::int32_t number = OR_REFUSE(choose_version(offer, is_import));
    const auto stored = std::make_shared<StoredContent>();
    static_cast<Content&>(*stored) = value.content;
    const Identified* const known = offer.question.state.by_id(context_of(offer.subject), value.id);
    stored->guid = known != nullptr ? known->content->guid : stored->digest();
    // The record that has stated this GUID may be read later, or be compacted away.
    if (stored->guid != stored->digest()) {
        value.others = ObjectText().text("guid", guid_text(stored->guid)).close();
    }
    Decision decision = registered(offer, {.number = number, .id = value.id, .content = stored});
    decision.records.push_back(schema_record(offer.subject, number, value));
    return decision;
}

Verdict check_registrable(const Offer& offer, bool is_import) {
    const Question& question = offer.question;
    OR_REFUSE(check_writable(question.state, offer.subject));
    if (is_import != question.call.id.has_value()) {
        return refuse(Code::not_permitted,
                      fmt::format(fmt::runtime(is_import ? "Subject {} is in import mode, which "
                                                           "needs the id of each schema"
                                                         : "Subject {} is not in import mode"),
                                  offer.subject));
    }
    // A chosen id could be the last one, or one that another subject has had.
    return is_import ? question.rights.require(Operation::alter_configs, "")
                     : check_enforceable(question.state, offer.subject);
}

}  // namespace

Outcome look_up_schema(const Question& question, const std::string& subject) {
    const Offer offer = OR_REFUSE(offer_of(question, subject, Operation::describe));
    OR_REFUSE(find_subject(question.state, subject, question.call.flag("deleted")));
    if (const Version* const same = same_version(offer)) {
        return found_version(offer, *same, same->content->text);
    }
    if (question.findings == nullptr) {
        return Decision{.examination = OR_REFUSE(examination_of(offer))};
    }
    OR_REFUSE(offer.right);
    return std::unexpected(
        question.findings->refusal.value_or(refusal(Code::no_schema, "Schema not found")));
}

Outcome test_compatibility(const Question& question, const std::string& subject) {
    const Call& call = question.call;
    const Offer offer = OR_REFUSE(offer_of(question, subject, Operation::describe));
    OR_REFUSE(offer.right);
    const Version* only = nullptr;
    if (call.version > 0 || (call.version == kLatestVersion && !offer.versions.empty())) {
        only = OR_REFUSE(find_version(question.state, subject, call.version, false));
    }
    if (question.findings == nullptr) {
        Examination work = OR_REFUSE(examination_of(offer));
        work.candidates.clear();
        OR_REFUSE(add_comparisons(offer, only, work));
        return Decision{.examination = std::move(work)};
    }
    if (const auto& refused = question.findings->refusal) {
        return std::unexpected(*refused);
    }
    ArrayText messages;
    for (const std::string& flaw : question.findings->flaws) {
        messages.add(json_string(flaw));
    }
    ObjectText object;
    object.json("is_compatible", messages.empty() ? "true" : "false");
    return answer(object.json("messages", call.flag("verbose") ? messages.close() : "").close());
}

Outcome register_schema(const Question& question, const std::string& subject) {
    const Call& call = question.call;
    Offer offer = OR_REFUSE(offer_of(question, subject, Operation::write));
    const bool is_import = mode_of(question.state, subject) == SubjectMode::importing;
    if (call.id) {
        std::erase_if(offer.versions, [&](const Version* one) { return one->id != call.id; });
    }
    if (const Version* const same = same_version(offer)) {
        return registered(offer, *same);
    }
    if (question.findings == nullptr) {
        Examination work = OR_REFUSE(examination_of(offer));
        if (question.may_write && !is_import && offer.right) {
            OR_REFUSE(add_comparisons(offer, nullptr, work));
        }
        return Decision{.examination = std::move(work)};
    }
    OR_REFUSE(offer.right);
    Findings findings = *question.findings;
    // An import keeps the text unchecked, and with it the GUID that clients know. Protobuf may be
    // base64, which is not stored.
    const Content& given = offer.content;
    const bool is_text = given.type == kProtobufType
                             ? given.text.find_first_of(";{") != std::string::npos
                             : given.type == kAvroType || given.type == kJsonType;
    if (is_import && is_text && (findings.refusal || !offer.normalizes)) {
        findings.content = given;
    } else if (findings.refusal) {
        return std::unexpected(*findings.refusal);
    }
    if (!question.may_write) {
        return refuse(Code::no_writer, "The subject does not have this schema yet");
    }
    OR_REFUSE(check_registrable(offer, is_import));
    return new_version(offer, findings, is_import);
}

}  // namespace millrace::registry
