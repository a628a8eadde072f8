#include "operator/importer/import_command.h"

#include <fmt/format.h>

#include <array>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <nlohmann/json.hpp>

#include "lib/base/text.h"
#include "lib/base/unicode.h"
#include "operator/importer/bitnami/import.h"
#include "operator/importer/conversion/losses.h"
#include "operator/importer/strimzi/import.h"
#include "operator/importer/strimzi/result_check.h"
#include "operator/importer/strimzi/take_over.h"
#include "operator/kube/json_text.h"
#include "operator/kube/yaml.h"

namespace millrace::kube_operator::importer {
namespace {

// Files may be pipes.
Result<std::vector<nlohmann::json>> read_documents(const std::string& path) {
    constexpr std::size_t kBytesMax = 64 << 20;
    std::ifstream file(path == "-" ? "/dev/stdin" : path, std::ios::binary);
    std::string text;
    std::array<char, 4096> block{};
    while (file && text.size() <= kBytesMax) {
        file.read(block.data(), block.size());
        text.append(block.data(), static_cast<std::size_t>(file.gcount()));
    }
    if (!file.eof()) {
        return fail(Errc::io_error, file ? "it is larger than 64 MiB" : std::strerror(errno));
    }
    return kube::parse_manifest(text);
}

// The objects of all files, in their order.
Result<std::vector<nlohmann::json>> read_objects(const std::vector<std::string>& paths) {
    std::vector<nlohmann::json> objects;
    for (const std::string& path : paths) {
        Result<std::vector<nlohmann::json>> read = read_documents(path);
        if (!read) {
            return fail(Errc::invalid_argument, path + ": " + read.error().message);
        }
        if (read->empty()) {
            fmt::print(stderr, "{}: the file contains no resource\n", path);
        }
        std::ranges::move(*read, std::back_inserter(objects));
    }
    return objects;
}

void print_lines(std::string_view prefix, const std::vector<std::string>& lines) {
    for (const std::string& line : lines) {
        fmt::print(stderr, "{}{}\n", prefix, unicode::visible(line));
    }
}

// Prints the resources only if the API server would accept all of them, and each loss is accepted.
Status print_outcome(strimzi::Outcome outcome, const std::set<conversion::LossKind>& accepted) {
    strimzi::check_resources(outcome);
    const conversion::Verdict verdict = conversion::judge_losses(outcome.losses, accepted);
    print_lines("", outcome.notes);
    print_lines("", verdict.notes);
    print_lines("error: ", outcome.errors);
    print_lines("error: ", verdict.errors);
    if (!outcome.errors.empty()) {
        return fail(Errc::invalid_argument,
                    "nothing was printed; correct these errors in the input, and "
                    "import it again");
    }
    if (!verdict.errors.empty()) {
        return fail(Errc::invalid_argument,
                    fmt::format("nothing was printed, because the take-over could lose records or "
                                "lock out clients; correct these errors in the input, or accept "
                                "them with {}",
                                verdict.option));
    }
    if (outcome.resources.empty()) {
        return fail(Errc::invalid_argument,
                    "there is nothing to import; pass files with Kafka, KafkaNodePool, "
                    "KafkaTopic or KafkaUser resources");
    }
    // A link comes first, so that the operator does not create the topics that it is to mirror.
    for (const nlohmann::json& proposal : outcome.proposals) {
        const std::string text = "---\n" + kube::to_yaml(proposal);
        for (const std::string_view line : split_text(text, '\n')) {
            if (!line.empty()) {
                fmt::print("# {}\n", line);
            }
        }
    }
    for (const nlohmann::json& resource : outcome.resources) {
        fmt::print("---\n{}", kube::to_yaml(resource));
    }
    if (std::fflush(stdout) != 0) {
        return fail(Errc::io_error,
                    fmt::format("cannot write the result: {}", std::strerror(errno)));
    }
    return {};
}

strimzi::Outcome convert_bitnami(const std::vector<nlohmann::json>& objects,
                                 const ImportArguments& arguments) {
    bitnami::Remarks remarks;
    strimzi::Outcome outcome;
    outcome.resources = bitnami::import_release(objects, arguments.takes_over, remarks);
    outcome.notes = std::move(remarks.notes);
    outcome.errors = std::move(remarks.errors);
    outcome.losses = std::move(remarks.losses);
    for (nlohmann::json& resource : outcome.resources) {
        const kube::ObjectName name = kube::name_of(resource);
        if (arguments.namespace_name.empty() || arguments.namespace_name == name.name_space) {
            continue;
        }
        resource["metadata"]["namespace"] = arguments.namespace_name;
        if (arguments.takes_over && !name.name_space.empty()) {
            outcome.errors.push_back(fmt::format(
                "{} {}: a take-over stays in the namespace of its claims; omit --namespace",
                kube::text_at(resource, {"kind"}), name.name));
        }
    }
    return outcome;
}

}  // namespace

Status run_import(const ImportArguments& arguments) {
    const std::set<conversion::LossKind> accepted =
        TRY(conversion::parse_loss_kinds(arguments.accepted_losses));
    if (!accepted.empty() && !arguments.takes_over) {
        return fail(Errc::invalid_argument,
                    "--accept-loss needs --take-over; without it the old cluster stays as it is");
    }
    if (!arguments.bitnami_files.empty()) {
        const std::vector<nlohmann::json> objects = TRY(read_objects(arguments.bitnami_files));
        return print_outcome(convert_bitnami(objects, arguments), accepted);
    }
    const std::vector<nlohmann::json> objects = TRY(read_objects(arguments.strimzi_files));
    strimzi::Outcome outcome = strimzi::import_resources(
        objects, {.namespace_name = arguments.namespace_name, .takes_over = arguments.takes_over});
    if (arguments.takes_over) {
        strimzi::add_take_over(objects, outcome);
    }
    return print_outcome(std::move(outcome), accepted);
}

}  // namespace millrace::kube_operator::importer
