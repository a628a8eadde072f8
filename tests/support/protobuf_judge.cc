// Lets tests in Python call registry/protobuf. A request is a line of words, all but the first in
// base64, and so is its answer:
//   parse TEXT [NAME TEXT]…  ->  ok CANONICAL NORMALIZED SERIALIZED, or refused MESSAGE
//   reads READER WRITER      ->  ok [INCOMPATIBILITY]…, or refused MESSAGE
#include <iostream>
#include <string>
#include <vector>

#include "lib/base/base64.h"
#include "lib/base/text.h"
#include "registry/protobuf/protobuf.h"

namespace millrace::registry {
namespace {

Result<std::vector<std::string>> answer(std::string_view line) {
    std::vector<std::string> words;
    for (const std::string_view word : split_text(line, ' ')) {
        words.push_back(from_base64(word).value_or(""));
    }
    if (line.starts_with("reads ")) {
        const auto reader = TRY(parse_protobuf(words.at(1), {}));
        const auto writer = TRY(parse_protobuf(words.at(2), {}));
        words.clear();
        for (const Incompatibility& found : TRY(reader->check_reads(*writer, {}))) {
            words.push_back(found.to_string());
        }
        return words;
    }
    std::vector<Referenced> references;
    for (std::size_t i = 2; i + 1 < words.size(); i += 2) {
        references.push_back({words[i], words[i + 1]});
    }
    const auto schema = TRY(parse_protobuf(words.at(1), references));
    const std::string serialized = schema->in_format("serialized");
    return std::vector{schema->canonical(), schema->normalized(), serialized};
}

}  // namespace
}  // namespace millrace::registry

int main() {
    std::ios::sync_with_stdio(false);
    for (std::string line; std::getline(std::cin, line);) {
        const auto words = millrace::registry::answer(line);
        std::cout << (words ? "ok" : "refused");
        for (const std::string& word : words ? *words : std::vector{words.error().message}) {
            std::cout << ' ' << millrace::to_base64(word);
        }
        std::cout << std::endl;
    }
}
