// From Avro's binary encoding to JSON.
#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <optional>
#include <utility>

#include "lib/base/base64.h"
#include "lib/base/bytes.h"
#include "lib/base/check.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"
#include "registry/avro/datum.h"
#include "registry/avro/model.h"
#include "registry/schema/binary.h"
#include "registry/schema/conversion.h"
#include "registry/schema/value_text.h"

namespace millrace::registry::avro {
namespace {

std::string readable_bytes(const Type& type, std::string_view bytes) {
    const auto scale = bytes.empty() ? std::nullopt : decimal_scale(type);
    if (auto text = scale ? decimal_text(bytes, *scale) : std::nullopt) {
        return std::move(*text);
    }
    if (property_text(type, "logicalType") == "uuid" && bytes.size() == 16) {
        const std::string hex = to_hex(as_bytes(bytes));
        return fmt::format(R"("{}-{}-{}-{}-{}")", hex.substr(0, 8), hex.substr(8, 4),
                           hex.substr(12, 4), hex.substr(16, 4), hex.substr(20));
    }
    return '"' + to_base64(bytes) + '"';
}

// Java's encoder writes a character above U+FFFF as two escaped surrogates.
std::string with_surrogates(std::string_view json) {
    std::string out;
    for (;;) {
        const auto wide = std::ranges::find_if(json, [](unsigned char c) { return c >= 0xf0; });
        out.append(json.begin(), wide);
        if (wide == json.end()) {
            return out;
        }
        const unicode::Character next = unicode::first_character({wide, json.end()});
        const std::uint32_t offset = next.code - 0x10000;
        out +=
            fmt::format("\\u{:04X}\\u{:04X}", 0xd800 + (offset >> 10), 0xdc00 + (offset & 0x3ff));
        json = {wide + next.length, json.end()};
    }
}

class DatumReader {
 public:
    DatumReader(std::string_view payload, const DecodeOptions& options)
        : x_rest(payload),
          x_is_readable(options.style == JsonStyle::readable),
          x_json(options.bytes_max) {}

    Result<std::string> run(const Type& type) {
        Status status =
            type.kind == Kind::bytes ? print_bytes(type, std::exchange(x_rest, {})) : read(type);
        if (status && !x_rest.empty()) {
            status =
                fail(Errc::malformed, fmt::format("the value is followed by {} more byte{}",
                                                  x_rest.size(), x_rest.size() == 1 ? "" : "s"));
        }
        if (status && !x_is_readable) {
            x_json.out() = with_surrogates(x_json.out());
        }
        return x_json.finish(status);
    }

 private:
    Status read(const Type& type) {
        std::string& out = x_json.out();
        switch (type.kind) {
            case Kind::null:
                out += "null";
                return {};
            case Kind::boolean:
                return read_boolean();
            case Kind::int32:
            case Kind::int64:
                return read_integer(type);
            case Kind::float32: {
                const auto bits = static_cast<std::uint32_t>(TRY(take_little_endian(x_rest, 4)));
                out += real_json(shortest_double(std::bit_cast<float>(bits)));
                return {};
            }
            case Kind::float64:
                out += real_json(std::bit_cast<double>(TRY(take_little_endian(x_rest, 8))));
                return {};
            case Kind::bytes:
                return print_bytes(type, TRY(take_sized()));
            case Kind::fixed:
                return print_bytes(type,
                                   TRY(take_bytes(x_rest, static_cast<std::uint64_t>(type.size))));
            case Kind::string:
                append_json_string(out, TRY(take_string()));
                return {};
            case Kind::enumeration:
                append_json_string(out, type.symbols[TRY(take_choice(type, type.symbols.size()))]);
                return {};
            case Kind::record:
                return read_record(type);
            case Kind::array:
            case Kind::map:
                return read_blocks(type);
            case Kind::union_of:
                return read_branch(*type.parts[TRY(take_choice(type, type.parts.size()))]);
            case Kind::unresolved:
                break;
        }
        UNREACHABLE();
    }

