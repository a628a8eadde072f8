// Prints options, custom ones included, from their values and not from how they were written.
#pragma once

#include <google/protobuf/descriptor.h>
#include <google/protobuf/dynamic_message.h>

#include <string>
#include <string_view>
#include <vector>

#include "lib/base/result.h"

namespace millrace::registry::protobuf {

// A string literal. UTF-8 stays readable unless the value is of the type bytes.
std::string string_literal(const std::string& value, bool is_bytes = false);

class OptionPrinter {
 public:
    explicit OptionPrinter(const google::protobuf::DescriptorPool& pool) : pool_(pool) {}

    // "name = value" for each option, by number. `owner` is the full name of what has the options.
    Result<std::vector<std::string>> assignments(const google::protobuf::Message& options,
                                                 std::string_view owner);

 private:
    std::string option_name(const google::protobuf::FieldDescriptor& option,
                            std::string_view owner) const;

    const google::protobuf::DescriptorPool& pool_;
    google::protobuf::DynamicMessageFactory factory_;
};

}  // namespace millrace::registry::protobuf
