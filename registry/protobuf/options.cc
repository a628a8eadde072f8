#include "registry/protobuf/options.h"

#include <fmt/format.h>
#include <google/protobuf/stubs/strutil.h>
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <memory>

#include "registry/protobuf/budget.h"
#include "registry/protobuf/library.h"

namespace millrace::registry::protobuf {
namespace {

Result<std::string> message_value(const pb::Message& message);

Result<std::vector<const pb::FieldDescriptor*>> set_fields(const pb::Message& message) {
    const pb::UnknownFieldSet& unknown = message.GetReflection()->GetUnknownFields(message);
    if (!unknown.empty()) {
        return fail(Errc::unsupported,
                    fmt::format("no imported file defines the value of number {} in {}; import the "
                                "file that does, or remove the option",
                                unknown.field(0).number(), message.GetTypeName()));
    }
    std::vector<const pb::FieldDescriptor*> fields;
    message.GetReflection()->ListFields(message, &fields);
    return fields;
}

// The index is -1 for a field that is not repeated.
Result<std::string> field_value(const pb::Message& message, const pb::FieldDescriptor* field,
                                int index) {
    const pb::Reflection& reflection = *message.GetReflection();
    if (field->message_type() != nullptr) {
        return message_value(index < 0 ? reflection.GetMessage(message, field)
                                       : reflection.GetRepeatedMessage(message, field, index));
    }
    if (field->cpp_type() == pb::FieldDescriptor::CPPTYPE_STRING) {
        return string_literal(index < 0 ? reflection.GetString(message, field)
                                        : reflection.GetRepeatedString(message, field, index),
                              field->type() == pb::FieldDescriptor::TYPE_BYTES);
    }
    std::string text;
    pb::TextFormat::PrintFieldValueToString(message, field, index, &text);
    return text == "-0" ? "-0.0" : text;  // the integer would lose its sign
}

Result<std::vector<std::string>> field_values(const pb::Message& message,
                                              const pb::FieldDescriptor* field) {
    const int end = field->is_repeated() ? message.GetReflection()->FieldSize(message, field) : 0;
    std::vector<std::string> values;
    std::size_t bytes = 0;
    for (int i = field->is_repeated() ? 0 : -1; i < end; ++i) {
        values.push_back(TRY(field_value(message, field, i)));
        bytes += values.back().size();
        TRY(check_printed_size(bytes));
    }
    if (field->is_map()) {
        std::ranges::sort(values);
    }
    return values;
}

// libprotobuf's decoder has limited the depth of the message to 100.
Result<std::string> message_value(const pb::Message& message) {
    std::string text;
    const std::vector<const pb::FieldDescriptor*> fields = TRY(set_fields(message));
    for (const pb::FieldDescriptor* field : fields) {
        text += text.empty() ? "{ " : ", ";
        if (field->is_extension()) {
            text += "[" + field->full_name() + "]";
        } else {
            const bool is_group = field->type() == pb::FieldDescriptor::TYPE_GROUP;
            text += is_group ? field->message_type()->name() : field->name();
        }
        const std::vector<std::string> values = TRY(field_values(message, field));
        text += field->is_repeated() ? fmt::format(": [{}]", fmt::join(values, ", "))
                                     : ": " + values.front();
        TRY(check_printed_size(text.size()));
    }
    return text.empty() ? "{}" : text + " }";
}

}  // namespace

std::string string_literal(const std::string& value, bool is_bytes) {
    const bool is_readable = !is_bytes && unicode::is_utf8(value);
    return '"' + (is_readable ? pb::strings::Utf8SafeCEscape(value) : pb::CEscape(value)) + '"';
}

Result<std::vector<std::string>> OptionPrinter::assignments(const pb::Message& options,
                                                            std::string_view owner) {
    // Custom options are unknown fields until they are decoded with the types of the schema's pool.
    std::unique_ptr<pb::Message> decoded;
    if (!options.GetReflection()->GetUnknownFields(options).empty()) {
        if (const pb::Descriptor* type = pool_.FindMessageTypeByName(options.GetTypeName())) {
            decoded.reset(factory_.GetPrototype(type)->New());
            if (!decoded->ParsePartialFromString(options.SerializePartialAsString())) {
                return fail(
                    Errc::malformed,
                    "the value of an option does not fit its type, or is nested too deeply");
            }
        }
    }
    const pb::Message& known = decoded ? *decoded : options;
    std::vector<std::string> all;
    std::size_t bytes = 0;
    const std::vector<const pb::FieldDescriptor*> fields = TRY(set_fields(known));
    for (const pb::FieldDescriptor* field : fields) {
        const std::string name = option_name(*field, owner);
        const bool is_number = field->enum_type() == nullptr;
        const std::vector<std::string> values = TRY(field_values(known, field));
        for (std::string value : values) {
            if (is_number && (value == "inf" || value == "-inf")) {  // the parser has no such word
                value.replace(value.size() - 3, 3, "1e999");
            }
            all.push_back(fmt::format("{} = {}", name, value));
            bytes += all.back().size();
            TRY(check_printed_size(bytes));
        }
    }
    return all;
}

// Clients know custom options by their full names without a leading dot. So the dot is printed only
// if a scope around the owner has something that would be taken for the first part of the name.
std::string OptionPrinter::option_name(const pb::FieldDescriptor& option,
                                       std::string_view owner) const {
    if (!option.is_extension()) {
        return option.name();
    }
    const std::string& name = option.full_name();
    const std::string first = name.substr(0, name.find('.'));
    while (!owner.empty()) {
        if (pool_.FindFileContainingSymbol(fmt::format("{}.{}", owner, first)) != nullptr) {
            return "(." + name + ")";
        }
        const std::size_t dot = owner.rfind('.');
        owner = owner.substr(0, dot == std::string_view::npos ? 0 : dot);
    }
    return "(" + name + ")";
}

}  // namespace millrace::registry::protobuf
