// docker-entrypoint.sh: the first program of a container. It carries out what container_plan reads from the variables and then
// becomes the server.
#include <fmt/format.h>
#include <grp.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <filesystem>

#include "cli/container/container_plan.h"
#include "cli/container/volume_search.h"
#include "cli/frame/command.h"
#include "cli/frame/event_runner.h"
#include "cli/frame/input_file.h"
#include "cli/frame/server_process.h"
#include "cli/zk/connection/zoo_settings.h"
#include "lib/base/backoff.h"
#include "lib/base/java_values.h"
#include "lib/runtime/posix/posix_error.h"
#include "lib/runtime/posix/posix_file_system.h"
#include "lib/runtime/program.h"

namespace millrace::cli {
namespace {

namespace fs = std::filesystem;

// The user of the image, for folders that belong to root.
constexpr ::uid_t kOwnUser = 10'001;
// The user of cp-schema-registry, who can read the keystores that are mounted for it.
constexpr ::uid_t kConfluentUser = 1000;

// The zoo.cfg that `zkServer.sh start-foreground [zoo.cfg]` names. One that is mounted for bitnami/zookeeper or
// wurstmeister/zookeeper takes its place, as there.
std::string find_zoo_config(const Invocation& invocation, const std::set<std::string>& mounts) {
    const std::vector<std::string>& words = invocation.words;
    const bool is_named = words.size() > 2 && words[1] == "start-foreground";
    const std::string path =
        fs::weakly_canonical(zoo_config_path(invocation.bin_directory, is_named ? words[2] : ""))
            .string();
    constexpr std::string_view kVersioned = "/opt/zookeeper-";
    const auto versioned = mounts.lower_bound(std::string(kVersioned));
    const fs::path mounted =
        versioned != mounts.end() && versioned->starts_with(kVersioned)
            ? versioned->substr(0, versioned->find('/', kVersioned.size())) + "/conf/zoo.cfg"
            : "/bitnami/zookeeper/conf/zoo.cfg";
    std::error_code error;
    if (fs::exists(mounted)) {  // what a reconfiguration has written since is newer, and stays
        fs::copy_file(mounted, path, fs::copy_options::update_existing, error);
    }
    return error ? mounted.string() : path;
}

// Of an existing zoo.cfg; what is wrong with it the coordinator says itself.
std::vector<std::string> folders_in(const std::string& zoo_config) {
    Variables settings;
    for (const Property& entry : read_property_file(*runtime::make_posix_file_system(), zoo_config)
                                     .value_or(std::vector<Property>())) {
        settings[entry.key] = java::trim(entry.value);
    }
    std::vector<std::string> folders;
    for (const char* const key : {"dataDir", "dataLogDir"}) {
        if (has_value(settings, "dataDir") && has_value(settings, key)) {
            folders.push_back(settings[key]);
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
        return runtime::make_posix_file_system()->replace_file(plan.data.front() + "/myid",
                                                               as_bytes(plan.server_id + '\n'));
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

// Testcontainers and start scripts wait for these lines of a KRaft node.
void announce_start(EventRunner& runner, const runtime::Endpoint& listener) {
    const Instant deadline = runner.loop().now() + 600s;
    while (runner.loop().now() < deadline) {
        if (runner.can_connect(listener, 1s)) {
            print_flushed("Transitioning from RECOVERY to RUNNING.\nKafka Server started\n");
            return;
        }
        runner.run_until([] { return false; }, 20ms);
    }
}

// In a process of its own, as this one becomes the server that the commands wait for. A command that
// fails is repeated for half a minute, because a topic may need brokers that are still starting.
void run_beside(const ContainerPlan& plan, const std::string& bin_directory) {
    if ((plan.afterwards.empty() && !plan.announced) || ::fork() != 0) {
        return;
    }
    EventRunner runner;
    std::vector<std::vector<std::string>> left = plan.afterwards;
    const auto run_left = [&] {
        std::erase_if(left, [&](std::vector<std::string> command) {
            command.front() = fmt::format("{}/{}", bin_directory, command.front());
            return run_to_end(runner, command, "", "").value_or(exit_failed) == exit_ok;
        });
    };
    run_left();
    if (plan.announced) {
        announce_start(runner, *plan.announced);
    }
    Backoff backoff(2s, 16s);
    for (int retries = 4; !left.empty() && retries > 0; --retries) {
        runner.run_until([] { return false; }, backoff.failed());
        run_left();
    }
    ::_exit(left.empty() ? exit_ok : exit_failed);
}

Status execute(std::vector<std::string> words) {
    ::execvp(words.front().c_str(), pointers_to(words).data());
    return runtime::fail_errno(errno, "run", words.front());
}

// Runs CUSTOM_INIT_SCRIPT of wurstmeister/kafka, and once for each volume the scripts that are mounted
// for bitnami/kafka. The entry point then starts again, with the variables that the former has
// exported. What the others export would last for one start only, so it does not count.
constexpr const char* kInitScripts = R"sh(set -e
settings() { md5sum /opt/kafka/config/server.properties 2>/dev/null || true; }
entry_point=("$@") before=$(settings) marker=/bitnami/kafka/.user_scripts_initialized
eval "${CUSTOM_INIT_SCRIPT:-}"
for script in /docker-entrypoint-initdb.d/*.sh; do
  if [ ! -f "$script" ] || [ -e "$marker" ]; then continue; fi
  if [ -x "$script" ]; then "$script"; else (. "$script"); fi
done
if [ "$(settings)" != "$before" ]; then
  echo "an init script has changed server.properties, which is not read; set KAFKA_ variables on the container instead" >&2
  exit 1
fi
if [ -d /docker-entrypoint-initdb.d ] && [ -d /bitnami ]; then
  [ -d /bitnami/kafka ] || { mkdir /bitnami/kafka && chown "$(stat -c %u:%g /bitnami)" /bitnami/kafka; } || true
  touch "$marker" || true
fi
MILLRACE_INIT_SCRIPTS_DONE=true exec "${entry_point[@]}")sh";

Status run_init_scripts(const Invocation& invocation) {
    const bool has_scripts = !from_environment("CUSTOM_INIT_SCRIPT").empty() ||
                             fs::exists("/docker-entrypoint-initdb.d");
    if (!has_scripts || !starts_server(invocation.words) ||
        !from_environment("MILLRACE_INIT_SCRIPTS_DONE").empty()) {
        return {};
    }
    std::vector<std::string> words{"bash",
                                   "-c",
                                   kInitScripts,
                                   "init",
                                   invocation.bin_directory + "/millrace",
                                   "docker-entrypoint"};
    words.insert(words.end(), invocation.words.begin(), invocation.words.end());
    return execute(std::move(words));
}

// The images run these lines with bash.
std::optional<std::string> output_of_line(const std::string& line) {
    ::setenv("MILLRACE_SHELL_LINE", line.c_str(), 1);
    const auto output = run_shell_line(R"(exec bash -c "$MILLRACE_SHELL_LINE")");
    return output && output->succeeded ? std::optional(output->text) : std::nullopt;
}

Container describe_container(const Invocation& invocation) {
    std::array<char, 256> host{};
    ::gethostname(host.data(), host.size() - 1);
    const std::set<std::string> mounts = find_mounts();
    const std::string zoo_config = find_zoo_config(invocation, mounts);
    const auto search = [mounts, program = invocation.program] {
        VolumeSearch result = search_for_data(mounts);
        for (const std::string& volume : result.incomplete) {
            fmt::print(
                stderr,
                "{}: {} was not searched for data completely, because it is unreadable or has too many files\n",
                program, volume);
        }
        return std::move(result.found);
    };
    return {.environment = runtime::read_environment(),
            .words = invocation.words,
            .host_name = host.data(),
            .mounts = mounts,
            .zoo_config = zoo_config,
            .zoo_folders = folders_in(zoo_config),
            .read_file = read_text_file,
            .run_line = output_of_line,
            .look_at = look_at_directory,
            .search_volumes = search};
}

}  // namespace

Result<int> container_start(const Invocation& invocation) {
    TRY(run_init_scripts(invocation));
    if (const std::string folder = from_environment("ZOO_CONF_DIR"); !folder.empty()) {
        ::setenv("ZOOCFGDIR", folder.c_str(), 0);
    }
    TRY(read_environment_files(invocation.bin_directory));
    const auto plan = TRY(plan_container(describe_container(invocation)));
    for (const std::string& notice : plan.notices) {
        fmt::print(stderr, "{}: {}\n", invocation.program, notice);
    }
    if (!plan.data.empty()) {
        const Owner owner = owner_of(plan.data.front());
        TRY(prepare_folders(plan));
        TRY(leave_root(plan, owner));
    } else if (plan.is_registry) {
        TRY(leave_root(plan, {kConfluentUser, kConfluentUser}));
    }
    set_environment(plan.environment);
    run_beside(plan, invocation.bin_directory);
    return fail(execute(plan.command).error());
}

}  // namespace millrace::cli
