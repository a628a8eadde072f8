// Prints a file as .proto text. The text depends on the descriptor alone, and each message keeps
// its index among its siblings, because payloads name messages by index.
#pragma once

#include <string>

#include "lib/base/result.h"

namespace google::protobuf {
class FileDescriptor;
}

namespace millrace::registry::protobuf {

// `with_entries` is `declared`, except for a message that declares another one after a map. The
// entries of its maps are printed as messages, because Java's clients count only those of the text.
// `key` is `sorted`, and also sorts enums, services and extensions. It is no valid file.
enum class Order { declared, sorted, with_entries, key };

// Errors: unsupported (a descriptor that no text can express), malformed, too_large.
Result<std::string> print_file(const google::protobuf::FileDescriptor& file, Order order);

}  // namespace millrace::registry::protobuf
