// From the JSON of proto3 to Protobuf's binary encoding. Fields are written in the order of their
// numbers and without zeros, as the libraries do, so that equal keys have equal bytes.
#include <fmt/format.h>

#include <deque>
#include <map>
#include <utility>

#include "lib/base/base64.h"
#include "registry/protobuf/message_codec.h"
#include "registry/schema/binary.h"
#include "registry/schema/value_text.h"

namespace millrace::registry::protobuf {
namespace {

Result<std::uint64_t> integer_bits(const FieldType& field, const OrderedJson& value) {
    const FieldType::CppType type = field.cpp_type();
    const std::string digits = whole_digits(value);
    if (type == FieldType::CPPTYPE_UINT32 || type == FieldType::CPPTYPE_UINT64) {
        const auto number = parse_integer<std::uint64_t>(digits);
        if (number && (type == FieldType::CPPTYPE_UINT64 || *number <= UINT32_MAX)) {
            return *number;
        }
    } else if (const auto number = parse_integer<std::int64_t>(digits);
               number &&
               (type == FieldType::CPPTYPE_INT64 || std::in_range<std::int32_t>(*number))) {
        return is_zigzag(field) ? to_zigzag(*number) : static_cast<std::uint64_t>(*number);
    }
    return wrong_value(field.type_name(), value);
}

Result<std::uint64_t> enum_bits(const FieldType& field, const OrderedJson& value) {
    const pb::EnumDescriptor& type = *field.enum_type();
    if (value.kind == OrderedJson::Kind::null && is_null_value(field)) {
        return 0U;
    }
    if (const pb::EnumValueDescriptor* const named = type.FindValueByName(value.text)) {
        return static_cast<std::uint64_t>(named->number());
    }
    const auto number = parse_integer<std::int32_t>(whole_digits(value));
    if (number && (type.file()->syntax() == pb::FileDescriptor::SYNTAX_PROTO3 ||
                   type.FindValueByNumber(*number) != nullptr)) {
        return static_cast<std::uint64_t>(*number);
    }
    return wrong_value("a value of the enum " + type.full_name(), value);
}

// For all types but strings, bytes and messages. Each may stand in quotes.
Result<std::uint64_t> number_bits(const FieldType& field, const OrderedJson& value) {
    if (value.is_string() && value.text.find_first_not_of("0123456789+-.eE") == std::string::npos) {
        if (const auto unquoted = read_ordered_json(value.text)) {
            return number_bits(field, *unquoted);
        }
    }
    if (field.type() == FieldType::TYPE_BOOL) {
        if (value.text != "true" && value.text != "false") {
            return wrong_value("true or false", value);
        }
        return value.text == "true" ? 1U : 0U;
    }
    if (field.type() == FieldType::TYPE_FLOAT || field.type() == FieldType::TYPE_DOUBLE) {
        return real_bits(value, field.type() == FieldType::TYPE_FLOAT ? 4 : 8);
    }
    return field.enum_type() != nullptr ? enum_bits(field, value) : integer_bits(field, value);
}

Result<std::string> sized_content(const FieldType& field, const OrderedJson& value) {
    if (field.type() == FieldType::TYPE_STRING) {
        // Java's parser takes the text of a number or a boolean too.
        if (value.is_array() || value.is_object() || value.kind == OrderedJson::Kind::null) {
            return wrong_value("string", value);
        }
        return value.text;
    }
    auto bytes = value.text.find_first_of("-_") == std::string::npos ? from_base64(value.text)
                                                                     : from_base64_url(value.text);
    if (!value.is_string() || !bytes) {
        return wrong_value("bytes in Base64", value);
    }
    return std::move(*bytes);
}

Result<SecondsAndNanos> duration_in(const OrderedJson& value) {
    std::string text = value.text;
    const std::int64_t nanos = take_nanos(text);
    const auto seconds = parse_integer<std::int64_t>(text.substr(0, text.size() - 1));
    if (!value.text.ends_with('s') || !seconds || *seconds < -kDurationSecondsMax ||
        *seconds > kDurationSecondsMax) {
        return wrong_value(R"(a duration such as "1.5s")", value);
    }
    return SecondsAndNanos{*seconds, text.starts_with('-') ? -nanos : nanos};
}

// The member of google.protobuf.Value that holds such JSON.
int value_member_for(const OrderedJson& value) {
    switch (value.kind) {
        case OrderedJson::Kind::null:
            return 1;
        case OrderedJson::Kind::integer:
        case OrderedJson::Kind::real:
            return 2;
        case OrderedJson::Kind::string:
            return 3;
        case OrderedJson::Kind::boolean:
            return 4;
        case OrderedJson::Kind::object:
            return 5;
        case OrderedJson::Kind::array:
            break;
    }
    return 6;
}

bool leaves_unset(const FieldType& field, const OrderedJson& value) {
    const bool holds_null =
        is_null_value(field) ||
        (field.message_type() != nullptr && json_form_of(*field.message_type()) == JsonForm::value);
    return value.kind == OrderedJson::Kind::null && (field.is_repeated() || !holds_null);
}

// The JSON object for the readable form of a decimal or a date. It is empty for anything else.
std::string fields_of_readable(const pb::Descriptor& type, const OrderedJson& value) {
    if (type.full_name() == "confluent.type.Decimal") {
        const std::int32_t scale = scale_of(value.text);
        const auto bytes = decimal_bytes(value.text, scale);
        return bytes ? fmt::format(R"({{"value":"{}","scale":{}}})", to_base64(*bytes), scale) : "";
    }
    const auto parts = split_text(value.text, '-', 3);
    const auto part = [&](std::size_t at) { return parse_integer<std::uint16_t>(parts[at]); };
    return type.full_name() == "google.type.Date" && parts.size() == 3 && part(0) &&
                   part(1).value_or(UINT16_MAX) <= 12 && part(2).value_or(UINT16_MAX) <= 31
               ? fmt::format(R"({{"year":{},"month":{},"day":{}}})", *part(0), *part(1), *part(2))
               : "";
}

class MessageWriter {
 public:
    Result<std::string> run(const pb::Descriptor& type, const OrderedJson& value) {
        return x_data.finish(write_content(type, value));
    }

