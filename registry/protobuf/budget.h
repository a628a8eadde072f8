// The limits of a schema with its imports. They are checked before libprotobuf does the work.
#pragma once

#include <cstddef>
#include <string_view>

#include "lib/base/result.h"

namespace google::protobuf {
class FileDescriptorProto;
class Message;
}  // namespace google::protobuf

namespace millrace::registry::protobuf {

// For each file. The API of Google Compute Engine has 4 MB as text and 1 MB as a descriptor.
inline constexpr std::size_t kTextBytesMax = std::size_t{8} << 20;
inline constexpr std::size_t kDescriptorBytesMax = std::size_t{2} << 20;
inline constexpr std::size_t kNestingMax = 64;
inline constexpr std::size_t kNameBytesMax = 512;  // with the package and the enclosing messages

// For all files together.
inline constexpr std::size_t kFilesMax = 1000;
inline constexpr std::size_t kImportDepthMax = 100;
inline constexpr std::size_t kTotalBytesMax = std::size_t{16} << 20;
// The parser keeps the path to each token, so a token counts once more for every few levels.
inline constexpr std::size_t kLevelsPerToken = 4;
inline constexpr std::size_t kTokensMax = 500'000;
inline constexpr std::size_t kDeclarationsMax = 100'000;
// libprotobuf follows the fields of an option's type by recursion, through all messages at worst.
inline constexpr std::size_t kMessagesMax = 10'000;
// It compares each range with all ranges and fields beside it, and each option with those before.
inline constexpr std::size_t kPairsMax = 2'000'000;
// Each message in the value of an option takes room for all its fields. These bound the bytes of
// options times the fields of the widest message: for one declaration, and for all.
inline constexpr std::size_t kOptionRoomMax = 16'000'000;
inline constexpr std::size_t kOptionWorkMax = 256'000'000;

// Full names make the printed text longer than the one that was sent.
Status check_printed_size(std::size_t bytes);

class Budget {
 public:
    Status charge_file(std::size_t bytes);
    // Call it before the parser, which recurses without a limit.
    Status charge_text(std::string_view text);
    // Call it before the file is built.
    Status charge_declarations(const google::protobuf::FileDescriptorProto& file, bool is_text);

    // Whether some option is unknown to the descriptor.proto that libprotobuf was compiled with.
    bool has_foreign_options() const { return has_foreign_options_; }

 private:
    Status charge_part(const google::protobuf::Message& part, std::size_t name_bytes, bool is_text);
    Status charge_options(const google::protobuf::Message& options, bool is_text);
    void count_members(const google::protobuf::Message& part);

    std::size_t files_ = 0;
    std::size_t bytes_ = 0;
    std::size_t tokens_ = 0;
    std::size_t declarations_ = 0;
    std::size_t messages_ = 0;
    std::size_t pairs_ = 0;
    std::size_t widest_message_ = 0;
    std::size_t largest_options_ = 0;
    std::size_t option_bytes_ = 0;
    bool has_foreign_options_ = false;
};

}  // namespace millrace::registry::protobuf
