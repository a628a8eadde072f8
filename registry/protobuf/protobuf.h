// Protobuf schemas. docs/registry/protobuf.md states their identity, rules and limits.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "lib/base/result.h"
#include "registry/schema/codec.h"
#include "registry/schema/schema.h"

namespace millrace::registry {

// The text, and that of each reference, is a .proto file or a FileDescriptorProto in base64. The
// name of a reference is the path that is imported. Of two with one name, the later one counts.
Parser parse_protobuf;
// It also takes a text that does not compile, if the types and numbers of its fields are sound.
Parser parse_stored_protobuf;

Result<std::shared_ptr<const Codec>> make_protobuf_codec(std::string_view text,
                                                         std::span<const Referenced> references);

}  // namespace millrace::registry