 private:
    struct FieldIndex {
        std::map<std::string_view, const FieldType*> by_json_name;
        std::vector<const FieldType*> required;
    };
    using Members = std::map<int, const OrderedJson*>;  // by the number of the field

    void write_tag(int number, WireType type) {
        append_varint(x_data.out(),
                      static_cast<std::uint64_t>(number) << 3 | static_cast<std::uint64_t>(type));
    }

    void write_bits(WireType type, std::uint64_t bits) {
        if (type == WireType::varint) {
            append_varint(x_data.out(), bits);
        } else {
            append_little_endian(x_data.out(), bits, type == WireType::fixed32 ? 4 : 8);
        }
    }

    // Returns the start of the content, which `end_sized` needs.
    std::size_t begin_sized(int number) {
        write_tag(number, WireType::sized);
        return x_data.out().size();
    }

    void end_sized(std::size_t start) {
        std::string size;
        append_varint(size, x_data.out().size() - start);
        x_data.out().insert(start, size);
    }

    void write_sized(int number, std::string_view bytes) {
        write_tag(number, WireType::sized);
        append_varint(x_data.out(), bytes.size());
        x_data.out() += bytes;
    }

    Status write_content(const pb::Descriptor& type, const OrderedJson& value) {
        switch (json_form_of(type)) {
            case JsonForm::first_field:
                return write_member(type, 1, value, {});
            case JsonForm::value:
                return write_member(type, value_member_for(value), value, {});
            case JsonForm::timestamp:
            case JsonForm::duration:
                return value.is_object() ? write_object(type, value, nullptr)
                                         : write_time(type, value);
            case JsonForm::field_mask:
                return write_paths(value);
            case JsonForm::any:
                return write_any(type, value);
            case JsonForm::object:
                break;
        }
        const std::string fields = value.is_object() ? "" : fields_of_readable(type, value);
        if (fields.empty()) {
            return write_object(type, value, nullptr);
        }
        return write_object(type, x_spelled.emplace_back(TRY(read_ordered_json(fields))), nullptr);
    }

