#include "registry/api/examination.h"

#include <fmt/format.h>

#include <functional>

#include "lib/base/collections.h"

namespace millrace::registry {
namespace {

using ParsedSchema = std::unique_ptr<const Schema>;

Result<ParsedSchema> parse_content(const Formats& formats, const Content& content,
                                   const Dependencies& dependencies) {
    const std::array<std::pair<std::string_view, Parser*>, 3> parsers{
        {{kAvroType, formats.avro}, {kJsonType, formats.json}, {kProtobufType, formats.protobuf}}};
    for (const auto& [type, parser] : parsers) {
        if (type == content.type && parser != nullptr) {
            return parser(content.text, to_vector<Referenced>(dependencies, [](const auto& one) {
                              return Referenced{one.name, one.content->text};
                          }));
        }
    }
    return fail(
        Errc::unsupported,
        fmt::format("the schemaType '{}' is none of AVRO, JSON and PROTOBUF", content.type));
}

Result<ParsedSchema> parse_stored(const Formats& all, const Content& content,
                                  const Dependencies& dependencies) {
    return parse_content(
        {.avro = all.stored_avro, .json = all.stored_json, .protobuf = all.stored_protobuf},
        content, dependencies);
}

// Never 0.
std::uint32_t hash_of_key(std::string_view key) {
    return static_cast<std::uint32_t>(std::hash<std::string_view>()(key)) | 1U;
}

// A subject may have several spellings of a schema. The closest one wins, so each keeps its id.
ContentPtr find_twin(const Examination& work, const Formats& formats, const Schema& schema,
                     Findings& findings) {
    const std::string key = work.candidates.empty() ? "" : schema.key();
    const std::uint32_t wanted = hash_of_key(key);
    const std::string indexes = work.skips_entries ? "" : schema.indexes();
    ContentPtr twin;
    ContentPtr without_entries;
    for (const auto& [content, hash, own] : work.candidates) {
        if (!own && content->text == findings.content.text) {
            return content;
        }
        if (hash != 0 && hash != wanted) {
            continue;
        }
        const ParsedSchema stored =
            parse_stored(formats, *content, own ? *own : work.dependencies).value_or(nullptr);
        const std::string stored_key = stored ? stored->key() : "";
        findings.hashed.emplace_back(content, hash_of_key(stored_key));
        if (stored_key == key && stored->indexes() == indexes) {
            if (stored->canonical() == schema.canonical()) {
                return content;
            }
            twin = twin ? twin : content;
        } else if (stored_key == key && work.may_skip_entries && stored->indexes().empty()) {
            without_entries = content;
        }
    }
    return twin ? twin : without_entries;
}

// `strict` is the error of the parser for new schemas.
Status check_faults(const Examination& work, const Formats& formats, const Schema& schema,
                    const Error& strict) {
    if (strict.code == Errc::too_large) {
        return fail(strict);
    }
    const ParsedSchema latest =
        work.latest ? parse_stored(formats, *work.latest->content, work.latest->dependencies)
                          .value_or(nullptr)
                    : nullptr;
    const Faults known = latest ? latest->faults() : Faults();
    for (const std::string& fault : schema.faults()) {
        if (!known.contains(fault)) {
            return fail(Errc::malformed,
                        (known.empty() ? strict.message : fault) +
                            " (the configuration validateNewSchemas=false allows it)");
        }
    }
    return {};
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

Result<Findings> survey(const Examination& work, const Formats& formats,
                        const std::function<bool()>& is_late) {
    Findings findings;
    for (const EarlierVersion& one : work.earlier) {
        if (is_late && is_late()) {
            return fail(Errc::timed_out, "The check takes too long; divide it with subjectPrefix");
        }
        const auto schema = parse_stored(formats, *one.content, one.dependencies);
        const std::string name = fmt::format("{}: version {}", one.subject, one.number);
        if (!schema) {
            findings.flaws.push_back(fmt::format("{} is served, but cannot be compared: {}", name,
                                                 schema.error().message));
        } else if (!(*schema)->faults().empty()) {
            findings.flaws.push_back(fmt::format(
                "{} can evolve, but further faults like this one need validateNewSchemas=false: {}",
                name, *(*schema)->faults().begin()));
        }
    }
    return findings;
}

Result<Findings> examine(const Examination& work, const Formats& formats,
                         const std::function<bool()>& is_late) {
    auto strict = parse_content(formats, work.content, work.dependencies);
    const ParsedSchema schema =
        strict ? std::move(*strict)
               : parse_stored(formats, work.content, work.dependencies).value_or(nullptr);
    if (!schema) {
        return fail(Errc::malformed, "Invalid schema: " + strict.error().message);
    }
    Findings findings{.content = work.content, .formatted = schema->in_format(work.format)};
    findings.content.text = work.skips_entries ? "" : schema->stored_spelling();
    if (findings.content.text.empty()) {
        findings.content.text = work.normalizes ? schema->normalized() : schema->canonical();
    }
    findings.twin = find_twin(work, formats, *schema, findings);
    if (!strict && !findings.twin && work.validates) {
        TRY(with_context("Invalid schema", check_faults(work, formats, *schema, strict.error())));
    }
    for (const EarlierVersion& earlier : work.earlier) {
        if ((findings.twin && !work.compares_twin) || !findings.flaws.empty()) {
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
    auto findings = (is_survey ? survey : examine)(*this, formats, is_late);
    if (!findings) {
        findings = Findings{.refusal = refusal(Code::bad_schema, findings.error().message)};
    }
    findings->source = content.text;
    return std::move(*findings);
}

}  // namespace millrace::registry
