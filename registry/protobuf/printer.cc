#include "registry/protobuf/printer.h"

#include <fmt/format.h>
#include <google/protobuf/descriptor.pb.h>

#include <algorithm>
#include <limits>
#include <map>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "lib/base/collections.h"
#include "registry/protobuf/budget.h"
#include "registry/protobuf/declarations.h"
#include "registry/protobuf/options.h"

namespace millrace::registry::protobuf {
namespace {

using Field = pb::FieldDescriptor;
using File = pb::FileDescriptor;
using Fields = std::vector<const Field*>;
using Range = std::pair<int, int>;  // both ends belong to it

bool is_group(const Field* field) {
    return field->type() == Field::TYPE_GROUP;
}

// A map or a group declares a message where it stands.
bool declares_message(const Field* field) {
    return field->is_map() || is_group(field);
}

std::string type_text(const Field& field) {
    if (field.message_type() != nullptr) {
        return "." + field.message_type()->full_name();
    }
    return field.enum_type() != nullptr ? "." + field.enum_type()->full_name() : field.type_name();
}

std::string_view label_text(const Field& field) {
    if (field.is_repeated()) {
        return "repeated ";
    }
    if (field.is_required()) {
        return "required ";
    }
    return field.has_optional_keyword() ? "optional " : "";
}

std::string map_text(const pb::Descriptor& entry) {
    return fmt::format("map<{}, {}>", type_text(*entry.field(0)), type_text(*entry.field(1)));
}

bool has_message_after_map(const pb::Descriptor& message) {
    for (int i = 1; i < message.nested_type_count(); ++i) {
        if (message.nested_type(i - 1)->options().map_entry() &&
            !message.nested_type(i)->options().map_entry()) {
            return true;
        }
    }
    return false;
}

// The elements of one of a descriptor's lists.
template <class Owner, class Part>
std::vector<const Part*> parts_of(const Owner& owner, const Part* (Owner::*part)(int) const,
                                  int count) {
    std::vector<const Part*> parts;
    parts.reserve(static_cast<std::size_t>(count));
    for (int i = 0; i < count; ++i) {
        parts.push_back((owner.*part)(i));
    }
    return parts;
}

std::string default_text(const Field& field) {
    if (field.cpp_type() == Field::CPPTYPE_STRING) {
        return string_literal(field.default_value_string(), field.type() == Field::TYPE_BYTES);
    }
    pb::FieldDescriptorProto proto;
    field.CopyTo(&proto);
    return proto.default_value();
}

std::string range_text(Range range, int highest) {
    if (range.first == range.second) {
        return std::to_string(range.first);
    }
    return fmt::format("{} to {}", range.first,
                       range.second == highest ? "max" : std::to_string(range.second));
}

std::string bracketed(const std::vector<std::string>& options) {
    return options.empty() ? "" : fmt::format(" [{}]", fmt::join(options, ", "));
}

// The values of a repeated option keep their order.
void sort_by_name(std::vector<std::string>& options) {
    std::multimap<std::string, std::string> sorted;
    for (const std::string& option : options) {
        sorted.emplace(option.substr(0, option.find(' ')), option);
    }
    options = to_vector<std::string>(sorted, [](const auto& entry) { return entry.second; });
}

// What a file or a message declares, and how much of it has been printed.
struct Scope {
    std::vector<const pb::Descriptor*> messages;  // null where a field declares the message
    Fields extensions;
    std::size_t next_message = 0;
    std::size_t next_extension = 0;
    bool shows_entries = false;  // its maps are printed as repeated messages
    bool is_key = false;         // its messages follow the fields, whichever field declares them

    bool is_declared_by(const Field* field) const {
        return !is_key && (shows_entries ? is_group(field) : declares_message(field));
    }

    Status leave_to_fields(const Fields& fields);
};

// In text, a group or a map has its message beside it, and a group is named after that message.
Status Scope::leave_to_fields(const Fields& fields) {
    for (const Field* field : fields) {
        if (!declares_message(field)) {
            continue;
        }
        const pb::Descriptor& type = *field->message_type();
        const pb::Descriptor* scope =
            field->is_extension() ? field->extension_scope() : field->containing_type();
        if (type.file() != field->file() || type.containing_type() != scope ||
            (is_group(field) && lower_case(type.name()) != field->name())) {
            return fail(
                Errc::unsupported,
                fmt::format("{}: a .proto file cannot express a group or map of the type {}",
                            field->full_name(), type.full_name()));
        }
        if (is_declared_by(field)) {
            messages[static_cast<std::size_t>(type.index())] = nullptr;
        }
    }
    return {};
}

class Printer {
 public:
    Printer(const pb::FileDescriptor& file, Order order)
        : file_(file),
          is_key_(order == Order::key),
          is_sorted_(order == Order::sorted || is_key_),
          shows_entries_(order == Order::with_entries),
          options_(*file.pool()) {}