    Status write_time(const pb::Descriptor& type, const OrderedJson& value) {
        const auto time = json_form_of(type) == JsonForm::duration ? TRY(duration_in(value))
                                                                   : instant_in(value.text);
        if (!time) {
            return wrong_value(R"(a time such as "2026-01-31T12:34:56Z")", value);
        }
        for (const auto& [number, part] :
             {std::pair(1, time->seconds), std::pair(2, time->nanos)}) {
            if (part != 0) {
                write_tag(number, WireType::varint);
                write_bits(WireType::varint, static_cast<std::uint64_t>(part));
            }
        }
        return {};
    }

    Status write_paths(const OrderedJson& value) {
        if (!value.is_string()) {
            return wrong_value("a string of paths", value);
        }
        std::string path;
        for (const char c : value.text + ',') {
            if (c != ',') {
                path += c >= 'A' && c <= 'Z' ? '_' + lower_case({&c, 1}) : std::string(1, c);
            } else if (!path.empty()) {
                write_sized(1, std::exchange(path, {}));
            }
        }
        return {};
    }

    Status write_any(const pb::Descriptor& any, const OrderedJson& value) {
        if (value.is_object() && value.children.empty()) {
            return {};
        }
        const OrderedJson* const url = value.find("@type");
        const pb::Descriptor* const type = url == nullptr ? nullptr : type_at_url(any, url->text);
        const OrderedJson* const content =
            value.children.size() == 2 ? value.find("value") : nullptr;
        if (type == nullptr && url != nullptr && content != nullptr) {
            TRY(write_member(any, 1, *url, url->key));
            return write_member(any, 2, *content, content->key);
        }
        if (type == nullptr) {
            return fail(Errc::malformed,
                        "@type must name a message of the schema or of its imports");
        }
        write_sized(1, url->text);
        const std::size_t start = begin_sized(2);
        if (json_form_of(*type) == JsonForm::object) {
            TRY(write_object(*type, value, url));
        } else if (content != nullptr) {
            TRY(write_content(*type, *content));
        } else {
            return fail(Errc::malformed,
                        "a well-known type needs exactly the members @type and value");
        }
        end_sized(start);
        return {};
    }

    const FieldIndex& index_of(const pb::Descriptor& type) {
        const auto [found, is_new] = x_indexes.try_emplace(&type);
        for (int at = 0; is_new && at < type.field_count(); ++at) {
            found->second.by_json_name.emplace(type.field(at)->json_name(), type.field(at));
            if (type.field(at)->is_required()) {
                found->second.required.push_back(type.field(at));
            }
        }
        return found->second;
    }

    Result<Members> members_of(const pb::Descriptor& type, const OrderedJson& object,
                               const OrderedJson* ignored) {
        const auto& by_json_name = index_of(type).by_json_name;
        Members members;
        Members taken;  // a oneof counts under the number of its first member
        for (const OrderedJson& member : object.children) {
            if (&member == ignored) {
                continue;
            }
            TRY(x_data.enter(member.key));
            const auto named = by_json_name.find(member.key);
            const FieldType* const field =
                named != by_json_name.end() ? named->second : type.FindFieldByName(member.key);
            if (field == nullptr) {
                return fail(Errc::malformed,
                            "the message " + type.full_name() + " has no such field");
            }
            if (!leaves_unset(*field, member)) {
                const pb::OneofDescriptor* const oneof = field->containing_oneof();
                const auto [other, is_first] =
                    taken.emplace((oneof != nullptr ? oneof->field(0) : field)->number(), &member);
                if (!is_first) {
                    return fail(Errc::malformed, "it cannot be set together with " +
                                                     unicode::excerpt(other->second->key));
                }
                members.emplace(field->number(), &member);
            }
            x_data.leave();
        }
        return members;
    }

