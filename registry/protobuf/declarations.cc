#include "registry/protobuf/declarations.h"

#include <algorithm>
#include <set>
#include <vector>

namespace millrace::registry::protobuf {
namespace {

std::vector<pb::DescriptorProto*> all_messages(pb::FileDescriptorProto& file) {
    auto& outer = *file.mutable_message_type();
    std::vector<pb::DescriptorProto*> all(outer.pointer_begin(), outer.pointer_end());
    for (std::size_t at = 0; at < all.size(); ++at) {
        auto& nested = *all[at]->mutable_nested_type();
        all.insert(all.end(), nested.pointer_begin(), nested.pointer_end());
    }
    return all;
}

// The parser sets map_entry for a map<>, and leaves the option of a text uninterpreted.
bool is_written_entry(const pb::DescriptorProto& message) {
    return std::ranges::any_of(message.options().uninterpreted_option(), [](const auto& option) {
        return option.name(0).name_part() == "map_entry" && option.identifier_value() == "true";
    });
}

void clear_values(pb::RepeatedPtrField<pb::EnumDescriptorProto>& enums) {
    for (pb::EnumDescriptorProto& type : enums) {
        const std::string name = type.name();
        type.Clear();
        type.set_name(name);
        type.add_value()->set_name(name + "_only_value");
    }
}

}  // namespace

std::string usual_json_name(std::string_view name) {
    std::string usual;
    bool starts_word = false;
    for (const char letter : name) {
        if (letter != '_') {
            usual += starts_word ? upper_case({&letter, 1}).front() : letter;
        }
        starts_word = letter == '_';
    }
    return usual;
}

std::string raised_indexes(pb::FileDescriptorProto& file, bool is_text) {
    std::string raised;
    std::size_t messages = 0;
    for (const pb::DescriptorProto* message : all_messages(file)) {
        std::size_t entries = 0;
        for (const pb::DescriptorProto& nested : message->nested_type()) {
            if (is_text ? is_written_entry(nested) : nested.options().map_entry()) {
                ++entries;
            } else if (!nested.options().map_entry()) {
                ++messages;
                raised += entries == 0 ? "" : fmt::format("{}+{} ", messages, entries);
            }
        }
    }
    return raised;
}

FieldNames rename_similar_fields(pb::FileDescriptorProto& file) {
    FieldNames former;
    const auto messages = all_messages(file);
    for (std::size_t at = 0; at < messages.size() && file.syntax() == "proto3"; ++at) {
        std::map<std::string, int> similar;
        std::set<std::string> json_names;
        for (int place = 0; place < messages[at]->field_size(); ++place) {
            const pb::FieldDescriptorProto& field = messages[at]->field(place);
            const std::string usual = usual_json_name(field.name());
            const auto [kept, is_first] = similar.emplace(lower_case(usual), place);
            if (json_names.insert(field.has_json_name() ? field.json_name() : usual).second &&
                !is_first) {
                // A map has to keep the name of its entry.
                const int renamed = field.type_name().ends_with("Entry")
                                        ? std::exchange(kept->second, place)
                                        : place;
                std::string& name = *messages[at]->mutable_field(renamed)->mutable_name();
                former[{at, renamed}] = name;
                name += fmt::format("_at_position_{}", renamed);
            }
        }
    }
    return former;
}

void restore_names(pb::FileDescriptorProto& file, const FieldNames& names) {
    const auto messages = all_messages(file);
    for (const auto& [place, name] : names) {
        messages[place.first]->mutable_field(place.second)->set_name(name);
    }
}

std::string unresolved_key(pb::FileDescriptorProto file) {
    for (pb::DescriptorProto* message : all_messages(file)) {
        auto& fields = *message->mutable_field();
        std::sort(fields.pointer_begin(), fields.pointer_end(),
                  [](const auto* a, const auto* b) { return a->number() < b->number(); });
    }
    return file.SerializePartialAsString();
}

void reduce_to_outline(pb::FileDescriptorProto& file) {
    file.clear_options();
    file.clear_service();
    file.clear_extension();
    clear_values(*file.mutable_enum_type());
    for (pb::DescriptorProto* message : all_messages(file)) {
        const bool is_entry = message->options().map_entry() || is_written_entry(*message);
        message->clear_options();
        message->mutable_options()->set_map_entry(is_entry);
        message->clear_extension();
        message->clear_extension_range();
        message->clear_reserved_name();
        message->clear_reserved_range();
        clear_values(*message->mutable_enum_type());
        for (pb::OneofDescriptorProto& oneof : *message->mutable_oneof_decl()) {
            oneof.clear_options();
        }
        for (pb::FieldDescriptorProto& field : *message->mutable_field()) {
            field.clear_options();
            field.clear_default_value();
            field.set_json_name(std::to_string(field.number()));
        }
    }
    rename_similar_fields(file);
}

}  // namespace millrace::registry::protobuf
