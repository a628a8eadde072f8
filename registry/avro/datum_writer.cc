// From JSON to Avro's binary encoding.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "lib/base/base64.h"
#include "lib/base/check.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"
#include "registry/avro/datum.h"
#include "registry/avro/model.h"
#include "registry/schema/binary.h"
#include "registry/schema/conversion.h"
#include "registry/schema/value_text.h"
#include "registry/state/content.h"

namespace millrace::registry::avro {
namespace {

// Whether the value is of the kind of JSON that stands for the type.
bool has_shape_of(const Type& type, const OrderedJson& value) {
    switch (type.kind) {
        case Kind::null:
            return value.kind == OrderedJson::Kind::null;
        case Kind::boolean:
            return value.kind == OrderedJson::Kind::boolean;
        case Kind::int32:
        case Kind::int64:
            return value.is_number() || time_in(type, value.text);
        case Kind::float32:
        case Kind::float64:
            return value.is_number() || real_bits(value, sizeof(double));
        case Kind::bytes:
        case Kind::fixed:
            return value.is_string() || (value.is_number() && decimal_scale(type));
        case Kind::string:
        case Kind::enumeration:
            return value.is_string();
        case Kind::record:
        case Kind::map:
            return value.is_object();
        case Kind::array:
            return value.is_array();
        case Kind::union_of:
        case Kind::unresolved:
            break;
    }
    return true;
}

// In Avro's JSON, each character stands for one byte.
Result<std::string> bytes_in(const OrderedJson& value) {
    std::string bytes;
    for (std::string_view rest = value.text; !rest.empty();) {
        const unicode::Character next = unicode::first_character(rest);
        if (next.code > 0xff) {
            return wrong_value(R"(bytes, as characters from \u0000 to \u00FF)", value);
        }
        bytes += static_cast<char>(next.code);
        rest.remove_prefix(next.length);
    }
    return bytes;
}

// The precision also shows most texts that were not meant as the bytes of a decimal.
Result<std::string> decimal_in(const Type& type, const OrderedJson& value, bool is_number) {
    constexpr std::int32_t kSizeMax = 64;
    const std::int32_t scale = *decimal_scale(type);
    const auto precision =
        parse_integer<std::size_t>(property_text(type, "precision").substr(0, 16));
    auto bytes = is_number ? decimal_bytes(value.text, scale) : TRY(bytes_in(value));
    if (!bytes) {
        return wrong_value(fmt::format("a number with {} places", scale), value);
    }
    const auto digits = decimal_text(*bytes, 0);
    if (precision > 0U && (digits ? trim_text(*digits, "-").size() > precision : is_number)) {
        return wrong_value(
            fmt::format(
                "a decimal of at most {} digits, as its bytes or as a number without quotes",
                *precision),
            value);
    }
    while (is_number && std::ssize(*bytes) < std::min(type.size, kSizeMax)) {
        bytes->insert(0, 1, (bytes->front() & 0x80) != 0 ? '\xff' : '\0');
    }
    return *std::move(bytes);
}

// Base64, or the text of a UUID.
Result<std::string> readable_bytes_in(const Type& type, const OrderedJson& value) {
    if (const auto id =
            property_text(type, "logicalType") == "uuid" ? parse_guid(value.text) : std::nullopt) {
        return std::string(id->begin(), id->end());
    }
    if (auto bytes = from_base64(value.text); bytes && value.text.size() % 4 == 0) {
        return *std::move(bytes);
    }
    return wrong_value("bytes in Base64", value);
}

class DatumWriter {
 public:
    explicit DatumWriter(const EncodeOptions& options) : x_options(options) {}

    Result<std::string> run(const Type& type, const OrderedJson& value) {
        return type.kind == Kind::bytes && has_shape_of(type, value)
                   ? bytes_of(type, value)
                   : x_data.finish(write(type, value));
    }

 private:
    Status write(const Type& type, const OrderedJson& value) {
        const bool is_real = type.kind == Kind::float32 || type.kind == Kind::float64;
        if (!is_real && !has_shape_of(type, value)) {
            return wrong_value(type.describe(), value);
        }
        TRY(x_data.spend(value.text.size() / 64));
        switch (type.kind) {
            case Kind::null:
                return {};
            case Kind::boolean:
                x_data.out() += value.text == "true" ? '\1' : '\0';
                return {};
            case Kind::int32:
            case Kind::int64:
                return write_integer(type, value);
            case Kind::float32:
            case Kind::float64: {
                const std::size_t size = type.kind == Kind::float32 ? 4 : 8;
                append_little_endian(x_data.out(), TRY(real_bits(value, size)), size);
                return {};
            }
            case Kind::bytes:
                write_sized(TRY(bytes_of(type, value)));
                return {};
            case Kind::string:
                write_sized(value.text);
                return {};
            case Kind::fixed:
                return write_fixed(type, value);
            case Kind::enumeration:
                return write_symbol(type, value);
            case Kind::record:
                return write_record(type, value);
            case Kind::array:
            case Kind::map:
                return write_block(type, value);
            case Kind::union_of:
                return write_union(type, value);
            case Kind::unresolved:
                break;
        }
        UNREACHABLE();
    }

    void doubt(const OrderedJson& value) {
        if (!x_options.style && x_options.doubt != nullptr && x_options.doubt->empty()) {
            const std::string text =
                value_excerpt(value) + " is taken as one byte for each character";
            *x_options.doubt = x_data.finish(fail(Errc::malformed, text)).error().message;
        }
    }

