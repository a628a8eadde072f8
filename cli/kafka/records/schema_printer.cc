#include "cli/kafka/records/schema_printer.h"

#include <fmt/format.h>

#include <utility>

#include "lib/base/unicode.h"

namespace millrace::cli {

SchemaPrinter::SchemaPrinter(std::unique_ptr<RegistrySession> session,
                             const SchemaProperties& properties, const RecordFormat& format)
    : x_session(std::move(session)),
      x_options{.keeps_field_names = properties.flag("preserve.json.field.name", false),
                .validates = properties.flag("json.fail.invalid.schema", true)},
      x_null_literal(format.null_literal) {
    using enum registry::RecordPart;
    if (properties.flag("print.schema.ids", false)) {
        x_id_separator = properties.text("schema.id.separator").value_or("\t");
    }
    for (const registry::RecordPart part : {key, value}) {
        const auto named = properties.text(part, "deserializer");
        if ((part == key ? format.key : format.value) &&
            (!named || schema_tool_of(*named, "Deserializer") != nullptr)) {
            x_columns.push_back(
                {.part = part, .expects_schema = named || properties.tool() != nullptr});
        }
    }
}

Result<const kafka::Record*> SchemaPrinter::decode(const kafka::TopicPartition& partition,
                                                   const kafka::Record& record,
                                                   bool skips_misfits) {
    x_shown = record;
    for (Column& column : x_columns) {
        const Result<std::string> misfit = fill(column, partition.topic, record, skips_misfits);
        if (!misfit) {
            return fail(misfit.error().code,
                        fmt::format("{} at offset {}: {}", partition.to_string(), record.offset,
                                    misfit.error().message));
        }
        if (!misfit->empty()) {
            fmt::print(stderr, "{} at offset {} is {}: its {} {}\n", partition.to_string(),
                       record.offset, skips_misfits ? "skipped" : "shown as bytes",
                       part_name(column.part), *misfit);
            if (skips_misfits) {
                return nullptr;
            }
        }
        if (x_id_separator) {
            const auto framed = registry::read_frame(record, column.part);
            column.text += *x_id_separator + (framed ? framed->id.to_string() : x_null_literal);
        }
        (column.part == registry::RecordPart::key ? x_shown.key : x_shown.value) =
            as_bytes(column.text);
    }
    return &x_shown;
}

Result<std::string> SchemaPrinter::fill(Column& column, std::string_view topic,
                                        const kafka::Record& record, bool skips_misfits) {
    const bool is_key = column.part == registry::RecordPart::key;
    const std::optional<BytesView>& data = is_key ? record.key : record.value;
    const auto framed = registry::read_frame(record, column.part);
    if (!data) {
        column.text = x_null_literal;
        return "";
    }
    // A long from 2^24 on looks framed, and each may seem to name another schema.
    constexpr int kLongMissesMax = 16;
    const bool may_be_long = is_key && framed && !framed->header_rest && data->size() == 8;
    if (!framed || (may_be_long && column.long_misses >= kLongMissesMax)) {
        return fill_plain(column, *data, skips_misfits);
    }
    const auto schema =
        x_session->schema_of({framed->id, registry::topic_subject(topic, column.part)});
    if (schema) {
        column.long_misses = 0;
    } else if (may_be_long && schema.error().code == Errc::not_found) {
        ++column.long_misses;
        return fill_plain(column, *data, skips_misfits);
    } else if (is_unanswered(schema.error())) {
        return fail(schema.error());
    }
    auto decoded =
        schema ? registry::decode_part(*schema, *framed, x_options) : fail(schema.error());
    if (decoded) {
        column.text = std::move(decoded->json);
        return "";
    }
    column.text = escaped_bytes(*data);
    return fmt::format("{} schema {}: {}", schema ? "does not fit" : "needs",
                       framed->id.to_string(), decoded.error().message);
}

std::string SchemaPrinter::fill_plain(Column& column, BytesView data, bool skips_misfits) {
    column.text = as_text(data);
    if (!column.expects_schema) {
        return "";
    }
    if (unicode::visible(column.text) != column.text) {
        column.text = escaped_bytes(data);
    }
    if (column.part == registry::RecordPart::value) {
        return "names no schema (unknown magic byte)";
    }
    // Plain keys are common, so they get one warning for all.
    const bool is_quiet = std::exchange(column.has_warned_of_plain, true) && !skips_misfits;
    return is_quiet
               ? ""
               : "names no schema (unknown magic byte or id); use --key-deserializer for such keys";
}

}  // namespace millrace::cli
