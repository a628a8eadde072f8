// From Protobuf's binary encoding to JSON, as Java's JsonFormat prints it with default values.
#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <map>

#include "lib/base/base64.h"
#include "registry/protobuf/declarations.h"
#include "registry/protobuf/message_codec.h"
#include "registry/schema/binary.h"
#include "registry/schema/value_text.h"

namespace millrace::registry::protobuf {
namespace {

// The last field with this number. An absent one has the value zero.
WireField last_numbered(WireFields fields, int number) {
    const auto found = std::find_if(fields.rbegin(), fields.rend(), [number](const WireField& one) {
        return one.number == number;
    });
    return found == fields.rend() ? WireField() : *found;
}

// Of the members of a oneof, only the one that was written last counts.
void drop_replaced(const pb::Descriptor& type, std::vector<WireField>& fields) {
    if (type.real_oneof_decl_count() == 0) {
        return;
    }
    std::map<const pb::OneofDescriptor*, int> chosen;
    for (auto one = fields.rbegin(); one != fields.rend(); ++one) {
        const FieldType* const field = type.FindFieldByNumber(one->number);
        if (field != nullptr && field->containing_oneof() != nullptr) {
            int& number = chosen.try_emplace(field->containing_oneof(), one->number).first->second;
            if (number != one->number) {
                number = one->number = 0;
            }
        }
    }
    std::erase_if(fields, [](const WireField& one) { return one.number == 0; });
}

// Java's printer also escapes the characters that mean something in HTML.
void append_as_gson(std::string& out, std::string_view text) {
    constexpr std::string_view kEscaped = "\"\\\b\t\n\f\r";
    constexpr std::string_view kLetters = "\"\\btnfr";
    out += '"';
    while (!text.empty()) {
        const unicode::Character next = unicode::first_character(text);
        if (const std::size_t at = kEscaped.find(text[0]); at != std::string_view::npos) {
            out += {'\\', kLetters[at]};
        } else if (next.code < ' ' ||
                   std::u32string_view(U"<>&='\u2028\u2029").contains(next.code)) {
            out += fmt::format("\\u{:04x}", static_cast<std::uint32_t>(next.code));
        } else {
            out += text.substr(0, next.length);
        }
        text.remove_prefix(next.length);
    }
    out += '"';
}

std::string enum_json(const FieldType& field, int number) {
    if (is_null_value(field)) {
        return "null";
    }
    const pb::EnumValueDescriptor* const known = field.enum_type()->FindValueByNumber(number);
    return known != nullptr ? '"' + known->name() + '"' : std::to_string(number);
}

// For all types but strings, bytes and messages. A 64-bit integer has no quotes yet.
std::string number_json(const FieldType& field, const WireField& given) {
    const bool is_set = given.type != WireType::absent;
    const auto low = static_cast<std::uint32_t>(given.bits);
    const std::int64_t narrow =
        is_zigzag(field) ? from_zigzag(low) : static_cast<std::int32_t>(low);
    const std::int64_t wide =
        is_zigzag(field) ? from_zigzag(given.bits) : static_cast<std::int64_t>(given.bits);
    switch (field.cpp_type()) {
        case FieldType::CPPTYPE_INT32:
            return std::to_string(is_set ? narrow : field.default_value_int32());
        case FieldType::CPPTYPE_INT64:
            return std::to_string(is_set ? wide : field.default_value_int64());
        case FieldType::CPPTYPE_UINT32:
            return std::to_string(is_set ? low : field.default_value_uint32());
        case FieldType::CPPTYPE_UINT64:
            return std::to_string(is_set ? given.bits : field.default_value_uint64());
        case FieldType::CPPTYPE_DOUBLE:
            return real_json(is_set ? std::bit_cast<double>(given.bits)
                                    : field.default_value_double());
        case FieldType::CPPTYPE_FLOAT:
            return real_json(
                shortest_double(is_set ? std::bit_cast<float>(low) : field.default_value_float()));
        case FieldType::CPPTYPE_BOOL:
            return fmt::format("{}", is_set ? given.bits != 0 : field.default_value_bool());
        case FieldType::CPPTYPE_ENUM:
            return enum_json(field,
                             is_set ? static_cast<int>(low) : field.default_value_enum()->number());
        case FieldType::CPPTYPE_STRING:
        case FieldType::CPPTYPE_MESSAGE:
            break;
    }
    return {};
}

Result<std::string> time_of(JsonForm form, WireFields fields) {
    const auto seconds = static_cast<std::int64_t>(last_numbered(fields, 1).bits);
    const std::int64_t nanos = static_cast<std::int32_t>(last_numbered(fields, 2).bits);
    const bool is_negative = seconds < 0 || nanos < 0;
    if (form == JsonForm::timestamp) {
        if (const auto text = date_time_text(seconds, nanos)) {
            return *text + 'Z';
        }
    } else if (seconds >= -kDurationSecondsMax && seconds <= kDurationSecondsMax &&
               std::abs(nanos) < kNanosPerSecond && !(is_negative && (seconds > 0 || nanos > 0))) {
        return fmt::format("{}{}{}s", is_negative ? "-" : "", std::abs(seconds),
                           fraction_text(std::abs(nanos)));
    }
    return fail(Errc::malformed,
                fmt::format("{} seconds and {} nanoseconds are out of range", seconds, nanos));
}

std::string paths_of(WireFields fields) {
    std::string text;
    for (const WireField& path : fields) {
        text += text.empty() ? "" : ",";
        text += usual_json_name(path.bytes);
    }
    return text;
}

// The readable form of the types that Kafka Connect's converter uses for decimals and dates.
std::optional<std::string> readable_message(const pb::Descriptor& type, WireFields fields) {
    const auto number = [fields](int at) {
        return static_cast<std::int32_t>(last_numbered(fields, at).bits);
    };
    if (type.full_name() == "confluent.type.Decimal") {
        return decimal_text(last_numbered(fields, 1).bytes, number(3));
    }
    if (type.full_name() == "google.type.Date") {
        return fmt::format(R"("{:04}-{:02}-{:02}")", number(1), number(2), number(3));
    }
    return std::nullopt;
}

class MessageReader {
 public:
    explicit MessageReader(const DecodeOptions& options)
        : x_is_readable(options.style == JsonStyle::readable),
          x_keeps_names(x_is_readable || options.keeps_field_names),
          x_json(options.bytes_max) {}

