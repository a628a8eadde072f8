// The short name of libprotobuf's namespace, and its errors in our form.
#pragma once

#include <fmt/format.h>
#include <google/protobuf/io/tokenizer.h>

#include <string>
#include <string_view>

#include "lib/base/result.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"

namespace millrace::registry::protobuf {

namespace pb = google::protobuf;

// libprotobuf counts from 0, and gives the line -1 if it knows none.
inline std::string position(int line, int column) {
    return line < 0 ? "" : fmt::format("line {}, column {}: ", line + 1, column + 1);
}

// Its messages quote the schema, and end with a full stop.
inline std::string reason(std::string_view message) {
    return unicode::excerpt(trim_text(message, ". "), 500);
}

inline std::unexpected<Error> refuse_editions() {
    return fail(Errc::unsupported,
                R"(Protobuf editions are not supported; use syntax = "proto2" or "proto3")");
}

class FirstSyntaxError final : public pb::io::ErrorCollector {
 public:
    void AddError(int line, int column, const std::string& text) override {
        if (message.empty()) {
            message = position(line, column) + reason(text);
        }
    }

    std::string message;
};

}  // namespace millrace::registry::protobuf
