// Compares JSON Schemas for tests/interop/registry/json_schema_oracle.py. Each line of the input is
// {"reader": TEXT, "writer": TEXT, "lenient": BOOLEAN, "references": {NAME: TEXT}}. Each line of the
// output is {"error": MESSAGE}, or {"canonical": TEXT of the reader, "found": [REASON]}.
#include <iostream>
#include <string>
#include <vector>

#include "lib/base/ordered_json.h"
#include "registry/json_schema/json_schema.h"

namespace millrace::registry {
namespace {

Result<std::string> answer_to(const std::string& line) {
    const OrderedJson request = TRY(read_ordered_json(line));
    std::vector<Referenced> references;
    for (const OrderedJson& reference : request.find("references")->children) {
        references.push_back({reference.key, reference.text});
    }
    const auto reader = TRY(parse_json_schema(request.find("reader")->text, references));
    const auto writer = TRY(parse_json_schema(request.find("writer")->text, references));
    const auto found =
        TRY(reader->check_reads(*writer, {.is_lenient = request.find("lenient")->text == "true"}));
    std::string answer = R"({"canonical":)";
    append_json_string(answer, reader->canonical());
    answer += R"(,"found":[)";
    for (const Incompatibility& reason : found) {
        answer += &reason == found.data() ? "" : ",";
        append_json_string(answer, reason.to_string());
    }
    return answer + "]}";
}

}  // namespace
}  // namespace millrace::registry

int main() {
    std::ios::sync_with_stdio(false);
    for (std::string line; std::getline(std::cin, line);) {
        const auto answer = millrace::registry::answer_to(line);
        std::string error;
        if (!answer) {
            millrace::append_json_string(error, answer.error().to_string());
        }
        std::cout << (answer ? *answer : R"({"error":)" + error + "}") << std::endl;
    }
}