    Result<std::string> bytes_of(const Type& type, const OrderedJson& value) {
        const std::string& text = value.text;
        if (value.is_string() && (x_is_in_default || text.empty())) {
            return bytes_in(value);
        }
        const bool is_readable = x_options.style == JsonStyle::readable;
        if (decimal_scale(type)) {
            if (value.is_string() &&
                std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; })) {
                // As bytes, "12.34" is an amount of twelve digits.
                if (!x_options.style && text.contains('.') && decimal_bytes(text, scale_of(text))) {
                    return wrong_value("a number without quotes, or the property json.style",
                                       value);
                }
                doubt(value);
            }
            return decimal_in(type, value, is_readable || value.is_number());
        }
        auto readable = readable_bytes_in(type, value);
        if (is_readable ||
            (readable && type.kind == Kind::fixed && std::ssize(*readable) == type.size)) {
            return readable;
        }
        if (readable && type.kind == Kind::bytes) {
            doubt(value);
        }
        return bytes_in(value);
    }
    void write_long(std::int64_t number) { append_varint(x_data.out(), to_zigzag(number)); }
    void write_count(std::size_t count) { write_long(static_cast<std::int64_t>(count)); }
    void write_sized(std::string_view bytes) {
        write_count(bytes.size());
        x_data.out() += bytes;
    }

    Status write_integer(const Type& type, const OrderedJson& value) {
        const auto number = value.is_string() ? time_in(type, value.text)
                                              : parse_integer<std::int64_t>(whole_digits(value));
        if (!number || (type.kind == Kind::int32 && !std::in_range<std::int32_t>(*number))) {
            return wrong_value(type.describe(), value);
        }
        write_long(*number);
        return {};
    }

    Status write_fixed(const Type& type, const OrderedJson& value) {
        const std::string bytes = TRY(bytes_of(type, value));
        if (std::cmp_not_equal(bytes.size(), type.size)) {
            return wrong_value(fmt::format("{} bytes", type.size), value);
        }
        x_data.out() += bytes;
        return {};
    }

    Status write_symbol(const Type& type, const OrderedJson& value) {
        const std::int32_t position = type.position_of(value.text);
        if (position < 0) {
            return wrong_value("a symbol of the " + type.describe(), value);
        }
        write_long(position);
        return {};
    }

    Status write_record(const Type& type, const OrderedJson& object) {
        for (const OrderedJson& member : object.children) {
            if (!x_is_in_default && type.position_of(member.key) < 0) {
                TRY(x_data.enter(member.key));
                return fail(Errc::malformed, "the " + type.describe() + " has no such field");
            }
            TRY(x_data.spend(1));
        }
        for (const Field& field : type.fields) {
            TRY(x_data.enter(field.name));
            const OrderedJson* const given = object.find(field.name);
            if (given == nullptr && field.default_value == nullptr) {
                return fail(Errc::malformed, "it is missing, and has no default");
            }
            const bool was_in_default =
                std::exchange(x_is_in_default, x_is_in_default || given == nullptr);
            const Status written =
                write(*field.type, given != nullptr ? *given : *field.default_value);
            x_is_in_default = was_in_default;
            TRY(written);
            x_data.leave();
        }
        return {};
    }

    Status write_block(const Type& type, const OrderedJson& value) {
        if (!value.children.empty()) {
            write_count(value.children.size());
        }
        std::size_t position = 0;
        for (const OrderedJson& child : value.children) {
            if (type.kind == Kind::map) {
                write_sized(child.key);
                TRY(x_data.enter(child.key));
            } else {
                TRY(x_data.enter_item(position++));
            }
            TRY(write(*type.parts[0], child));
            x_data.leave();
        }
        write_count(0);
        return {};
    }

    Status write_union(const Type& type, const OrderedJson& value) {
        TRY(x_data.spend(type.parts.size() / 4));
        const auto fits = [&](const Type* branch) { return has_shape_of(*branch, value); };
        const bool is_bare = x_is_in_default || (x_options.style == JsonStyle::readable &&
                                                 std::ranges::any_of(type.parts, fits));
        if (!is_bare && value.is_object() && value.children.size() == 1) {
            for (std::size_t at = 0; at < type.parts.size(); ++at) {
                if (branch_name(*type.parts[at]) == value.children[0].key) {
                    write_count(at);
                    return write(*type.parts[at], value.children[0]);
                }
            }
        }
        return write_first_fit(type, value);
    }

    Status write_first_fit(const Type& type, const OrderedJson& value) {
        const std::size_t depth = x_data.depth();
        const std::size_t size = x_data.out().size();
        Status status;
        std::size_t attempts = 0;
        for (std::size_t at = 0; at < type.parts.size(); ++at) {
            if (has_shape_of(*type.parts[at], value)) {
                TRY(x_data.undo(depth, size));
                write_count(at);
                status = write(*type.parts[at], value);
                if (status || status.error().code == Errc::too_large) {
                    return status;
                }
                ++attempts;
            }
        }
        if (attempts == 1) {
            return status;
        }
        TRY(x_data.undo(depth, size));
        std::string names;
        for (std::size_t at = 0; at < type.parts.size() && names.size() <= 200; ++at) {
            names += (at == 0 ? "" : ", ") + branch_name(*type.parts[at]);
        }
        return fail(Errc::malformed, fmt::format("{} fits no branch of the union [{}]",
                                                 value_excerpt(value), unicode::excerpt(names)));
    }

    const EncodeOptions& x_options;
    Conversion x_data;
    bool x_is_in_default = false;  // a default never names the branch of a union
};

}  // namespace

Result<std::string> write_datum(const Type& type, std::string_view json,
                                const EncodeOptions& options) {
    const OrderedJson value = TRY(read_record_json(json, Fractions::as_given));
    return DatumWriter(options).run(type, value);
}

}  // namespace millrace::registry::avro
