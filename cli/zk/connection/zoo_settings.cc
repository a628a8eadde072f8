#include "cli/zk/connection/zoo_settings.h"

#include <fmt/format.h>

#include <cstdlib>
#include <filesystem>
#include <map>

#include "cli/frame/input_file.h"
#include "cli/frame/server_process.h"
#include "coordinator/zab/server_line.h"
#include "lib/base/collections.h"
#include "lib/base/ip_address.h"
#include "lib/base/java_values.h"
#include "lib/base/saved_text.h"
#include "lib/base/text.h"

namespace millrace::cli {
namespace {

constexpr std::uint16_t kDefaultPort = 2181;
constexpr std::uint64_t kMyidBytesMax = 64;

using Entries = std::map<std::string, std::string, std::less<>>;

Status add_entries(runtime::FileSystem& files, const std::string& path, Entries& entries) {
    for (const Property& entry : TRY(read_property_file(files, path))) {
        entries.insert_or_assign(entry.key, std::string(java::trim(entry.value)));
    }
    return {};
}

// What stands behind the semicolon of this server's line; port 0 when nothing does.
Result<runtime::Endpoint> client_of_line(const Entries& entries, std::string_view myid) {
    const std::string key = fmt::format("server.{}", java::trim(myid));
    const std::string line = value_or(entries, key, "");
    if (line.empty()) {
        return runtime::Endpoint{};
    }
    const auto server = TRY(with_context(key, coordinator::zab::QuorumServer::parse(0, line)));
    return server.client ? runtime::Endpoint{server.client->host, server.client->port}
                         : runtime::Endpoint{};
}

Result<runtime::Endpoint> client_of_port(const Entries& entries, const std::string& key) {
    const std::string port = value_or(entries, key, "");
    const auto number = java::parse_int32(port);
    if (!number || *number < 0 || *number > UINT16_MAX) {
        return fail(Errc::invalid_argument, fmt::format("{}: '{}' is no port", key, port));
    }
    return runtime::Endpoint{java_address(value_or(entries, key + "Address", "")),
                             static_cast<std::uint16_t>(*number)};
}

}  // namespace

Result<std::vector<Property>> read_property_file(runtime::FileSystem& files,
                                                 const std::string& path) {
    const Bytes bytes = TRY(files.read_file(path, kPropertiesBytesMax));
    return with_context(path, parse_properties(as_text(bytes)));
}

void take_config_folder(std::vector<std::string>& words) {
    constexpr std::string_view kWithValue = "--config=";
    if (words.size() > 1 && words.front() == "--config") {
        ::setenv("ZOOCFGDIR", words[1].c_str(), 1);
        words.erase(words.begin(), words.begin() + 2);
    } else if (!words.empty() && words.front().starts_with(kWithValue)) {
        ::setenv("ZOOCFGDIR", words.front().substr(kWithValue.size()).c_str(), 1);
        words.erase(words.begin());
    }
}

Status read_environment_files(const std::string& bin_directory) {
    namespace fs = std::filesystem;
    const std::string named = from_environment("ZOOCFGDIR");
    const fs::path folder =
        named.empty() ? fs::path(bin_directory).parent_path() / "conf" : fs::path(named);
    for (const std::string_view name : {"zookeeper-env.sh", "java.env"}) {
        const fs::path path = fs::absolute(folder / name);
        if (!fs::exists(path)) {
            continue;
        }
        // What it sets need not be exported, and what it prints is not ours.
        ::setenv("MILLRACE_SOURCED", path.c_str(), 1);
        const auto shell = run_shell_line(
            "exec \"$(command -v bash || echo sh)\" -c "
            "'set -a; . \"$MILLRACE_SOURCED\" >&2; unset MILLRACE_SOURCED; env -0'");
        ::unsetenv("MILLRACE_SOURCED");
        if (!shell || !shell->succeeded) {
            return fail(Errc::io_error, fmt::format("{}: the shell cannot read it", path.string()));
        }
        for (const std::string_view entry : split_text(shell->text, '\0')) {
            if (entry.contains('=')) {
                const auto [variable, value] = split_pair(entry);
                ::setenv(variable.c_str(), value.c_str(), 1);
            }
        }
    }
    return {};
}

std::string zoo_config_path(const std::string& bin_directory, std::string name) {
    namespace fs = std::filesystem;
    if (name.empty()) {
        name = from_environment("ZOOCFG", "zoo.cfg");
    }
    if (name.find('/') != std::string::npos) {
        return name;
    }
    if (const std::string folder = from_environment("ZOOCFGDIR"); !folder.empty()) {
        return (fs::path(folder) / name).string();
    }
    const fs::path beside = fs::path(bin_directory).parent_path() / "conf";
    for (const fs::path& place : {beside, fs::path("conf"), fs::path(".")}) {
        if (fs::exists(place / name)) {
            return (place / name).string();
        }
    }
    return (beside / name).string();
}

Result<ZooSettings> read_zoo_settings(runtime::FileSystem& files, const std::string& path) {
    Entries entries;
    TRY(add_entries(files, path, entries));
    ZooSettings settings{.data_directory = value_or(entries, "dataDir", ""),
                         .log_directory = value_or(entries, "dataLogDir", ""),
                         .client = {}};
    if (settings.data_directory.empty()) {
        return fail(Errc::invalid_argument, fmt::format("{}: dataDir is not set", path));
    }
    Result<runtime::Endpoint> client;
    if (entries.contains("clientPort")) {
        client = client_of_port(entries, "clientPort");
    } else {
        if (const std::string members = value_or(entries, "dynamicConfigFile", "");
            !members.empty()) {
            TRY(add_entries(files, members, entries));
        }
        const auto myid =
            files.read_file(runtime::join_path(settings.data_directory, "myid"), kMyidBytesMax);
        client =
            client_of_line(entries, myid ? decode_saved_value(as_text(*myid)).value_or("") : "");
        settings.is_secure = client && client->port == 0 && entries.contains("secureClientPort");
        if (settings.is_secure) {
            client = client_of_port(entries, "secureClientPort");
        }
    }
    if (!client) {
        return fail(client.error().code, fmt::format("{}: {}", path, client.error().message));
    }
    settings.client = seen_from_here(*client);
    if (settings.client.port == 0) {
        settings.client.port = kDefaultPort;
    }
    return settings;
}

}  // namespace millrace::cli
