// The files that a schema may import without a reference.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace google::protobuf {
class FileDescriptorProto;
}

namespace millrace::registry::protobuf {

inline constexpr std::string_view kDescriptorPath = "google/protobuf/descriptor.proto";

// The file at kDescriptorPath: libprotobuf's own, with the options that later releases have added.
void fill_descriptor_file(google::protobuf::FileDescriptorProto& file);

// The text of any other built-in file.
std::optional<std::string> built_in_text(std::string_view path);

}  // namespace millrace::registry::protobuf