    Result<std::string> print() {
        TRY(line(fmt::format("syntax = \"{}\";", pb::FileDescriptor::SyntaxName(file_.syntax()))));
        if (!file_.package().empty()) {
            TRY(line("package " + file_.package() + ";"));
        }
        TRY(print_imports());
        wants_gap_ = true;
        TRY(print_options(file_.options(), file_.package()));
        Scope scope{.messages = parts_of(file_, &File::message_type, file_.message_type_count()),
                    .extensions = unordered(file_, &File::extension, file_.extension_count()),
                    .is_key = is_key_};
        TRY(scope.leave_to_fields(scope.extensions));
        TRY(print_rest(scope));
        for (const auto* type : unordered(file_, &File::enum_type, file_.enum_type_count())) {
            TRY(print_enum(*type));
        }
        for (const auto* service : unordered(file_, &File::service, file_.service_count())) {
            TRY(print_service(*service));
        }
        return std::move(text_);
    }

 private:
    // A list whose order means nothing.
    template <class Owner, class Part>
    std::vector<const Part*> unordered(const Owner& owner, const Part* (Owner::*part)(int) const,
                                       int count) const {
        std::vector<const Part*> parts = parts_of(owner, part, count);
        if (is_key_) {
            std::ranges::sort(parts, {}, &Part::name);
        }
        return parts;
    }

    Status line(std::string_view text) {
        if (std::exchange(wants_gap_, false)) {
            text_ += '\n';
        }
        text_.append(2 * depth_, ' ').append(text).push_back('\n');
        return check_printed_size(text_.size());
    }

    Status open(const std::string& head) {
        wants_gap_ = depth_ == 0;
        TRY(line(head + " {"));
        ++depth_;
        return {};
    }

    Status close() {
        --depth_;
        return line("}");
    }

    Result<std::vector<std::string>> options_of(const pb::Message& options,
                                                const std::string& owner) {
        std::vector<std::string> all =
            TRY(with_context("in the options of " + (depth_ == 0 ? "the file" : owner),
                             options_.assignments(options, owner)));
        if (is_sorted_) {
            sort_by_name(all);
        }
        return all;
    }

    Status print_options(const pb::Message& options, const std::string& owner) {
        const std::vector<std::string> all = TRY(options_of(options, owner));
        for (const std::string& option : all) {
            TRY(line("option " + option + ";"));
        }
        return {};
    }

    Status print_imports() {
        const auto public_files =
            parts_of(file_, &File::public_dependency, file_.public_dependency_count());
        const auto weak_files =
            parts_of(file_, &File::weak_dependency, file_.weak_dependency_count());
        std::vector<std::string> imports;
        for (int i = 0; i < file_.dependency_count(); ++i) {
            const pb::FileDescriptor* file = file_.dependency(i);
            const char* weak = std::ranges::count(weak_files, file) > 0 ? "weak " : "";
            imports.push_back(fmt::format(
                "import {}{};", std::ranges::count(public_files, file) > 0 ? "public " : weak,
                string_literal(file->name())));
        }
        if (is_sorted_) {
            std::ranges::sort(imports);
        }
        wants_gap_ = true;
        for (const std::string& statement : imports) {
            TRY(line(statement));
        }
        return {};
    }

