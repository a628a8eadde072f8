#include "registry/client/schema_loader.h"

#include <fmt/format.h>

#include <set>
#include <utility>

#include "lib/base/check.h"
#include "lib/base/unicode.h"
#include "registry/api/dependencies.h"
#include "registry/state/subject.h"

namespace millrace::registry {

// A depth-first walk of the references.
struct SchemaLoader::Load {
    struct Open {
        std::string name;
        std::string context;
        Content content;
        std::size_t next_reference = 0;
    };

    std::vector<Open> path;  // from the schema to the reference that was fetched last
    std::set<Reference> seen;
    std::vector<Referenced> references;
    std::size_t bytes = 0;
    Callback then;
    Result<RecordSchema> parsed;

    Status descend(const Reference& reference, const Result<std::string>& body) {
        SchemaAnswer answer = TRY(read_schema_answer(body));
        bytes += body->size();
        // JSON's escapes can double the size of a text.
        if (path.size() > kReferenceDepthMax || seen.size() > kDependenciesMax ||
            bytes > 2 * kDependencyBytesMax) {
            return fail(Errc::too_large,
                        fmt::format("the references exceed {} levels, {} schemas or {} bytes",
                                    kReferenceDepthMax, kDependenciesMax, 2 * kDependencyBytesMax));
        }
        path.push_back({reference.name, std::string(context_of(reference.subject)),
                        std::move(answer.content)});
        return {};
    }
};

Result<SchemaAnswer> read_schema_answer(const Result<std::string>& body) {
    constexpr std::string_view kWhat = "the answer of the schema registry holds no schema";
    TRY(body);
    const OrderedJson object = TRY(with_context(kWhat, read_object(*body), Errc::invalid_argument));
    Content content = TRY(with_context(kWhat, Content::read(object), Errc::invalid_argument));
    const std::string* const subject = text_in(object, "subject");
    const std::string* const guid = text_in(object, "guid");
    return SchemaAnswer{.content = std::move(content),
                        .subject = subject != nullptr ? *subject : "",
                        .id = number_in(object, "id").value_or(0),
                        .guid = guid != nullptr ? *guid : ""};
}

Status check_rules(std::string_view rule_set) {
    const OrderedJson rules = read_object(rule_set).value_or(OrderedJson());
    for (const char* const kind : {"domainRules", "encodingRules"}) {
        if (const auto* const list = rules.find(kind); list != nullptr && !list->children.empty()) {
            return fail(Errc::invalid_argument,
                        "it has rules for its writers, which the tool cannot execute");
        }
    }
    return {};
}

std::string id_target(const SchemaId& id, std::string_view subject) {
    if (!id.guid.empty()) {
        return "/schemas/guids/" + runtime::percent_encode(id.guid);
    }
    return fmt::format("/schemas/ids/{}{}{}", id.number,
                       subject.empty() ? "" : "?subject=", runtime::percent_encode(subject));
}

std::string subject_target(std::string_view subject) {
    return "/subjects/" + runtime::percent_encode(subject);
}

void SchemaLoader::load(Content content, std::string_view subject, Callback then) {
    const auto load = std::make_shared<Load>();
    load->bytes = content.text.size();
    load->then = std::move(then);
    load->path.push_back({"", std::string(context_of(subject)), std::move(content)});
    advance(load);
}

void SchemaLoader::advance(const LoadPtr& load) {
    for (;;) {
        Load::Open& open = load->path.back();
        if (open.next_reference < open.content.references.size()) {
            Reference reference = open.content.references[open.next_reference++];
            if (!reference.subject.starts_with(":.")) {
                reference.subject = qualified(open.context, reference.subject);
            }
            if (load->seen.insert(reference).second) {
                fetch(load, reference);
                return;
            }
        } else if (load->path.size() > 1) {
            load->references.push_back({std::move(open.name), std::move(open.content.text)});
            load->path.pop_back();
        } else {
            parse(load);
            return;
        }
    }
}

void SchemaLoader::fetch(const LoadPtr& load, const Reference& reference) {
    const auto take = [this, load, reference](const Result<std::string>& body) {
        Status status = load->descend(reference, body);
        if (status) {
            advance(load);
            return;
        }
        status.error().message.insert(0,
                                      "the reference " + unicode::excerpt(reference.name) + ": ");
        load->then(fail(status.error()));
    };
    // Old records still need a version that has been soft-deleted since.
    const std::string version =
        reference.version == -1 ? "latest" : fmt::format("{}?deleted=true", reference.version);
    x_client.get(subject_target(reference.subject) + "/versions/" + version, x_life.guard(take));
}

void SchemaLoader::parse(const LoadPtr& load) {
    runtime::Task report = x_life.guard([load] {
        load->then(load->parsed ? Result<LoadedSchema>(LoadedSchema{*load->parsed, load->bytes})
                                : fail(load->parsed.error()));
    });
    // Only the report owns the load, so that the caller's callback is destroyed on the loop.
    const bool is_taken =
        x_parser.submit([this, &work = *load, report = std::move(report)]() mutable {
            const Content& content = work.path.front().content;
            work.parsed = parse_record_schema(content.type, content.text, work.references);
            x_loop.post(std::move(report));
        });
    CHECK(is_taken);
}

}  // namespace millrace::registry
