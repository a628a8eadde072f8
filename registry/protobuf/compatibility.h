// Decides whether one file reads the data of another. Messages are matched by name, and fields by
// number. Each message is compared once, without recursion, so the work is linear.
#pragma once

#include <vector>

#include "registry/schema/schema.h"

namespace google::protobuf {
class FileDescriptor;
}

namespace millrace::registry::protobuf {

std::vector<Incompatibility> find_incompatibilities(const google::protobuf::FileDescriptor& reader,
                                                    const google::protobuf::FileDescriptor& writer);

}  // namespace millrace::registry::protobuf