    Result<std::string> run(const pb::Descriptor& type, std::string_view payload) {
        const WireField whole{.bytes = payload};
        return x_json.finish(print_message(type, {&whole, 1}));
    }

 private:
    // A message that occurs several times in a single field is the merger of those pieces.
    Result<std::vector<WireField>> fields_of(const pb::Descriptor& type, WireFields pieces) {
        std::vector<WireField> fields;
        for (const WireField& piece : pieces) {
            TRY(scan_fields(piece.bytes, x_json, fields));
        }
        for (const WireField& one : fields) {
            const FieldType* const field = type.FindFieldByNumber(one.number);
            if (field != nullptr && one.type != wire_type_of(*field) &&
                !(one.type == WireType::sized && field->is_packable())) {
                TRY(x_json.enter(field->name()));
                return fail(Errc::malformed,
                            fmt::format("expected {}, but found the wire type {}",
                                        field->type_name(), static_cast<int>(one.type)));
            }
        }
        drop_replaced(type, fields);
        return fields;
    }

    Status print_message(const pb::Descriptor& type, WireFields pieces) {
        std::vector<WireField> fields = TRY(fields_of(type, pieces));
        switch (const JsonForm form = json_form_of(type)) {
            case JsonForm::first_field:
                return print_only(type.FindFieldByNumber(1), fields);
            case JsonForm::value:
                return print_only(
                    fields.empty() ? nullptr : type.FindFieldByNumber(fields.back().number),
                    fields);
            case JsonForm::timestamp:
            case JsonForm::duration:
                // People are shown the numbers of a time that is out of range.
                if (const auto text = time_of(form, fields); text || !x_is_readable) {
                    return print_string(TRY(text));
                }
                break;
            case JsonForm::field_mask:
                return print_string(paths_of(fields));
            case JsonForm::any:
                return print_any(type, last_numbered(fields, 1).bytes, last_numbered(fields, 2));
            case JsonForm::object:
                break;
        }
        if (const auto text = x_is_readable ? readable_message(type, fields) : std::nullopt) {
            x_json.out() += *text;
            return {};
        }
        x_json.out() += '{';
        TRY(print_members(type, fields));
        x_json.out() += '}';
        return {};
    }

    // The fields that are printed, or missed, if the payload lacks them.
    const std::vector<WireField>& absent_fields(const pb::Descriptor& type) {
        const auto [found, is_new] = x_absent.try_emplace(&type);
        for (int at = 0; is_new && at < type.field_count(); ++at) {
            const FieldType& field = *type.field(at);
            const bool is_omitted = x_is_readable ? field.has_presence()
                                                  : field.containing_oneof() != nullptr ||
                                                        field.message_type() != nullptr;
            if (!field.is_optional() || !is_omitted) {
                found->second.push_back({.number = field.number()});
            }
        }
        return found->second;
    }

    Status print_members(const pb::Descriptor& type, std::vector<WireField>& fields) {
        const std::vector<WireField>& absent = absent_fields(type);
        TRY(x_json.spend(absent.size()));
        fields.insert(fields.begin(), absent.begin(), absent.end());
        sort_by_number(fields);
        for (WireFields rest = fields; !rest.empty();) {
            const WireFields same = take_same_number(rest);
            if (const FieldType* const field = type.FindFieldByNumber(same[0].number)) {
                const bool has_json_name = !x_keeps_names && unicode::is_utf8(field->json_name());
                TRY(x_json.enter_member(has_json_name ? field->json_name() : field->name()));
                TRY(print_field(*field, same.subspan(same[0].type == WireType::absent ? 1 : 0)));
                x_json.leave();
            } else if (x_is_readable) {
                TRY(print_unknown_field(same, x_json));
            }
        }
        return {};
    }

