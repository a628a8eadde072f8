#include "registry/protobuf/message_codec.h"

#include <fmt/format.h>
#include <google/protobuf/descriptor.pb.h>

#include <algorithm>
#include <utility>

namespace millrace::registry::protobuf {
namespace {

bool declares_fields(const pb::Descriptor& type, std::string_view payload) {
    Conversion work;
    std::vector<WireField> fields;
    const auto is_declared = [&](const WireField& one) {
        const FieldType* const field = type.FindFieldByNumber(one.number);
        return field != nullptr && (one.type == wire_type_of(*field) || field->is_packable());
    };
    return scan_fields(payload, work, fields) && std::ranges::all_of(fields, is_declared);
}

class ProtobufCodec final : public Codec {
 public:
    explicit ProtobufCodec(FileSet files) : x_files(std::move(files)) {}

    Result<std::string> decode(std::string_view payload, const MessageIndexes& indexes,
                               const DecodeOptions& options) const override {
        return read_message(*TRY(message_of(indexes, payload)), payload, options);
    }
    Result<std::string> encode(std::string_view json, const EncodeOptions& options) const override {
        return write_message(*TRY(message_of(options.indexes, "")), json);
    }
    std::string type_name(const MessageIndexes& indexes, std::string_view payload) const override {
        const auto type = message_of(indexes, payload);
        return type ? (*type)->full_name() : "";
    }

    Result<MessageIndexes> find_message(std::string_view full_name) const override {
        if (full_name.empty()) {
            return MessageIndexes{0};
        }
        const pb::Descriptor* type = x_files.pool->FindMessageTypeByName(std::string(full_name));
        if (type == nullptr || type->file() != &x_file || is_map_entry(*type)) {
            return fail(Errc::not_found,
                        fmt::format("the schema has no message {}; its first one is {}",
                                    unicode::excerpt(full_name), type_name({0}, "")));
        }
        MessageIndexes indexes;
        for (; type != nullptr; type = type->containing_type()) {
            const pb::Descriptor* const outer = type->containing_type();
            indexes.push_back(type->index());
            for (int at = 0; outer != nullptr && at < type->index(); ++at) {
                indexes.back() -= is_counted(*outer->nested_type(at), Count::written) ? 0 : 1;
            }
        }
        return MessageIndexes(indexes.rbegin(), indexes.rend());
    }

 private:
    // Which entries of maps an index counts. Java's reader and our writer count those that the text
    // spells out. Go counts all, and Java's writer with normalize.schemas none.
    enum class Count : std::uint8_t { written, all, none };

    bool is_counted(const pb::Descriptor& type, Count count) const {
        return count == Count::all || !is_map_entry(type) ||
               (count == Count::written && !x_files.implied_entries.contains(type.full_name()));
    }

    const pb::Descriptor* message_at(const MessageIndexes& indexes, Count count) const {
        const std::int32_t first = indexes.empty() ? 0 : indexes[0];
        const auto* type =
            first < x_file.message_type_count() ? x_file.message_type(first) : nullptr;
        for (std::size_t level = 1; level < indexes.size() && type != nullptr; ++level) {
            const pb::Descriptor& outer = *std::exchange(type, nullptr);
            for (int at = 0, seen = 0; at < outer.nested_type_count() && type == nullptr; ++at) {
                if (is_counted(*outer.nested_type(at), count) && seen++ == indexes[level]) {
                    type = outer.nested_type(at);
                }
            }
        }
        return type != nullptr && is_map_entry(*type) ? nullptr : type;
    }

    // Another count than Java's wins only if the payload shows that it was meant.
    Result<const pb::Descriptor*> message_of(const MessageIndexes& indexes,
                                             std::string_view payload) const {
        const pb::Descriptor* type = nullptr;
        for (const Count count : {Count::written, Count::all, Count::none}) {
            const pb::Descriptor* const other = message_at(indexes, count);
            if (type == nullptr ||
                (other != nullptr && other != type && !declares_fields(*type, payload) &&
                 declares_fields(*other, payload))) {
                type = other;
            }
        }
        if (type == nullptr) {
            return fail(Errc::malformed,
                        fmt::format("the schema has no message with the indexes [{}]",
                                    fmt::join(indexes, ", ")));
        }
        return type;
    }

    FileSet x_files;
    const pb::FileDescriptor& x_file = file_of_records(*x_files.root);
};

}  // namespace

JsonForm json_form_of(const pb::Descriptor& type) {
    constexpr std::pair<pb::Descriptor::WellKnownType, JsonForm> kForms[] = {
        {pb::Descriptor::WELLKNOWNTYPE_UNSPECIFIED, JsonForm::object},
        {pb::Descriptor::WELLKNOWNTYPE_VALUE, JsonForm::value},
        {pb::Descriptor::WELLKNOWNTYPE_TIMESTAMP, JsonForm::timestamp},
        {pb::Descriptor::WELLKNOWNTYPE_DURATION, JsonForm::duration},
        {pb::Descriptor::WELLKNOWNTYPE_FIELDMASK, JsonForm::field_mask},
        {pb::Descriptor::WELLKNOWNTYPE_ANY, JsonForm::any},
    };
    for (const auto& [known, form] : kForms) {
        if (type.well_known_type() == known) {
            return form;
        }
    }
    return type.FindFieldByNumber(1) != nullptr ? JsonForm::first_field : JsonForm::object;
}

WireType wire_type_of(const FieldType& field) {
    const FieldType::Type type = field.type();
    if (type == FieldType::TYPE_DOUBLE || type == FieldType::TYPE_FIXED64 ||
        type == FieldType::TYPE_SFIXED64) {
        return WireType::fixed64;
    }
    if (type == FieldType::TYPE_FLOAT || type == FieldType::TYPE_FIXED32 ||
        type == FieldType::TYPE_SFIXED32) {
        return WireType::fixed32;
    }
    if (type == FieldType::TYPE_GROUP) {
        return WireType::group;
    }
    return FieldType::IsTypePackable(type) ? WireType::varint : WireType::sized;
}

bool is_map_entry(const pb::Descriptor& type) {
    return type.options().map_entry();
}

bool is_zigzag(const FieldType& field) {
    return field.type() == FieldType::TYPE_SINT32 || field.type() == FieldType::TYPE_SINT64;
}

bool is_null_value(const FieldType& field) {
    return field.enum_type() != nullptr &&
           field.enum_type()->full_name() == "google.protobuf.NullValue";
}

const pb::Descriptor* type_at_url(const pb::Descriptor& any, std::string_view url) {
    return any.file()->pool()->FindMessageTypeByName(std::string(url.substr(url.rfind('/') + 1)));
}

std::shared_ptr<const Codec> codec_of(FileSet files) {
    return std::make_shared<const ProtobufCodec>(std::move(files));
}

}  // namespace millrace::registry::protobuf
