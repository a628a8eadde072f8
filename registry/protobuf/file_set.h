// Reads a schema and the files that it imports, and resolves their names.
#pragma once

#include <google/protobuf/descriptor.h>

#include <memory>
#include <set>
#include <span>
#include <string_view>

#include "lib/base/result.h"
#include "registry/schema/schema.h"

namespace millrace::registry::protobuf {

struct FileSet {
    std::unique_ptr<google::protobuf::DescriptorPool> pool;
    const google::protobuf::FileDescriptor* root = nullptr;  // owned by the pool
    std::string indexes;                                     // see Schema::indexes
    std::set<std::string> implied_entries;  // the full names of the messages behind each map<>
    // These two are set only for outlines.
    Faults faults;
    std::string key;
};

// The records of a file that only passes on an import are the messages of that import.
inline const auto& file_of_records(const google::protobuf::FileDescriptor& file) {
    const bool is_wrapper = file.message_type_count() == 0 && file.public_dependency_count() == 1;
    return is_wrapper ? *file.public_dependency(0) : file;
}

// An import is sought among the references, and then among the built-in files.
// With `takes_outlines`, a text that does not compile is reduced to what a comparison reads.
Result<FileSet> load_files(std::string_view text, std::span<const Referenced> references,
                           bool takes_outlines = false);

}  // namespace millrace::registry::protobuf