    template <class Type>
    Status print_reserved(const Type& type, int past_end, int highest) {
        std::vector<Range> ranges;
        std::vector<std::string> names;
        ranges.reserve(static_cast<std::size_t>(type.reserved_range_count()));
        names.reserve(static_cast<std::size_t>(type.reserved_name_count()));
        for (int i = 0; i < type.reserved_range_count(); ++i) {
            const auto& range = *type.reserved_range(i);
            // libprotobuf lets a message reserve a range that ends before it starts.
            if (range.end < range.start || range.end - past_end < range.start) {
                return fail(Errc::malformed,
                            fmt::format("{}: the reserved range from {} ends before it starts",
                                        type.full_name(), range.start));
            }
            ranges.emplace_back(range.start, range.end - past_end);
        }
        for (int i = 0; i < type.reserved_name_count(); ++i) {
            names.push_back(string_literal(type.reserved_name(i)));
        }
        if (is_sorted_) {
            std::ranges::sort(ranges);
            std::ranges::sort(names);
        }
        for (const Range& range : ranges) {
            TRY(line("reserved " + range_text(range, highest) + ";"));
        }
        for (const std::string& name : names) {
            TRY(line("reserved " + name + ";"));
        }
        return {};
    }

    Status print_field(const Field& field, Scope& scope) {
        std::vector<std::string> options = TRY(options_of(field.options(), field.full_name()));
        // Some compilers put every JSON name into a descriptor, and some only a chosen one.
        if (field.json_name() != usual_json_name(field.name())) {
            options.insert(options.begin(), "json_name = " + string_literal(field.json_name()));
        }
        if (field.has_default_value()) {
            options.insert(options.begin(), "default = " + default_text(field));
        }
        scope.next_message += scope.is_declared_by(&field) ? 1U : 0U;
        const std::string type =
            field.is_map() && !scope.shows_entries
                ? map_text(*field.message_type())
                : std::string(label_text(field)) + (is_group(&field) ? "group" : type_text(field));
        const std::string head = fmt::format(
            "{} {} = {}{}", type, is_group(&field) ? field.message_type()->name() : field.name(),
            field.number(), bracketed(options));
        return is_group(&field) && !is_key_ ? print_message(*field.message_type(), head)
                                            : line(head + ";");
    }

    // One field, or all fields of a oneof.
    Status print_block(const Fields& block, Scope& scope) {
        if (std::ranges::any_of(block,
                                [&](const Field* one) { return scope.is_declared_by(one); })) {
            TRY(print_due_messages(scope));
        }
        const pb::OneofDescriptor* oneof = block.front()->real_containing_oneof();
        if (oneof == nullptr) {
            return print_field(*block.front(), scope);
        }
        TRY(open("oneof " + oneof->name()));
        TRY(print_options(oneof->options(), oneof->full_name()));
        for (const Field* field : block) {
            TRY(print_field(*field, scope));
        }
        return close();
    }

    Status print_extensions(Scope& scope, std::size_t end) {
        while (scope.next_extension < end) {
            const pb::Descriptor* extended =
                scope.extensions[scope.next_extension]->containing_type();
            TRY(open("extend ." + extended->full_name()));
            while (scope.next_extension < end &&
                   scope.extensions[scope.next_extension]->containing_type() == extended) {
                TRY(print_field(*scope.extensions[scope.next_extension++], scope));
            }
            TRY(close());
        }
        return {};
    }

    // Prints messages, and extensions that are groups, until the next index belongs to a field.
    Status print_due_messages(Scope& scope) {
        while (scope.next_message < scope.messages.size()) {
            if (const pb::Descriptor* message = scope.messages[scope.next_message]) {
                ++scope.next_message;
                TRY(print_message(*message, "message " + message->name()));
                continue;
            }
            std::size_t group = scope.next_extension;
            while (group < scope.extensions.size() && !is_group(scope.extensions[group])) {
                ++group;
            }
            if (group == scope.extensions.size() ||
                std::cmp_not_equal(scope.extensions[group]->message_type()->index(),
                                   scope.next_message)) {
                break;
            }
            TRY(print_extensions(scope, group + 1));
        }
        return {};
    }

    Status print_rest(Scope& scope) {
        TRY(print_due_messages(scope));
        TRY(print_extensions(scope, scope.extensions.size()));
        for (const pb::Descriptor* message : scope.messages) {
            if (message != nullptr && !printed_.contains(message)) {
                return fail(Errc::unsupported,
                            message->full_name() +
                                ": a .proto file cannot give the message its index, because of "
                                "the order of the groups beside it");
            }
        }
        return {};
    }

