// Prints a file as .proto text. The text depends on the descriptor alone, and each message keeps
// its index among its siblings, because payloads name messages by index.
#pragma once

#include <string>

#include "lib/base/result.h"

namespace google::protobuf {
class FileDescriptor;
}

namespace millrace::registry::protobuf {

enum class Order { declared, sorted };

// Errors: unsupported (a descriptor that no text can express), malformed, too_large.
Result<std::string> print_file(const google::protobuf::FileDescriptor& file, Order order);

}  // namespace millrace::registry::protobuf