    // Prints one field in the place of its message.
    Status print_only(const FieldType* field, std::vector<WireField>& fields,
                      std::string_view name = {}) {
        if (field == nullptr) {
            x_json.out() += "null";
            return {};
        }
        std::erase_if(fields,
                      [field](const WireField& one) { return one.number != field->number(); });
        TRY(x_json.enter(name));
        TRY(print_field(*field, fields));
        x_json.leave();
        return {};
    }

    Status print_any(const pb::Descriptor& any, std::string_view url, const WireField& content) {
        if (url.empty() && content.bytes.empty()) {
            x_json.out() += "{}";
            return {};
        }
        x_json.out() += R"({"@type":)";
        TRY(print_string(url));
        const pb::Descriptor* const type = type_at_url(any, url);
        if (type != nullptr && json_form_of(*type) == JsonForm::object) {
            std::vector<WireField> fields = TRY(fields_of(*type, {&content, 1}));
            TRY(print_members(*type, fields));
        } else {
            TRY(x_json.enter_member("value"));
            TRY(type != nullptr ? print_message(*type, {&content, 1}) : print_bytes(content.bytes));
            x_json.leave();
        }
        x_json.out() += '}';
        return {};
    }

    Status print_field(const FieldType& field, WireFields given) {
        if (field.is_map()) {
            return print_map(*field.message_type(), given);
        }
        if (field.is_repeated()) {
            return print_list(field, given);
        }
        if (field.is_required() && given.empty()) {
            return fail(Errc::malformed, "it is required, but missing");
        }
        return print_single(field, given);
    }

    Status print_map(const pb::Descriptor& entry_type, WireFields entries) {
        x_json.out() += '{';
        for (const WireField& entry : entries) {
            std::vector<WireField> fields = TRY(fields_of(entry_type, {&entry, 1}));
            const WireField key = last_numbered(fields, 1);
            x_json.separate();
            if (entry_type.map_key()->type() == FieldType::TYPE_STRING) {
                TRY(print_string(key.bytes));
            } else {
                x_json.out() += '"' + number_json(*entry_type.map_key(), key) + '"';
            }
            x_json.out() += ':';
            TRY(print_only(entry_type.map_value(), fields, key.bytes));
        }
        x_json.out() += '}';
        return {};
    }

    Status print_list(const FieldType& field, WireFields given) {
        const WireType type = wire_type_of(field);
        std::size_t position = 0;
        x_json.out() += '[';
        for (const WireField& one : given) {
            if (one.type == type) {
                TRY(print_item(field, one, position++));
                continue;
            }
            for (std::string_view packed = one.bytes; !packed.empty();) {
                const std::uint64_t bits = TRY(take_number(packed, type));
                TRY(print_item(field, {.type = type, .bits = bits}, position++));
            }
        }
        x_json.out() += ']';
        return {};
    }

    Status print_item(const FieldType& field, const WireField& item, std::size_t position) {
        x_json.separate();
        TRY(x_json.enter_item(position));
        TRY(print_single(field, {&item, 1}));
        x_json.leave();
        return {};
    }

    Status print_single(const FieldType& field, WireFields given) {
        if (field.message_type() != nullptr) {
            return print_message(*field.message_type(), given);
        }
        if (field.cpp_type() == FieldType::CPPTYPE_STRING) {
            const std::string_view bytes =
                given.empty() ? field.default_value_string() : given.back().bytes;
            return field.type() == FieldType::TYPE_BYTES ? print_bytes(bytes) : print_string(bytes);
        }
        const std::string text = number_json(field, given.empty() ? WireField() : given.back());
        const bool is_wide = field.cpp_type() == FieldType::CPPTYPE_INT64 ||
                             field.cpp_type() == FieldType::CPPTYPE_UINT64;
        x_json.out() += is_wide && !x_is_readable ? '"' + text + '"' : text;
        return {};
    }

    Status print_bytes(std::string_view bytes) {
        TRY(x_json.expect(0, bytes.size()));
        x_json.out() += '"' + to_base64(bytes) + '"';
        return {};
    }

    Status print_string(std::string_view text) {
        TRY(x_json.expect(0, text.size()));
        if (!unicode::is_utf8(text)) {
            return fail(Errc::malformed, "the string is not UTF-8");
        }
        (x_is_readable ? append_json_string : append_as_gson)(x_json.out(), text);
        return {};
    }

    bool x_is_readable;
    bool x_keeps_names;
    Conversion x_json;
    std::map<const pb::Descriptor*, std::vector<WireField>> x_absent;
};

}  // namespace

Result<std::string> read_message(const pb::Descriptor& type, std::string_view payload,
                                 const DecodeOptions& options) {
    return MessageReader(options).run(type, payload);
}

}  // namespace millrace::registry::protobuf
