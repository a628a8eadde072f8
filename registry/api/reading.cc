// The routes that read schemas, subjects and versions.
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "lib/base/text.h"
#include "registry/api/contract.h"
#include "registry/api/dependencies.h"
#include "registry/api/routes.h"
#include "registry/state/subject.h"

namespace millrace::registry {
namespace {

constexpr std::size_t kListBytesMax = 32 << 20;

// A list that takes the parameters offset and limit.
class Page {
 public:
    explicit Page(const Call& call)
        : x_to_skip(parse_integer<std::size_t>(call.parameter("offset")).value_or(0)),
          x_room(parse_integer<std::size_t>(call.parameter("limit")).value_or(SIZE_MAX)) {}

    // Whether the next element is to be added.
    bool takes_next() {
        if (x_to_skip > 0) {
            --x_to_skip;
            return false;
        }
        return x_room > 0 && x_list.bytes() <= kListBytesMax;
    }
    void add(std::string_view json) {
        x_list.add(json);
        --x_room;
    }
    void offer(std::string_view json) {
        if (takes_next()) {
            add(json);
        }
    }
    Outcome close() {
        if (x_list.bytes() > kListBytesMax) {
            return refuse(Code::bad_request,
                          fmt::format("The list would take more than {} bytes; ask for a part of "
                                      "it with offset and limit",
                                      kListBytesMax));
        }
        return answer(x_list.close());
    }