    std::vector<Fields> blocks_of(Fields fields) const {
        // Sorting groups would reorder their messages.
        if (is_key_ || (is_sorted_ && std::ranges::none_of(fields, is_group))) {
            std::ranges::sort(fields, {}, &Field::number);
        }
        std::vector<Fields> blocks;
        std::map<const pb::OneofDescriptor*, std::size_t> places;
        for (const Field* field : fields) {
            const pb::OneofDescriptor* oneof = field->real_containing_oneof();
            const std::size_t place = oneof == nullptr
                                          ? blocks.size()
                                          : places.emplace(oneof, blocks.size()).first->second;
            blocks.resize(std::max(blocks.size(), place + 1));
            blocks[place].push_back(field);
        }
        return blocks;
    }

    Status print_extension_ranges(const pb::Descriptor& message, int highest) {
        for (int i = 0; i < message.extension_range_count(); ++i) {
            const pb::Descriptor::ExtensionRange& range = *message.extension_range(i);
            std::vector<std::string> options;
            if (range.options_ != nullptr) {
                options = TRY(options_of(*range.options_, message.full_name()));
            }
            TRY(line(fmt::format("extensions {}{};",
                                 range_text({range.start, range.end - 1}, highest),
                                 bracketed(options))));
        }
        return {};
    }

    Status print_message(const pb::Descriptor& message, const std::string& head) {
        printed_.insert(&message);
        using Type = pb::Descriptor;
        Scope scope{.messages = parts_of(message, &Type::nested_type, message.nested_type_count()),
                    .extensions = unordered(message, &Type::extension, message.extension_count()),
                    .shows_entries = shows_entries_ && has_message_after_map(message),
                    .is_key = is_key_};
        std::erase_if(scope.messages,
                      [&](const Type* one) { return is_key_ && one->options().map_entry(); });
        Fields fields = parts_of(message, &Type::field, message.field_count());
        TRY(scope.leave_to_fields(fields));
        TRY(scope.leave_to_fields(scope.extensions));
        const int highest = message.options().message_set_wire_format()
                                ? std::numeric_limits<int>::max() - 1
                                : Field::kMaxNumber;
        TRY(open(head));
        TRY(print_options(message.options(), message.full_name()));
        TRY(print_reserved(message, 1, highest));
        for (const Fields& block : blocks_of(std::move(fields))) {
            TRY(print_block(block, scope));
        }
        TRY(print_extension_ranges(message, highest));
        TRY(print_rest(scope));
        for (const auto* type : unordered(message, &Type::enum_type, message.enum_type_count())) {
            TRY(print_enum(*type));
        }
        return close();
    }

    Status print_enum(const pb::EnumDescriptor& type) {
        TRY(open("enum " + type.name()));
        TRY(print_options(type.options(), type.full_name()));
        TRY(print_reserved(type, 0, std::numeric_limits<int>::max()));
        auto values = parts_of(type, &pb::EnumDescriptor::value, type.value_count());
        if (is_sorted_) {  // the first value is the default, and the first alias is the name
            std::ranges::sort(values.begin() + 1, values.end(), {}, [](const auto* value) {
                return std::pair(value->number(), value->index());
            });
        }
        for (const pb::EnumValueDescriptor* value : values) {
            const auto options = TRY(options_of(value->options(), value->full_name()));
            TRY(line(
                fmt::format("{} = {}{};", value->name(), value->number(), bracketed(options))));
        }
        return close();
    }

    Status print_service(const pb::ServiceDescriptor& service) {
        TRY(open("service " + service.name()));
        TRY(print_options(service.options(), service.full_name()));
        for (int i = 0; i < service.method_count(); ++i) {
            const pb::MethodDescriptor& method = *service.method(i);
            const std::string head = fmt::format(
                "rpc {}({}.{}) returns ({}.{})", method.name(),
                method.client_streaming() ? "stream " : "", method.input_type()->full_name(),
                method.server_streaming() ? "stream " : "", method.output_type()->full_name());
            if (TRY(options_of(method.options(), method.full_name())).empty()) {
                TRY(line(head + ";"));
            } else {
                TRY(open(head));
                TRY(print_options(method.options(), method.full_name()));
                TRY(close());
            }
        }
        return close();
    }

    const pb::FileDescriptor& file_;
    bool is_key_;
    bool is_sorted_;
    bool shows_entries_;
    OptionPrinter options_;
    std::set<const pb::Descriptor*> printed_;
    std::string text_;
    std::size_t depth_ = 0;
    bool wants_gap_ = false;  // an empty line comes before the next one
};

}  // namespace

Result<std::string> print_file(const pb::FileDescriptor& file, Order order) {
    return Printer(file, order).print();
}

}  // namespace millrace::registry::protobuf
