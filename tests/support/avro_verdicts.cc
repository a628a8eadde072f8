// Our side of tests/interop/registry/avro_oracle.py, which describes the input and the output.
#include <iostream>
#include <string>

#include "lib/base/check.h"
#include "lib/base/text.h"
#include "registry/avro/avro.h"

namespace millrace::registry {
namespace {

using Parsed = Result<std::unique_ptr<const Schema>>;

std::string text_of(const Parsed& schema) {
    return schema ? (*schema)->canonical() : "!" + schema.error().message;
}

std::string verdict_of(const Parsed& reader, const Parsed& writer) {
    if (!reader || !writer) {
        return "-";
    }
    const auto found = (*reader)->check_reads(**writer, {});
    if (!found) {
        return "!" + found.error().message;
    }
    return found->empty() ? "yes" : "no " + found->front().rule;
}

void answer(std::string_view question) {
    const std::vector<std::string_view> parts = split_text(question, '\x1f');
    CHECK(parts.size() >= 3);
    Parser* const parse = parts[0] == "stored" ? parse_stored_avro : parse_avro;
    std::vector<Referenced> references;
    for (std::size_t at = 3; at < parts.size(); ++at) {
        references.push_back({std::to_string(at - 2), std::string(parts[at])});
    }
    const Parsed a = parse(parts[1], references);
    const Parsed b = parse(parts[2], references);
    std::cout << text_of(a) << '\x1f' << text_of(b) << '\x1f' << verdict_of(a, b) << '\x1f'
              << verdict_of(b, a) << '\x1e';
}

}  // namespace
}  // namespace millrace::registry

int main() {
    std::ios::sync_with_stdio(false);
    std::cin.tie(nullptr);
    for (std::string question; std::getline(std::cin, question, '\x1e');) {
        millrace::registry::answer(question);
    }
}