    Result<std::int64_t> take_long() { return from_zigzag(TRY(take_varint(x_rest))); }

    Result<std::size_t> take_choice(const Type& type, std::size_t count) {
        const std::int64_t index = TRY(take_long());
        if (index < 0 || std::cmp_greater_equal(index, count)) {
            return fail(Errc::malformed, fmt::format("the {} has no member with the index {}",
                                                     type.describe(), index));
        }
        return static_cast<std::size_t>(index);
    }

    Result<std::string_view> take_sized() {
        const std::int64_t size = TRY(take_long());
        if (size < 0) {
            return fail(Errc::malformed, fmt::format("the length {} is negative", size));
        }
        return take_bytes(x_rest, static_cast<std::uint64_t>(size));
    }

    Result<std::string_view> take_string() {
        const std::string_view text = TRY(take_sized());
        TRY(x_json.expect(0, text.size()));
        if (!unicode::is_utf8(text)) {
            return fail(Errc::malformed, "the string is not UTF-8");
        }
        return text;
    }

    Status read_boolean() {
        const std::uint64_t byte = TRY(take_little_endian(x_rest, 1));
        if (byte > 1) {
            return fail(Errc::malformed, fmt::format("{} is not a boolean", byte));
        }
        x_json.out() += byte == 1 ? "true" : "false";
        return {};
    }

    Status read_integer(const Type& type) {
        const std::int64_t number = TRY(take_long());
        if (type.kind == Kind::int32 && !std::in_range<std::int32_t>(number)) {
            return fail(Errc::malformed, fmt::format("{} is too large for an int", number));
        }
        x_json.out() += x_is_readable ? readable_integer(type, number) : std::to_string(number);
        return {};
    }

    Status print_bytes(const Type& type, std::string_view bytes) {
        TRY(x_json.expect(0, bytes.size()));
        if (x_is_readable) {
            x_json.out() += readable_bytes(type, bytes);
        } else {
            append_json_string(x_json.out(), unicode::from_latin1(bytes));
        }
        return {};
    }

    Status read_record(const Type& type) {
        x_json.out() += '{';
        for (const Field& field : type.fields) {
            TRY(x_json.enter_member(field.name));
            TRY(read(*field.type));
            x_json.leave();
        }
        x_json.out() += '}';
        return {};
    }

    // A negative count is followed by the size of the block in bytes.
    Result<std::uint64_t> take_block_count() {
        const std::int64_t given = TRY(take_long());
        auto count = static_cast<std::uint64_t>(given);
        if (given < 0) {
            count = 0 - count;
            TRY(take_long());
        }
        TRY(x_json.expect(count, 0));
        return count;
    }

    Status read_blocks(const Type& type) {
        const bool is_map = type.kind == Kind::map;
        x_json.out() += is_map ? '{' : '[';
        std::uint64_t left = TRY(take_block_count());
        for (std::size_t position = 0; left > 0; ++position) {
            if (is_map) {
                const std::string_view key = TRY(take_string());
                TRY(x_json.enter_member(key));
            } else {
                x_json.separate();
                TRY(x_json.enter_item(position));
            }
            TRY(read(*type.parts[0]));
            x_json.leave();
            if (--left == 0) {
                left = TRY(take_block_count());
            }
        }
        x_json.out() += is_map ? '}' : ']';
        return {};
    }

    // Confluent's formatter does not name the branch of a union that is the whole schema.
    Status read_branch(const Type& branch) {
        if (x_is_readable || branch.kind == Kind::null || x_json.depth() == 0) {
            return read(branch);
        }
        x_json.out() += '{';
        append_json_string(x_json.out(), branch_name(branch));
        x_json.out() += ':';
        TRY(read(branch));
        x_json.out() += '}';
        return {};
    }

    std::string_view x_rest;
    bool x_is_readable;
    Conversion x_json;
};

}  // namespace

Result<std::string> read_datum(const Type& type, std::string_view payload,
                               const DecodeOptions& options) {
    return DatumReader(payload, options).run(type);
}

}  // namespace millrace::registry::avro
