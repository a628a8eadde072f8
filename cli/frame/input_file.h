// The files that the tools read on a user's behalf: plans, offsets and properties.
#pragma once

#include <fmt/format.h>

#include <string>
#include <string_view>
#include <utility>

#include "lib/base/result.h"

namespace millrace::cli {

// The bytes of a file or a pipe, such as /dev/stdin. Errors, each with the path: not_found,
// io_error, and too_large for more than any reader of a format accepts.
Result<std::string> read_input_file(const std::string& path);

// Reads a regular file of at most 1 MiB. Errors: not_found, io_error, too_large.
Result<std::string> read_text_file(const std::string& path);

// Splits "key=value" at the first '='. The value is empty if there is none.
std::pair<std::string, std::string> split_pair(std::string_view text);

// Reads the file and passes its bytes to the parser. The parser's errors get the path as a prefix.
template <class Parser>
auto parse_input_file(const std::string& path, Parser parse) -> decltype(parse(std::string())) {
    const std::string bytes = TRY(read_input_file(path));
    return with_context(path, parse(bytes));
}

}  // namespace millrace::cli