 private:
    std::size_t x_to_skip;
    std::size_t x_room;
    ArrayText x_list;
};

const Version* latest_of(const Versions& versions, bool with_deleted) {
    const auto found = std::find_if(versions.rbegin(), versions.rend(), [&](const Version& one) {
        return with_deleted || !one.is_deleted;
    });
    return found == versions.rend() ? nullptr : &*found;
}

std::string listed_prefix(const Call& call) {
    std::string prefix = call.parameter("subjectPrefix");
    if (prefix.starts_with(":*:")) {
        return prefix;
    }
    return call.query.contains("subjectPrefix") || call.names_context
               ? qualified(call.context, prefix)
               : ":*:";
}

// A version of the schema that the caller may read, or null. One of the hinted subject comes first.
const VersionName* readable_use(const Question& question, const Identified& identified,
                                std::string_view hint) {
    const auto is_allowed = [&](const VersionName& use) {
        return question.rights.may_read(use.subject, use.number);
    };
    auto use = std::ranges::find(identified.uses, qualified(identified.context, hint),
                                 &VersionName::subject);
    if (use == identified.uses.end() || !is_allowed(*use)) {
        use = std::ranges::find_if(identified.uses, is_allowed);
    }
    return use == identified.uses.end() ? nullptr : &*use;
}

std::unexpected<Reply> refuse_schema() {
    return refuse(Code::forbidden,
                  "The user lacks the right Describe on the topics of this schema's subjects");
}

// An id that is asked for with an unqualified subject may be in any context that has the subject.
const Identified* find_id(const State& state, const std::string& subject, std::int32_t id) {
    const Identified* const here = state.by_id(context_of(subject), id);
    if (subject.empty() || context_of(subject) != kDefaultContext) {
        return here;
    }
    for (const auto& [context, ids] : state.contexts()) {
        const Identified* const found = state.by_id(context, id);
        if (found != nullptr && std::ranges::find(found->uses, qualified(context, subject),
                                                  &VersionName::subject) != found->uses.end()) {
            return found;
        }
    }
    return here;
}

// Returns the reply that `render` makes of the text in the form that the caller has asked for.
template <class Render>
Outcome with_text(const Question& question, std::string_view context, const Content& content,
                  const Render& render) {
    const std::string format = lower_case(question.call.parameter("format"));
    if (format.empty()) {
        return answer(render(content.text));
    }
    if (question.findings == nullptr || question.findings->source != content.text) {
        auto dependencies = dependencies_of(question.state, context, content);
        return Decision{.examination =
                            Examination{.content = content,
                                        .dependencies = dependencies.value_or(Dependencies()),
                                        .format = format}};
    }
    const std::string& formatted = question.findings->formatted;
    if (formatted.empty() && content.type == kAvroType && format == "resolved") {
        return refuse(Code::bad_schema, "The schema is invalid or too deep for format=resolved");
    }
    // Protobuf that does not compile, and a type without this format, are served as they are stored.
    return answer(render(formatted.empty() ? content.text : formatted));
}

void describe(const Question& question, const StoredContent& content, ObjectText& object) {
    if (!question.omits_new_members()) {
        object.text("guid", guid_text(content.guid));
    }
    content.describe(object);
}

Outcome schema_reply(const Question& question, const Identified& identified,
                     const VersionName& use) {
    const StoredContent& content = *identified.content;
    return with_text(question, identified.context, content, [&](const std::string& text) {
        if (question.call.route == Route::schema_text) {
            return text;
        }
        ObjectText object;
        // Clients resolve the references in the context of this subject.
        if (identified.context != kDefaultContext && !question.omits_new_members()) {
            object.text("subject", use.subject);
        }
        describe(question, content, object);
        if (question.call.flag("fetchMaxId")) {
            const auto& ids = question.state.contexts().find(identified.context)->second;
            object.number("maxId", ids.rbegin()->first);
        }
        return object.text("schema", text).close();
    });
}

Outcome list_uses(const Question& question, const Identified& identified) {
    Page page(question.call);
    std::set<std::string_view> listed;
    for (const VersionName& use : std::set(identified.uses.begin(), identified.uses.end())) {
        if ((question.state.version(use.subject, use.number)->is_deleted &&
             !question.call.flag("deleted")) ||
            !question.rights.may_read(use.subject, use.number)) {
            continue;
        }
        if (question.call.route == Route::versions_of_id) {
            page.offer(
                ObjectText().text("subject", use.subject).number("version", use.number).close());
        } else if (listed.insert(use.subject).second) {
            page.offer(json_string(use.subject));
        }
    }
    return page.close();
}

Outcome list_referrers(const Question& question, const std::string& subject, std::int32_t number) {
    std::set<std::int32_t> ids;
    for (const VersionName& name : question.state.referrers(subject, number)) {
        if (const Version* const one = question.state.version(name.subject, name.number);
            !one->is_deleted || question.call.flag("deleted")) {
            ids.insert(one->id);
        }
    }
    Page page(question.call);
    for (const std::int32_t id : ids) {
        page.offer(std::to_string(id));
    }
    return page.close();
}

OrRefusal<const Version*> latest_with_metadata(const Question& question,
                                               const std::string& subject) {
    const bool with_deleted = question.call.flag("deleted");
    const Versions* const versions = OR_REFUSE(find_subject(question.state, subject, with_deleted));
    for (auto at = versions->rbegin(); at != versions->rend(); ++at) {
        const auto has = [&](const auto& property) {
            return metadata_property(at->content->metadata, property.first) == property.second;
        };
        if ((with_deleted || !at->is_deleted) &&
            std::ranges::all_of(question.call.properties, has)) {
            return &*at;
        }
    }
    return refuse(Code::no_schema, "No version of the subject has this metadata");
}

}  // namespace

OrRefusal<const Versions*> find_subject(const State& state, const std::string& subject,
                                        bool with_deleted) {
    const Versions* const versions = state.versions(subject);
    if (versions == nullptr || latest_of(*versions, with_deleted) == nullptr) {
        return refuse(Code::no_subject, fmt::format("Subject '{}' not found.", subject));
    }
    return versions;
}

OrRefusal<const Version*> find_version(const State& state, const std::string& subject,
                                       std::int32_t number, bool with_deleted) {
    const Versions* const versions = OR_REFUSE(find_subject(state, subject, with_deleted));
    const Version* const version = number == kLatestVersion ? latest_of(*versions, with_deleted)
                                                            : state.version(subject, number);
    if (version == nullptr || (version->is_deleted && !with_deleted)) {
        return refuse(Code::no_version, fmt::format("Version {} not found.", number));
    }
    return version;
}

std::string version_json(const Question& question, std::string_view subject, const Version& version,
                         std::string_view text) {
    ObjectText object;
    object.text("subject", subject).number("version", version.number).number("id", version.id);
    describe(question, *version.content, object);
    const bool shows_deletion = version.is_deleted && !question.omits_new_members();
    return object.text("schema", text).json("deleted", shows_deletion ? "true" : "").close();
}

Outcome in_any_context(const Question& question, const std::string& subject,
                       Outcome (*route)(const Question&, const std::string&)) {
    const State& state = question.state;
    const Call& call = question.call;
    if (call.names_context || context_of(subject) != kDefaultContext ||
        state.versions(subject) != nullptr) {
        return route(question, subject);
    }
    const std::int32_t number = call.version > 0 ? call.version : kLatestVersion;
    for (const auto& [context, ids] : state.contexts()) {
        if (const std::string there = qualified(context, subject);
            find_version(state, there, number, call.flag("deleted"))) {
            Decision decision = OR_REFUSE(route(question, there));
            decision.is_fallback = true;
            return decision;
        }
    }
    return route(question, subject);
}

Outcome list_contexts(const Question& question) {
    Page page(question.call);
    const std::string prefix = question.call.parameter("contextPrefix");
    if (kDefaultContext.starts_with(prefix)) {
        page.offer(json_string(kDefaultContext));
    }
    for (const auto& [context, ids] : question.state.contexts()) {
        if (context != kDefaultContext && context.starts_with(prefix)) {
            page.offer(json_string(context));
        }
    }
    return page.close();
}

Outcome list_subjects(const Question& question) {
    const std::string prefix = listed_prefix(question.call);
    const bool with_deleted = question.call.flag("deleted");
    const bool only_deleted = question.call.flag("deletedOnly");
    Page page(question.call);
    for (const auto& [subject, versions] : question.state.subjects()) {
        const bool is_live = latest_of(versions, false) != nullptr;
        if ((only_deleted ? !is_live : is_live || with_deleted) && has_prefix(subject, prefix) &&
            question.rights.allows(Operation::describe, subject)) {
            page.offer(json_string(subject));
        }
    }
    return page.close();
}

Outcome list_schemas(const Question& question) {
    const std::string prefix = listed_prefix(question.call);
    const bool with_deleted = question.call.flag("deleted");
    const bool only_latest = question.call.flag("latestOnly");
    Page page(question.call);
    for (const auto& [subject, versions] : question.state.subjects()) {
        if (!has_prefix(subject, prefix) || !question.rights.allows(Operation::describe, subject)) {
            continue;
        }
        const Version* const latest = latest_of(versions, with_deleted);
        for (const Version& version : versions) {
            const bool is_listed =
                only_latest ? &version == latest : with_deleted || !version.is_deleted;
            if (is_listed && page.takes_next()) {
                page.add(version_json(question, subject, version, version.content->text));
            }
        }
    }
    return page.close();
}

Outcome list_differences(const Question& question) {
    // A list that left out the subjects of others would look like a clean result.
    OR_REFUSE(question.rights.require(Operation::alter_configs, ""));
    const std::string prefix = listed_prefix(question.call);
    Page page(question.call);
    for (const auto& [subject, number] : question.state.ignored()) {
        page.offer(json_string(fmt::format(
            "{}: a record of version {} has had no effect; the log says why", subject, number)));
    }
    Examination work{.is_survey = true};
    std::size_t bytes = 0;
    for (const auto& [subject, versions] : question.state.subjects()) {
        if (!has_prefix(subject, prefix)) {
            continue;
        }
        for (const std::string& difference : differing_settings(question, subject)) {
            page.offer(json_string(fmt::format("{}: {}", subject, difference)));
        }
        for (const Version& version : versions) {
            auto dependencies =
                dependencies_of(question.state, context_of(subject), *version.content)
                    .value_or(Dependencies());
            bytes += cost_of(*version.content, dependencies);
            if (bytes > 4 * kComparedBytesMax) {
                return refuse(Code::bad_request,
                              "The check is too large; divide it with subjectPrefix");
            }
            work.earlier.push_back(
                {version.number, version.content, std::move(dependencies), subject});
        }
    }
    if (question.findings == nullptr) {
        return Decision{.examination = std::move(work)};
    }
    for (const std::string& flaw : question.findings->flaws) {
        page.offer(json_string(flaw));
    }
    return question.findings->refusal ? Decision{.reply = *question.findings->refusal}
                                      : page.close();
}

Outcome read_by_id(const Question& question, const std::string& subject) {
    const std::int32_t id = question.call.id.value_or(0);
    const Identified* const identified = find_id(question.state, subject, id);
    if (identified == nullptr) {
        return refuse(Code::no_schema, fmt::format("Schema {} not found", id));
    }
    const VersionName* const use = readable_use(question, *identified, subject);
    if (use == nullptr) {
        return refuse_schema();
    }
    const Route route = question.call.route;
    Decision decision = OR_REFUSE(route == Route::schema || route == Route::schema_text
                                      ? schema_reply(question, *identified, *use)
                                      : list_uses(question, *identified));
    const bool may_be_elsewhere = !subject.empty() && context_of(subject) == kDefaultContext;
    decision.is_fallback =
        may_be_elsewhere && std::ranges::find(identified->uses, subject, &VersionName::subject) ==
                                identified->uses.end();
    return decision;
}

Outcome read_by_guid(const Question& question) {
    auto found = question.state.by_guid(question.call.guid);
    if (found.empty()) {
        return refuse(Code::no_schema,
                      fmt::format("Schema {} not found", guid_text(question.call.guid)));
    }
    std::erase_if(
        found, [&](const Identified* one) { return readable_use(question, *one, "") == nullptr; });
    if (found.empty()) {
        return refuse_schema();
    }
    if (question.call.route == Route::guid) {
        return schema_reply(question, *found.front(), *readable_use(question, *found.front(), ""));
    }
    Page page(question.call);
    for (const Identified* const one : found) {
        page.offer(ObjectText().text("context", one->context).number("id", one->id).close());
    }
    return page.close();
}

Outcome list_versions(const Question& question, const std::string& subject) {
    OR_REFUSE(question.rights.require(Operation::describe, subject));
    const bool only_deleted = question.call.flag("deletedOnly");
    const bool negates = question.call.flag("deletedAsNegative");
    const bool with_deleted = only_deleted || negates || question.call.flag("deleted");
    const Versions* const versions = OR_REFUSE(find_subject(question.state, subject, with_deleted));
    Page page(question.call);
    for (const Version& version : *versions) {
        if (version.is_deleted ? with_deleted : !only_deleted) {
            page.offer(
                std::to_string(negates && version.is_deleted ? -version.number : version.number));
        }
    }
    return page.close();
}

Outcome read_version(const Question& question, const std::string& subject) {
    const Call& call = question.call;
    const auto found =
        call.route == Route::with_metadata
            ? latest_with_metadata(question, subject)
            : find_version(question.state, subject, call.version, call.flag("deleted"));
    OR_REFUSE(found && call.route != Route::referenced_by
                  ? question.rights.require_version(subject, (*found)->number)
                  : question.rights.require(Operation::describe, subject));
    const Version* const version = OR_REFUSE(found);
    if (call.route == Route::referenced_by) {
        return list_referrers(question, subject, version->number);
    }
    return with_text(question, context_of(subject), *version->content,
                     [&](const std::string& text) {
                         return call.route == Route::version_text
                                    ? text
                                    : version_json(question, subject, *version, text);
                     });
}

}  // namespace millrace::registry
