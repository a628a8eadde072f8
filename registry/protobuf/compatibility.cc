#include "registry/protobuf/compatibility.h"

#include <fmt/format.h>
#include <google/protobuf/descriptor.pb.h>

#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "lib/base/collections.h"
#include "registry/protobuf/file_set.h"
#include "registry/protobuf/library.h"

namespace millrace::registry::protobuf {
namespace {

using Member = pb::FieldDescriptor;

// Scalar types can stand for each other if this gives the same type for them.
Member::Type family_of(const Member& field) {
    using Relative = std::pair<Member::Type, Member::Type>;
    const std::initializer_list<Relative> relatives = {
        {Member::TYPE_INT64, Member::TYPE_INT32},     {Member::TYPE_UINT32, Member::TYPE_INT32},
        {Member::TYPE_UINT64, Member::TYPE_INT32},    {Member::TYPE_BOOL, Member::TYPE_INT32},
        {Member::TYPE_ENUM, Member::TYPE_INT32},      {Member::TYPE_SINT64, Member::TYPE_SINT32},
        {Member::TYPE_BYTES, Member::TYPE_STRING},    {Member::TYPE_SFIXED32, Member::TYPE_FIXED32},
        {Member::TYPE_SFIXED64, Member::TYPE_FIXED64}};
    const auto* const row = find_by(relatives, field.type(), &Relative::first);
    return row != nullptr ? row->second : field.type();
}

std::string_view kind_of(const Member& field) {
    if (field.is_map()) {
        return "map";
    }
    return field.message_type() != nullptr ? field.type_name() : "scalar";
}

std::string describe_type(const Member& field) {
    if (field.is_map()) {
        return "a map";
    }
    if (field.message_type() != nullptr) {
        return fmt::format("{} {}", field.type_name(), field.message_type()->full_name());
    }
    return field.enum_type() != nullptr ? "enum " + field.enum_type()->full_name()
                                        : field.type_name();
}

bool has_label(const Member& field) {
    return field.is_repeated() || field.has_optional_keyword();
}

class Comparison {
 public:
    std::vector<Incompatibility> run(const pb::FileDescriptor& reader,
                                     const pb::FileDescriptor& writer) {
        if (reader.package() != writer.package()) {
            report("", "PACKAGE_CHANGED",
                   fmt::format(
                       R"(the package is "{}" in the writer's schema and "{}" in the reader's)",
                       writer.package(), reader.package()));
            return std::move(found_);
        }
        const pb::FileDescriptor& declaring = file_of_records(writer);
        for (int i = 0; i < declaring.message_type_count(); ++i) {
            match(*reader.pool(), *declaring.message_type(i));
        }
        // The list grows while it is worked through.
        for (std::size_t next = 0; next < pairs_.size(); ++next) {
            const auto [read, written] = pairs_[next];
            compare_messages(*read, *written);
        }
        return std::move(found_);
    }

 private:
    void report(const std::string& place, const char* rule, std::string message) {
        if (found_.size() < kIncompatibilitiesMax) {
            found_.push_back({.place = place, .rule = rule, .message = std::move(message)});
        }
    }

    void match(const pb::DescriptorPool& reader, const pb::Descriptor& written) {
        const pb::Descriptor* read = reader.FindMessageTypeByName(written.full_name());
        if (read == nullptr) {
            report(written.full_name(), "MESSAGE_REMOVED",
                   "the writer's schema has this message, and the reader's lacks it");
        } else if (seen_.insert(&written).second) {
            pairs_.emplace_back(read, &written);
        }
    }

    void compare_messages(const pb::Descriptor& reader, const pb::Descriptor& writer) {
        for (int i = 0; i < writer.field_count(); ++i) {
            const Member& written = *writer.field(i);
            if (const Member* read = reader.FindFieldByNumber(written.number())) {
                compare_types(read->full_name(), fmt::format("field {}", read->number()), *read,
                              written);
                compare_labels(*read, written);
            } else if (written.is_required()) {
                report(written.full_name(), "REQUIRED_FIELD_REMOVED",
                       fmt::format("the reader's schema lacks the required field {}",
                                   written.number()));
            }
        }
        for (int i = 0; i < reader.field_count(); ++i) {
            const Member& read = *reader.field(i);
            const Member* written = writer.FindFieldByNumber(read.number());
            if (read.is_required() && (written == nullptr || !written->is_required())) {
                report(
                    read.full_name(), "REQUIRED_FIELD_ADDED",
                    fmt::format("the reader's schema requires field {}, and the writer's does not",
                                read.number()));
            }
        }
        for (int i = 0; i < writer.real_oneof_decl_count(); ++i) {
            check_nothing_left(reader, *writer.oneof_decl(i));
        }
        for (int i = 0; i < reader.real_oneof_decl_count(); ++i) {
            check_nothing_joined(*reader.oneof_decl(i), writer);
        }
        for (int i = 0; i < writer.nested_type_count(); ++i) {
            // The entry of a map comes and goes with its field.
            if (!writer.nested_type(i)->options().map_entry()) {
                match(*reader.file()->pool(), *writer.nested_type(i));
            }
        }
    }