    Status write_object(const pb::Descriptor& type, const OrderedJson& object,
                        const OrderedJson* ignored) {
        if (!object.is_object()) {
            return wrong_value("an object for the message " + type.full_name(), object);
        }
        const Members members = TRY(members_of(type, object, ignored));
        for (const FieldType* const field : index_of(type).required) {
            if (!members.contains(field->number())) {
                TRY(x_data.enter(field->name()));
                return fail(Errc::malformed, "it is required, but missing");
            }
        }
        for (const auto& [number, member] : members) {
            TRY(write_member(type, number, *member, member->key));
        }
        return {};
    }

    Status write_member(const pb::Descriptor& type, int number, const OrderedJson& value,
                        std::string_view name) {
        const FieldType* const field = type.FindFieldByNumber(number);
        if (field == nullptr) {
            return wrong_value(type.full_name(), value);
        }
        TRY(x_data.enter(name));
        if (field->is_repeated()) {
            TRY(field->is_map() ? write_map(*field, value) : write_list(*field, value));
        } else {
            TRY(write_single(*field, value));
        }
        x_data.leave();
        return {};
    }

    Status write_map(const FieldType& field, const OrderedJson& object) {
        if (!object.is_object()) {
            return wrong_value("an object", object);
        }
        for (const OrderedJson& member : object.children) {
            const OrderedJson key{.kind = OrderedJson::Kind::string, .text = member.key};
            const std::size_t start = begin_sized(field.number());
            TRY(write_member(*field.message_type(), 1, key, member.key));
            TRY(write_member(*field.message_type(), 2, member, member.key));
            end_sized(start);
        }
        return {};
    }

    Status write_list(const FieldType& field, const OrderedJson& array) {
        if (!array.is_array()) {
            return wrong_value("an array", array);
        }
        const bool is_packed = field.is_packed() && !array.children.empty();
        const std::size_t start = is_packed ? begin_sized(field.number()) : 0;
        for (std::size_t at = 0; at < array.children.size(); ++at) {
            TRY(x_data.enter_item(at));
            if (is_packed) {
                write_bits(wire_type_of(field), TRY(number_bits(field, array.children[at])));
            } else {
                TRY(write_single(field, array.children[at]));
            }
            x_data.leave();
        }
        if (is_packed) {
            end_sized(start);
        }
        return {};
    }

    Status write_single(const FieldType& field, const OrderedJson& value) {
        const WireType type = wire_type_of(field);
        const bool writes_zero =
            field.has_presence() || field.is_repeated() || is_map_entry(*field.containing_type());
        if (type == WireType::group) {
            write_tag(field.number(), type);
            TRY(write_content(*field.message_type(), value));
            write_tag(field.number(), WireType::group_end);
        } else if (field.message_type() != nullptr) {
            const std::size_t start = begin_sized(field.number());
            TRY(write_content(*field.message_type(), value));
            end_sized(start);
        } else if (type == WireType::sized) {
            const std::string bytes = TRY(sized_content(field, value));
            if (writes_zero || !bytes.empty()) {
                write_sized(field.number(), bytes);
            }
        } else {
            const std::uint64_t bits = TRY(number_bits(field, value));
            if (writes_zero || bits != 0) {
                write_tag(field.number(), type);
                write_bits(type, bits);
            }
        }
        return {};
    }

    Conversion x_data;
    std::deque<OrderedJson> x_spelled;  // the place of an error points into them
    std::map<const pb::Descriptor*, FieldIndex> x_indexes;
};

}  // namespace

Result<std::string> write_message(const pb::Descriptor& type, std::string_view json) {
    const OrderedJson value = TRY(read_record_json(json, Fractions::as_given));
    return MessageWriter().run(type, value);
}

}  // namespace millrace::registry::protobuf
