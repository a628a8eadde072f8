#include "registry/protobuf/budget.h"

#include <fmt/format.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include <algorithm>
#include <string>
#include <vector>

#include "lib/base/unicode.h"
#include "registry/protobuf/library.h"

namespace millrace::registry::protobuf {
namespace {

Status at_most(std::size_t count, std::size_t limit, std::string_view what) {
    if (count > limit) {
        return fail(
            Errc::too_large,
            fmt::format("the schema and its imports have more than {} {}; split it", limit, what));
    }
    return {};
}

// The two kinds are counted apart, so that a stray closing bracket cannot hide an open one.
struct OpenBrackets {
    std::size_t braces = 0;
    std::size_t angles = 0;

    void see(std::string_view token) {
        if (token == "{") {
            ++braces;
        } else if (token == "<") {
            ++angles;
        } else if (token == "}" && braces > 0) {
            --braces;
        } else if (token == ">" && angles > 0) {
            --angles;
        }
    }
};

// In `extensions 1, 2, 3 [options]`, the parser gives each range a copy of the options.
class RangeCopies {
 public:
    // Returns how often the token is copied.
    std::size_t see(std::string_view token, std::size_t braces) {
        if (state_ == State::in_options) {
            state_ = token == "]" && braces == braces_ ? State::outside : state_;
            return copies_;
        }
        if (token == "extensions") {
            state_ = State::in_ranges;
            copies_ = 0;
        } else if (state_ == State::in_ranges && token == ",") {
            ++copies_;
        } else if (state_ == State::in_ranges && token == "[" && copies_ > 0) {
            state_ = State::in_options;
            braces_ = braces;
        } else if (token == ";" || token == "=") {
            state_ = State::outside;
        }
        return 0;
    }

 private:
    enum class State { outside, in_ranges, in_options };

