// millrace down, and what it shares with up, dev and status.
#include "cli/kube/local_mode.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>

#include "cli/frame/event_runner.h"
#include "cli/frame/input_file.h"
#include "cli/frame/server_process.h"
#include "cli/kube/local_api.h"
#include "lib/base/json.h"
#include "lib/base/text.h"

namespace millrace::cli {
namespace {

namespace fs = std::filesystem;

constexpr Duration kStopTime = 120s;
constexpr std::array kDownOptions{kDirectoryOption};
constexpr Usage kDownUsage{
    .program = "millrace down",
    .summary = "Stops the cluster of `millrace up` or `millrace dev`. Its data is kept.",
    .options = kDownOptions,
    .operands = "",
    .examples = "  millrace down --dir build/run\n",
};

std::string resource_table(const std::vector<ResourceState>& resources) {
    std::size_t width = 8;
    for (const ResourceState& resource : resources) {
        width = std::max(width, resource.title().size());
    }
    std::string table = fmt::format("{:<{}}  {:<5}  {}\n", "RESOURCE", width, "READY", "STATUS");
    for (const ResourceState& resource : resources) {
        const std::string text = resource.ready && !resource.address.empty()
                                     ? resource.address + resource.remark()
                                     : resource.message;
        table += fmt::format("{:<{}}  {:<5}  {}\n", resource.title(), width,
                             resource.serves() ? "True" : "False", text);
    }
    return table;
}

// Why nothing answers in the directory.
std::string why_down(const std::string& directory) {
    const std::vector<int> left = orphans(directory);
    if (!left.empty()) {
        return fmt::format(
            "The operator of {} has died; its servers still run (processes {}). "
            "'millrace up' adopts them, and 'millrace down' stops them.",
            directory, fmt::join(left, ", "));
    }
    if (fs::exists(directory + "/operator.pid")) {
        return fmt::format("Nothing runs in {}; the operator there has died.", directory);
    }
    return fmt::format("Nothing runs in {}.", directory);
}

}  // namespace

std::vector<int> orphans(const std::string& directory) {
    std::vector<int> pids = own_processes_in("millrace-broker", directory);
    const std::vector<int> coordinators = own_processes_in("millrace-coordinator", directory);
    pids.insert(pids.end(), coordinators.begin(), coordinators.end());
    return pids;
}

Result<std::string> chosen_directory(const Options& options, const std::string& fallback) {
    const std::string directory = options.text_or("dir", fallback);
    if (directory.empty()) {
        return fail(Errc::invalid_argument,
                    fmt::format("--dir is empty, perhaps because a shell variable is not set; name "
                                "a directory, or leave the option out to use {}",
                                fallback));
    }
    // Without a slash at the end, because servers are found by the paths in their command lines.
    return (fs::absolute(directory) / "").lexically_normal().parent_path().string();
}

Result<std::string> local_directory(const Options& options) {
    return chosen_directory(options, from_environment("MILLRACE_HOME", "millrace-data"));
}

Result<std::string> running_directory(const Options& options) {
    const std::string of_up = TRY(local_directory(options));
    const std::string of_dev =
        TRY(chosen_directory(options, from_environment("MILLRACE_HOME", kDevDirectory)));
    return dev_address(of_dev) && operator_pid(of_up) == 0 && orphans(of_up).empty() ? of_dev
                                                                                     : of_up;
}

std::optional<std::string> dev_address(const std::string& directory) {
    const auto lines = words_of(read_text_file(directory + kDevFile).value_or(""), "\n");
    return lines.size() == 2 && !orphans(directory).empty() ? std::optional(lines[1])
                                                            : std::nullopt;
}

std::uintmax_t size_of_file(const std::string& path) {
    std::error_code error;
    const std::uintmax_t size = std::filesystem::file_size(path, error);
    return error ? 0 : size;
}

std::string tail_after(const std::string& path, std::uintmax_t position, std::uintmax_t bytes_max) {
    const std::uintmax_t size = size_of_file(path);
    const std::uintmax_t from = std::max(position, size - std::min(size, bytes_max));
    std::ifstream file(path);
    file.seekg(static_cast<std::streamoff>(from));
    std::string text(bytes_max, '\0');
    file.read(text.data(), static_cast<std::streamsize>(text.size()));
    text.resize(static_cast<std::size_t>(file.gcount()));
    return from == position ? text : text.substr(text.find('\n') + 1);
}

int operator_pid(const std::string& directory) {
    const int pid = read_pid(directory + "/operator.pid");
    return runs_program(pid, kOperator) ? pid : 0;
}

std::string last_server_error(const std::string& directory) {
    std::error_code error;
    for (const auto& entry : fs::directory_iterator(directory + "/logs", error)) {
        const std::string name = entry.path().stem().string();
        const auto text = read_text_file(entry.path().string());
        if (!text || name.ends_with(".previous")) {
            continue;
        }
        const std::size_t at = text->rfind("\"level\":\"error\"");
        if (at == std::string::npos) {
            continue;
        }
        const std::size_t start = text->rfind('\n', at) + 1;  // 0 in the first line
        const auto line = json_or_null(text->substr(start, text->find('\n', at) - start));
        if (line.is_object() && line.contains("message") && line.at("message").is_string()) {
            return fmt::format("{}: {}", name, line.at("message").get<std::string>());
        }
    }
    return "";
}

std::string api_server_url(const std::string& directory) {
    std::string url = read_text_file(directory + "/api-server.url").value_or("");
    url.erase(url.find_last_not_of('\n') + 1);
    return url;
}

std::string example_file(const std::string& bin_directory, std::string_view name) {
    const fs::path bin(bin_directory);
    for (const fs::path& folder :
         {bin / "../../../examples", bin / "../share/millrace/examples", fs::path("examples")}) {
        if (fs::exists(folder / name)) {
            return fs::absolute(folder / name).lexically_normal().string();
        }
    }
    return "";
}

Result<LocalStatus> read_local_status(const std::string& directory,
                                      nlohmann::ordered_json& document) {
    const int pid = operator_pid(directory);
    const std::string url = pid == 0 ? "" : api_server_url(directory);
    document["directory"] = directory;
    document["operator"] = pid;
    document["apiServer"] = url;
    document["resources"] = nlohmann::ordered_json::array();
    if (url.empty()) {
        return LocalStatus{pid == 0 ? why_down(directory) + "\n"
                                    : fmt::format("The operator of {} (process {}) is starting.\n",
                                                  directory, pid)};
    }
    EventRunner runner;
    const auto resources = TRY(LocalApi(runner, url).resources());
    LocalStatus status{
        fmt::format("Directory {}, operator {}, API server {}\n\n{}", directory, pid, url,
                    resource_table(resources)),
        !resources.empty() && std::ranges::all_of(resources, &ResourceState::serves)};
    for (const ResourceState& resource : resources) {
        document["resources"].push_back({{"kind", resource.kind},
                                         {"name", resource.name},
                                         {"ready", resource.serves()},
                                         {"message", resource.message},
                                         {"address", resource.address}});
        if (resource.kind == "KafkaCluster" && resource.demands.empty() && !resource.is_stopped) {
            status.bootstrap = resource.address;
        }
    }
    return status;
}

Result<int> local_down(const Invocation& invocation) {
    const auto options = read_options(kDownUsage, invocation);
    if (!options) {
        return options.error();
    }
    const Result<std::string> chosen = running_directory(*options);
    if (!chosen) {
        return usage_error(invocation, chosen.error().message);
    }
    const std::string& directory = *chosen;
    const int dev_pid = dev_address(directory) ? read_pid(directory + kDevFile) : 0;
    const int pid = runs_program(dev_pid, "millrace") ? dev_pid : operator_pid(directory);
    const std::vector<int> to_end = pid == 0 ? orphans(directory) : std::vector{pid};
    print_flushed("{}\n", to_end.empty() ? why_down(directory) : "Stopping");
    if (to_end.empty()) {
        return exit_ok;
    }
    EventRunner runner;
    for (const int process : to_end) {
        TRY(terminate(runner, process, kStopTime));
    }
    fmt::print("Stopped. The data stays in {}.\n", directory);
    return exit_ok;
}

}  // namespace millrace::cli
