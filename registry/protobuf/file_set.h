// Reads a schema and the files that it imports, and resolves their names.
#pragma once

#include <google/protobuf/descriptor.h>

#include <memory>
#include <span>
#include <string_view>

#include "lib/base/result.h"
#include "registry/schema/schema.h"

namespace millrace::registry::protobuf {

struct FileSet {
    std::unique_ptr<google::protobuf::DescriptorPool> pool;
    const google::protobuf::FileDescriptor* root = nullptr;  // owned by the pool
    std::string indexes;                                     // see Schema::indexes
    // These two are set only for outlines.
    Faults faults;
    std::string key;
};

// An import is sought among the references, and then among the built-in files.
// With `takes_outlines`, a text that does not compile is reduced to what a comparison reads.
Result<FileSet> load_files(std::string_view text, std::span<const Referenced> references,
                           bool takes_outlines = false);

}  // namespace millrace::registry::protobuf
