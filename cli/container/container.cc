// docker-entrypoint.sh: the first program of a container. It carries out what container_plan reads from the variables and then
// becomes the server.
#include <fmt/format.h>
#include <grp.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "cli/container/container_plan.h"
#include "cli/frame/command.h"
#include "cli/frame/event_runner.h"
#include "cli/frame/input_file.h"
#include "cli/frame/server_process.h"
#include "cli/zk/connection/zoo_settings.h"
#include "lib/runtime/posix/posix_error.h"
#include "lib/runtime/posix/posix_file_system.h"

namespace millrace::cli {
namespace {

namespace fs = std::filesystem;

// The user of the image, for folders that belong to root.
constexpr ::uid_t kOwnUser = 10'001;

// Mounted folders and files, and the files of Kafka's settings in those folders.
std::set<std::string> find_mounts() {
    std::set<std::string> mounts;
    std::ifstream table("/proc/self/mountinfo");
    for (std::string line; std::getline(table, line);) {
        // Id, parent, device, root of the mount, mount point.
        std::istringstream columns(line);
        std::array<std::string, 5> column;
        for (std::string& text : column) {
            columns >> text;
        }
        const std::string& point = column.back();
        mounts.insert(point);
        for (const char* const name : {"server.properties", "config/server.properties"}) {
            if (point != "/" && fs::exists(fs::path(point) / name)) {
                mounts.insert((fs::path(point) / name).string());
            }
        }
    }
    return mounts;
}

// The zoo.cfg that `zkServer.sh start-foreground [zoo.cfg]` names. One that is mounted for bitnami/zookeeper takes its place, as there.
std::string find_zoo_config(const Invocation& invocation) {
    const std::vector<std::string>& words = invocation.words;
    const bool is_named = words.size() > 2 && words[1] == "start-foreground";
    const std::string path =
        fs::weakly_canonical(zoo_config_path(invocation.bin_directory, is_named ? words[2] : ""))
            .string();
    const fs::path mounted = "/bitnami/zookeeper/conf/zoo.cfg";
    std::error_code error;
    if (fs::exists(mounted)) {  // what a reconfiguration has written since is newer, and stays
        fs::copy_file(mounted, path, fs::copy_options::update_existing, error);
    }
    return error ? mounted.string() : path;
}

// Of an existing zoo.cfg; what is wrong with it the coordinator says itself.
std::vector<std::string> folders_in(const std::string& zoo_config) {
    const auto settings = read_zoo_settings(*runtime::make_posix_file_system(), zoo_config);
    std::vector<std::string> folders;
    if (settings) {
        folders.push_back(settings->data_directory);
        if (!settings->log_directory.empty()) {
            folders.push_back(settings->log_directory);
        }
    }
    return folders;
}

Status prepare_folders(const ContainerPlan& plan) {
    for (const std::string& folder : plan.data) {
        std::error_code error;
        fs::create_directories(folder, error);
        if (::access(folder.c_str(), W_OK) != 0) {
            const Error why = runtime::fail_errno(errno, "write to", folder).error();
            constexpr std::string_view kHint =
                "; make user {} the directory's owner, or start the container as root to do that";
            return fail(why.code,
                        why.message + (::geteuid() == 0 ? "" : fmt::format(kHint, ::geteuid())));
        }
    }
    if (!plan.server_id.empty() && !plan.data.empty() && !fs::exists(plan.data.front() + "/myid")) {
        std::ofstream(plan.data.front() + "/myid") << plan.server_id << '\n';
    }
    return {};
}

struct Owner {
    ::uid_t user = kOwnUser;
    ::gid_t group = kOwnUser;
};

// Who has written the data before goes on with it, so that a volume can go back to where it came from.
Owner owner_of(const std::string& folder) {
    fs::path nearest = folder;
    while (!fs::exists(nearest) && nearest.has_relative_path()) {
        nearest = nearest.parent_path();
    }
    struct stat info{};
    const bool is_roots = ::stat(nearest.c_str(), &info) != 0 || info.st_uid == 0;
    return is_roots ? Owner{} : Owner{.user = info.st_uid, .group = info.st_gid};
}

// Gives the owner what belongs to root, and becomes the owner.
Status leave_root(const ContainerPlan& plan, const Owner& owner) {
    if (::geteuid() != 0) {
        return {};
    }
    for (const std::string& folder : plan.data) {
        std::error_code error;
        std::vector<fs::path> paths{folder};
        for (const auto& entry : fs::recursive_directory_iterator(folder, error)) {
            paths.push_back(entry.path());
        }
        for (const fs::path& path : paths) {
            struct stat info{};
            if (::lstat(path.c_str(), &info) == 0 && info.st_uid == 0 &&
                ::lchown(path.c_str(), owner.user, owner.group) != 0) {
                return runtime::fail_errno(errno, "give away", path.string());
            }
        }
    }
    // A server keeps zoo.cfg here, unless somebody has mounted it read-only.
    std::error_code error;
    std::vector<fs::path> settings{"/conf"};
    for (const auto& entry : fs::directory_iterator("/conf", error)) {
        settings.push_back(entry.path());
    }
    for (const fs::path& path : settings) {
        static_cast<void>(::lchown(path.c_str(), owner.user, owner.group));
    }
    if (::setgroups(1, &owner.group) != 0 || ::setgid(owner.group) != 0 ||
        ::setuid(owner.user) != 0) {
        return runtime::fail_errno(errno, "become user", std::to_string(owner.user));
    }
    return {};
}

void set_environment(const std::map<std::string, std::string>& variables) {
    ::clearenv();
    for (const auto& [name, value] : variables) {
        ::setenv(name.c_str(), value.c_str(), 1);
    }
}

// In a process of its own, as this one becomes the server that the commands wait for.
void run_beside(const std::vector<std::vector<std::string>>& commands,
                const std::string& bin_directory) {
    if (commands.empty() || ::fork() != 0) {
        return;
    }
    int worst = exit_ok;
    EventRunner runner;
    for (std::vector<std::string> command : commands) {
        command.front() = fmt::format("{}/{}", bin_directory, command.front());
        const auto code = run_to_end(runner, command, "", "");
        worst = std::max(worst, code.value_or(exit_failed));
    }
    ::_exit(worst);
}

// What a line of shell prints, without the last line feed.
Result<std::string> output_of(const std::string& variable, const std::string& line) {
    const auto output = run_shell_line(line);
    if (!output) {
        return runtime::fail_errno(errno, "run", variable);
    }
    if (!output->succeeded || output->text.empty()) {
        return fail(Errc::invalid_argument,
                    fmt::format("{}: '{}' has failed or printed nothing", variable, line));
    }
    return output->text.substr(0, output->text.find_last_not_of("\r\n") + 1);
}

// wurstmeister/kafka: lines of shell whose output stands for _{NAME} in the settings, or is a setting.
Status run_shell_lines(std::map<std::string, std::string>& variables) {
    constexpr std::array<std::pair<const char*, const char*>, 4> kLines{{
        {"HOSTNAME_COMMAND", ""},
        {"PORT_COMMAND", ""},
        {"BROKER_ID_COMMAND", "KAFKA_BROKER_ID"},
        {"RACK_COMMAND", "KAFKA_BROKER_RACK"},
    }};
    for (const auto& [name, setting] : kLines) {
        const auto line = variables.find(name);
        if (line == variables.end() || line->second.empty()) {
            continue;
        }
        const std::string output = TRY(output_of(name, line->second));
        if (*setting != '\0') {
            variables.try_emplace(setting, output);
            continue;
        }
        const std::string mark = fmt::format("_{{{}}}", name);
        for (auto& [variable, value] : variables) {
            for (std::size_t at = 0;
                 variable.starts_with("KAFKA_") && (at = value.find(mark, at)) != std::string::npos;
                 at += output.size()) {
                value.replace(at, mark.size(), output);
            }
        }
    }
    return {};
}

}  // namespace

Result<int> container_start(const Invocation& invocation) {
    TRY(read_environment_files(invocation.bin_directory));
    std::array<char, 256> host{};
    ::gethostname(host.data(), host.size() - 1);
    std::map<std::string, std::string> variables = own_environment();
    if (invocation.words.empty()) {
        TRY(run_shell_lines(variables));
    }
    const std::string zoo_config = find_zoo_config(invocation);
    const auto plan = TRY(plan_container({.environment = std::move(variables),
                                          .words = invocation.words,
                                          .host_name = host.data(),
                                          .mounts = find_mounts(),
                                          .zoo_config = zoo_config,
                                          .zoo_folders = folders_in(zoo_config),
                                          .read_file = read_text_file}));
    if (!plan.data.empty()) {
        const Owner owner = owner_of(plan.data.front());
        TRY(prepare_folders(plan));
        TRY(leave_root(plan, owner));
    }
    set_environment(plan.environment);
    run_beside(plan.afterwards, invocation.bin_directory);
    std::vector<std::string> words = plan.command;
    ::execvp(words.front().c_str(), pointers_to(words).data());
    return runtime::fail_errno(errno, "run", words.front());
}

}  // namespace millrace::cli