    State state_ = State::outside;
    std::size_t copies_ = 0;
    std::size_t braces_ = 0;
};

}  // namespace

Status check_printed_size(std::size_t bytes) {
    if (bytes > kTextBytesMax) {
        return fail(Errc::too_large,
                    fmt::format("the canonical text would have more than {} bytes; split the file",
                                kTextBytesMax));
    }
    return {};
}

Status Budget::charge_file(std::size_t bytes) {
    if (bytes > kTextBytesMax) {
        return fail(Errc::too_large,
                    fmt::format("the file has {} bytes, and the limit is {}; split it", bytes,
                                kTextBytesMax));
    }
    bytes_ += bytes;
    TRY(at_most(++files_, kFilesMax, "files"));
    return at_most(bytes_, kTotalBytesMax, "bytes");
}

Status Budget::charge_text(std::string_view text) {
    pb::io::ArrayInputStream input(text.data(), static_cast<int>(text.size()));
    FirstSyntaxError errors;
    pb::io::Tokenizer tokenizer(&input, &errors);
    OpenBrackets open;
    RangeCopies ranges;
    while (tokenizer.Next() && errors.message.empty()) {
        const pb::io::Tokenizer::Token& token = tokenizer.current();
        if (token.text == "edition" && tokenizer.previous().type == pb::io::Tokenizer::TYPE_START) {
            return refuse_editions();
        }
        open.see(token.text);
        const std::size_t copies = ranges.see(token.text, open.braces);
        tokens_ += (1 + copies) * (1 + open.braces / kLevelsPerToken);
        bytes_ += copies * token.text.size();
        TRY(at_most(tokens_, kTokensMax, "tokens"));
        TRY(at_most(bytes_, kTotalBytesMax, "bytes"));
        if (open.braces + open.angles > kNestingMax) {
            return fail(Errc::too_large,
                        fmt::format("{}the nesting is deeper than {} levels; flatten it",
                                    position(token.line, token.column), kNestingMax));
        }
    }
    if (!errors.message.empty()) {
        return fail(Errc::malformed, errors.message);
    }
    return {};
}

Status Budget::charge_declarations(const pb::FileDescriptorProto& file, bool is_text) {
    TRY(charge_part(file, file.package().size(), is_text));
    TRY(at_most(messages_, kMessagesMax, "messages"));
    TRY(at_most(pairs_, kPairsMax, "pairs of ranges, fields and options to check for conflicts"));
    if (largest_options_ * widest_message_ > kOptionRoomMax ||
        option_bytes_ * widest_message_ > kOptionWorkMax) {
        return fail(Errc::too_large,
                    fmt::format("{} bytes of options are too many beside a message of {} fields; "
                                "shorten the options or split the message",
                                option_bytes_, widest_message_));
    }
    return {};
}

// The nesting of text is limited by charge_text, and that of a descriptor by its decoder.
Status Budget::charge_part(const pb::Message& part, std::size_t name_bytes, bool is_text) {
    TRY(at_most(++declarations_, kDeclarationsMax, "declarations"));
    count_members(part);
    const pb::Reflection& reflection = *part.GetReflection();
    std::vector<const pb::FieldDescriptor*> fields;
    reflection.ListFields(part, &fields);  // by number, so the name comes first
    for (const pb::FieldDescriptor* field : fields) {
        if (field->name() == "name") {
            const std::string name = reflection.GetString(part, field);
            name_bytes += name.size() + 1;
            if (name_bytes > kNameBytesMax) {
                return fail(Errc::too_large,
                            fmt::format("the full name of {} is longer than {} bytes; shorten it",
                                        unicode::excerpt(name, 60), kNameBytesMax));
            }
        } else if (field->name() == "options") {
            TRY(charge_options(reflection.GetMessage(part, field), is_text));
        } else if (field->is_repeated() && field->message_type() != nullptr) {
            for (int i = 0; i < reflection.FieldSize(part, field); ++i) {
                TRY(charge_part(reflection.GetRepeatedMessage(part, field, i), name_bytes,
                                is_text));
            }
        }
    }
    return {};
}

void Budget::count_members(const pb::Message& part) {
    const auto count = [](const auto& list) { return static_cast<std::size_t>(list.size()); };
    if (const auto* message = dynamic_cast<const pb::DescriptorProto*>(&part)) {
        const std::size_t ranges =
            count(message->reserved_range()) + count(message->extension_range());
        ++messages_;
        pairs_ += ranges * (ranges + count(message->field()));
        widest_message_ = std::max(widest_message_, count(message->field()));
    } else if (const auto* type = dynamic_cast<const pb::EnumDescriptorProto*>(&part)) {
        const std::size_t ranges = count(type->reserved_range());
        pairs_ += ranges * (ranges + count(type->value()));
    }
}

Status Budget::charge_options(const pb::Message& options, bool is_text) {
    const pb::Reflection& reflection = *options.GetReflection();
    const pb::Descriptor& type = *options.GetDescriptor();
    const pb::FieldDescriptor* written = type.FindFieldByName("uninterpreted_option");
    const int count = reflection.FieldSize(options, written);
    if (count > 0 && !is_text) {
        return fail(Errc::unsupported,
                    "the descriptor has uninterpreted options; send a compiled one, or the text");
    }
    for (int i = 0; i < count; ++i) {
        const auto& option = dynamic_cast<const pb::UninterpretedOption&>(
            reflection.GetRepeatedMessage(options, written, i));
        if (static_cast<std::size_t>(option.name_size()) > kNestingMax) {
            return fail(Errc::too_large,
                        fmt::format("the name of an option has more than {} parts", kNestingMax));
        }
        has_foreign_options_ |= type.FindFieldByName(option.name(0).name_part()) == nullptr;
    }
    has_foreign_options_ |= !reflection.GetUnknownFields(options).empty();
    pairs_ += static_cast<std::size_t>(count) * static_cast<std::size_t>(count);
    const std::size_t bytes = options.ByteSizeLong();
    largest_options_ = std::max(largest_options_, bytes);
    option_bytes_ += bytes;
    return {};
}

}  // namespace millrace::registry::protobuf
