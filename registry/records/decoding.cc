#include "registry/records/decoding.h"

#include "lib/base/unicode.h"
#include "registry/avro/datum.h"
#include "registry/json_schema/instance.h"
#include "registry/protobuf/protobuf.h"
#include "registry/protobuf/wire_fields.h"
#include "registry/state/content.h"

namespace millrace::registry {

Result<RecordSchema> parse_record_schema(std::string_view type, std::string_view text,
                                         std::span<const Referenced> references) {
    const auto make = type == kAvroType       ? make_avro_codec
                      : type == kProtobufType ? make_protobuf_codec
                      : type == kJsonType     ? make_json_codec
                                              : nullptr;
    if (make == nullptr) {
        return fail(Errc::unsupported,
                    "schemas of the type " + unicode::excerpt(type) + " are not supported");
    }
    auto codec = TRY(make(text, references));
    return RecordSchema{.type = std::string(type), .codec = std::move(codec)};
}

Result<DecodedPart> decode_part(const RecordSchema& schema, Framed framed,
                                const DecodeOptions& options) {
    MessageIndexes indexes;
    if (schema.type == kProtobufType) {
        indexes = TRY(take_message_indexes(framed));
    }
    std::string json = TRY(schema.codec->decode(framed.payload, indexes, options));
    return DecodedPart{.json = std::move(json),
                       .type_name = schema.codec->type_name(indexes, framed.payload)};
}

std::optional<std::string> decode_without_schema(std::string_view payload, std::size_t bytes_max) {
    Conversion conversion(bytes_max);
    auto json = conversion.finish(protobuf::print_unknown_message(payload, conversion));
    return json && !payload.empty() ? std::optional(std::move(*json)) : std::nullopt;
}

}  // namespace millrace::registry