    void compare_types(const std::string& place, const std::string& what, const Member& read,
                       const Member& written) {
        const char* rule = nullptr;
        if (kind_of(read) != kind_of(written)) {
            rule = "FIELD_KIND_CHANGED";
        } else if (read.is_map()) {  // a key or a value is never a map
            compare_types(place, "the key of " + what, *read.message_type()->field(0),
                          *written.message_type()->field(0));
            compare_types(place, "the value of " + what, *read.message_type()->field(1),
                          *written.message_type()->field(1));
        } else if (read.message_type() == nullptr) {
            rule = family_of(read) == family_of(written) ? nullptr : "FIELD_SCALAR_KIND_CHANGED";
        } else if (read.message_type()->full_name() != written.message_type()->full_name()) {
            rule = "FIELD_NAMED_TYPE_CHANGED";
        } else {  // it may come from another version of an import
            match(*read.file()->pool(), *written.message_type());
        }
        if (rule != nullptr) {
            report(place, rule,
                   fmt::format("{} is {} in the writer's schema and {} in the reader's", what,
                               describe_type(written), describe_type(read)));
        }
    }

    void compare_labels(const Member& read, const Member& written) {
        const bool are_numbers =
            Member::IsTypePackable(read.type()) && Member::IsTypePackable(written.type());
        if (written.is_required() && !read.is_required()) {
            report(read.full_name(), "REQUIRED_FIELD_REMOVED",
                   fmt::format("the writer's schema requires field {}, and the reader's does not",
                               read.number()));
        } else if (are_numbers && has_label(read) && has_label(written) &&
                   read.is_repeated() != written.is_repeated()) {
            report(read.full_name(), "FIELD_NUMERIC_LABEL_CHANGED",
                   fmt::format("field {} is {} in the writer's schema and {} in the reader's",
                               read.number(), written.is_repeated() ? "repeated" : "optional",
                               read.is_repeated() ? "repeated" : "optional"));
        }
    }

    // A oneof that remains, under its name or another one, has to keep all its fields.
    void check_nothing_left(const pb::Descriptor& reader, const pb::OneofDescriptor& written) {
        const auto oneof_now = [&](int index) {
            const Member* read = reader.FindFieldByNumber(written.field(index)->number());
            return read == nullptr ? nullptr : read->real_containing_oneof();
        };
        const pb::OneofDescriptor* successor = reader.FindOneofByName(written.name());
        for (int i = 0; i < written.field_count() && successor == nullptr; ++i) {
            successor = oneof_now(i);
        }
        for (int i = 0; i < written.field_count() && successor != nullptr; ++i) {
            if (oneof_now(i) != successor) {
                report(written.field(i)->full_name(), "ONEOF_FIELD_REMOVED",
                       fmt::format("field {} is in the oneof {} only in the writer's schema",
                                   written.field(i)->number(), written.name()));
            }
        }
    }

    // Fields that a writer can set together must not meet in a oneof.
    void check_nothing_joined(const pb::OneofDescriptor& read, const pb::Descriptor& writer) {
        const pb::OneofDescriptor* existing = writer.FindOneofByName(read.name());
        const Member* first = nullptr;
        for (int i = 0; i < read.field_count(); ++i) {
            const Member* written = writer.FindFieldByNumber(read.field(i)->number());
            if (written == nullptr) {
                continue;
            }
            const pb::OneofDescriptor* former = written->real_containing_oneof();
            if (existing != nullptr && former != existing) {
                report(read.field(i)->full_name(), "FIELD_MOVED_TO_EXISTING_ONEOF",
                       fmt::format("field {} is in the oneof {} only in the reader's schema",
                                   written->number(), read.name()));
            } else if (first == nullptr) {
                first = written;
            } else if (former == nullptr || former != first->real_containing_oneof()) {
                report(read.field(i)->full_name(), "MULTIPLE_FIELDS_MOVED_TO_ONEOF",
                       fmt::format("a writer can set both field {} and field {}, and the reader's "
                                   "oneof {} keeps only one",
                                   first->number(), written->number(), read.name()));
            }
        }
    }

    std::vector<std::pair<const pb::Descriptor*, const pb::Descriptor*>> pairs_;  // reader, writer
    std::set<const pb::Descriptor*> seen_;
    std::vector<Incompatibility> found_;
};

}  // namespace

std::vector<Incompatibility> find_incompatibilities(const pb::FileDescriptor& reader,
                                                    const pb::FileDescriptor& writer) {
    return Comparison().run(reader, writer);
}

}  // namespace millrace::registry::protobuf
