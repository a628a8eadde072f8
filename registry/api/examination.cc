#include "registry/api/examination.h"

#include <fmt/format.h>

#include <functional>

namespace millrace::registry {
namespace {

using ParsedSchema = std::unique_ptr<const Schema>;

Result<ParsedSchema> parse_content(const Formats& formats, const Content& content,
                                   const Dependencies& dependencies) {
    const std::array<std::pair<std::string_view, Parser*>, 3> parsers{
        {{kAvroType, formats.avro}, {kJsonType, formats.json}, {kProtobufType, formats.protobuf}}};
    for (const auto& [type, parser] : parsers) {
        if (type == content.type && parser != nullptr) {
            std::vector<Referenced> references;
            references.reserve(dependencies.size());
            for (const Dependency& dependency : dependencies) {
                references.push_back({dependency.name, dependency.content->text});
            }
            return parser(content.text, references);
        }
    }
    return fail(
        Errc::unsupported,
        fmt::format("the schemaType '{}' is none of AVRO, JSON and PROTOBUF", content.type));
}

Result<ParsedSchema> parse_stored(Formats formats, const Content& content,
                                  const Dependencies& dependencies) {
    formats.avro = formats.stored_avro;
    return parse_content(formats, content, dependencies);
}

std::string printed(const Schema& schema, bool normalizes) {
    return normalizes ? schema.normalized() : schema.canonical();
}

// Never 0.
std::uint32_t printed_hash(std::string_view text) {
    return static_cast<std::uint32_t>(std::hash<std::string_view>()(text)) | 1U;
}

ContentPtr find_twin(const Examination& work, const Formats& formats, Findings& findings) {
    const std::string& text = findings.content.text;
    const std::uint32_t wanted = printed_hash(text);
    for (const auto& [content, hash] : work.candidates) {
        if (content->text == text) {
            return content;
        }
        if (hash != 0 && hash != wanted) {
            continue;
        }
        const auto schema = parse_stored(formats, *content, work.dependencies);
        const std::string ours = schema ? printed(**schema, work.normalizes) : "";
        findings.hashed.push_back({content, printed_hash(ours)});
        if (ours == text) {
            return content;
        }
    }
    return nullptr;
}

Status compare_with(const Examination& work, const Formats& formats, const Schema& schema,
                    const EarlierVersion& earlier, std::vector<std::string>& flaws) {
    if (earlier.content->type != work.content.type) {
        flaws.push_back(fmt::format("version {} has the type {}, and the new schema has {}",
                                    earlier.number, earlier.content->type, work.content.type));
        return {};
    }
    const ParsedSchema old = TRY(parse_stored(formats, *earlier.content, earlier.dependencies));
    if (work.checks_backward) {
        const auto found = TRY(schema.check_reads(*old, work.options));
        for (const Incompatibility& one : found) {
            flaws.push_back(fmt::format("the new schema cannot read the data of version {}: {}",
                                        earlier.number, one.to_string()));
        }
    }
    if (work.checks_forward) {
        const auto found = TRY(old->check_reads(schema, work.options));
        for (const Incompatibility& one : found) {
            flaws.push_back(fmt::format("version {} cannot read the data of the new schema: {}",
                                        earlier.number, one.to_string()));
        }
    }
    return {};
}

Result<Findings> examine(const Examination& work, const Formats& formats,
                         const std::function<bool()>& is_late) {
    auto parsed = parse_content(formats, work.content, work.dependencies);
    Findings findings{.content = work.content, .is_normalized = work.normalizes};
    // A producer has to find a schema that was taken over, even if it could not be registered here.
    if (!parsed && work.content.type == kAvroType && !work.candidates.empty()) {
        if (const auto lenient = parse_stored(formats, work.content, work.dependencies)) {
            findings.content.text = printed(**lenient, work.normalizes);
            findings.twin = find_twin(work, formats, findings);
        }
        if (findings.twin) {
            return findings;
        }
    }
    const ParsedSchema schema = TRY(with_context("Invalid schema", std::move(parsed)));
    findings.content.text = work.serializes ? TRY(formats.serialize_protobuf(*schema))
                                            : printed(*schema, work.normalizes);
    findings.twin = find_twin(work, formats, findings);
    if (std::string spelling = schema->stored_spelling();
        !spelling.empty() && !work.serializes && !work.normalizes) {
        findings.content.text = std::move(spelling);
    }
    for (const EarlierVersion& earlier : work.earlier) {
        if (findings.twin || !findings.flaws.empty()) {
            break;
        }
        if (is_late && is_late()) {
            findings.refusal = refusal(
                Code::timed_out,
                fmt::format("Comparing the schema with {} versions takes too long; delete old "
                            "versions, or choose a level that is not transitive",
                            work.earlier.size()));
            break;
        }
        TRY(with_context(fmt::format("The schema cannot be compared with version {}, which only "
                                     "the compatibility level NONE would skip",
                                     earlier.number),
                         compare_with(work, formats, *schema, earlier, findings.flaws)));
    }
    return findings;
}

}  // namespace

Findings Examination::run(const Formats& formats, const std::function<bool()>& is_late) const {
    auto findings = examine(*this, formats, is_late);
    if (!findings) {
        return {.refusal = refusal(Code::bad_schema, findings.error().message),
                .source = content.text};
    }
    findings->source = content.text;
    return std::move(*findings);
}

}  // namespace millrace::registry
