// Work on a file whose names libprotobuf has not resolved yet.
#pragma once

#include <google/protobuf/descriptor.pb.h>

#include <map>
#include <string>

#include "registry/protobuf/library.h"

namespace millrace::registry::protobuf {

// The JSON name of a field that has not chosen one.
std::string usual_json_name(std::string_view name);

// See Schema::indexes. A descriptor spells out all entries.
std::string raised_indexes(pb::FileDescriptorProto& file, bool is_text);

// libprotobuf 3.21 refuses two fields of proto3 that differ only in case and underscores, such as
// `id` and `_id`. This renames one of them if their JSON names differ, and returns the former names
// by the positions of message and field.
using FieldNames = std::map<std::pair<std::size_t, int>, std::string>;
FieldNames rename_similar_fields(pb::FileDescriptorProto& file);
void restore_names(pb::FileDescriptorProto& file, const FieldNames& names);

// The key of a file that does not compile. It ignores layout, comments and the order of fields.
std::string unresolved_key(pb::FileDescriptorProto file);
// Removes what no comparison reads, and with it the faults that Confluent's parser overlooks.
void reduce_to_outline(pb::FileDescriptorProto& file);

}  // namespace millrace::registry::protobuf
