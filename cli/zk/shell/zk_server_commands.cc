// Commands of the ZooKeeper shell about watches, the session and the ensemble.
#include <fmt/format.h>

#include <array>
#include <charconv>

#include "cli/frame/input_file.h"
#include "cli/zk/connection/zk_requests.h"
#include "cli/zk/shell/zk_commands.h"
#include "lib/base/properties.h"
#include "lib/base/text.h"

namespace millrace::cli {
namespace {

constexpr std::array kAddWatchOptions{ZkOption{"m", true}};
constexpr std::array kRemoveOptions{ZkOption{"c"}, ZkOption{"d"}, ZkOption{"p"},
                                    ZkOption{"r"}, ZkOption{"a"}, ZkOption{"l"}};
constexpr std::array kConfigOptions{ZkOption{"s"}, ZkOption{"w"}, ZkOption{"c"}};
constexpr std::array kReconfigOptions{ZkOption{"s"},          ZkOption{"v", true},
                                      ZkOption{"file", true}, ZkOption{"members", true},
                                      ZkOption{"add", true},  ZkOption{"remove", true}};
constexpr std::string_view kAddWatchArguments =
    "[-m mode] path # optional mode is one of [PERSISTENT, PERSISTENT_RECURSIVE] - default is "
    "PERSISTENT_RECURSIVE";
constexpr std::string_view kReconfigArguments =
    "[-s] [-v version] [[-file path] | [-members serverID=host:port1:port2;port3[,...]*]] | "
    "[-add serverId=host:port1:port2;port3[,...]]* [-remove serverId[,...]*]";

Status add_watch(ZkSession& session, const ZkArguments& arguments) {
    const std::string mode = upper_case(arguments.value("m").value_or("PERSISTENT_RECURSIVE"));
    const bool known = mode == "PERSISTENT" || mode == "PERSISTENT_RECURSIVE";
    if (arguments.operands().size() != 1 || !known) {
        return fail(Errc::invalid_argument, fmt::format("addWatch {}", kAddWatchArguments));
    }
    const std::string path = TRY(path_at(arguments, 0));
    const auto answer =
        session.call<zk::Nothing>(&zk::Client::add_watch, path,
                                  mode == "PERSISTENT" ? zk::AddWatchMode::persistent
                                                       : zk::AddWatchMode::persistent_recursive,
                                  session.watcher(true));
    return status_of(answer, path);
}

zk::WatcherType watcher_type(const ZkArguments& arguments) {
    constexpr std::array<std::pair<std::string_view, zk::WatcherType>, 4> kTypes{{
        {"c", zk::WatcherType::children},
        {"d", zk::WatcherType::data},
        {"p", zk::WatcherType::persistent},
        {"r", zk::WatcherType::persistent_recursive},
    }};
    for (const auto& [option, type] : kTypes) {
        if (arguments.has(option)) {
            return type;
        }
    }
    return zk::WatcherType::any;
}

Status remove_watches(ZkSession& session, const ZkArguments& arguments) {
    const std::string path = TRY(path_at(arguments, 0));
    const zk::WatcherType type = watcher_type(arguments);
    if (arguments.has("l") && session.state() != "CONNECTED") {
        session.forget_watches(path, type);
        return {};
    }
    return status_of(session.call<zk::Nothing>(&zk::Client::remove_watches, path, type), path);
}

// "100000000 host:2181,host2:2181": the version and where clients connect, of the lines of a configuration.
Result<std::string> client_addresses(std::string_view text) {
    std::string version;
    std::vector<std::string> addresses;
    for (const Property& entry : TRY(parse_properties(text))) {
        if (entry.key == "version") {
            version = entry.value;
        }
        if (!entry.key.starts_with("server.")) {
            continue;
        }
        std::string& address = addresses.emplace_back();
        const std::size_t semicolon = entry.value.rfind(';');
        if (semicolon != std::string::npos) {
            const std::string client = entry.value.substr(semicolon + 1);
            address = client.find(':') == std::string::npos ? "0.0.0.0:" + client : client;
        }
    }
    return fmt::format("{} {}", version, fmt::join(addresses, ","));
}

Status show_config(ZkSession& session, const ZkArguments& arguments) {
    const auto answer =
        session.call<zk::NodeData>(&zk::Client::get_config, session.watcher(arguments.has("w")));
    TRY(status_of(answer, "/zookeeper/config"));
    const std::string text(answer.value.has_data ? as_text(answer.value.data) : "null");
    fmt::print("{}\n", arguments.has("c") ? TRY(client_addresses(text)) : text);
    print_stat_if_asked(arguments, answer.value.stat);
    return {};
}

// The members that a file of dynamic configuration names, a line each.
Result<std::string> members_of_file(const std::string& path) {
    const auto text = read_text_file(path);
    if (!text) {
        return fail(Errc::invalid_argument,
                    fmt::format("Error processing {}: {}", path, text.error().message));
    }
    std::string members;
    for (const Property& entry : TRY(parse_properties(*text))) {
        members += fmt::format("{}={}\n", entry.key, entry.value);
    }
    return members;
}

Result<zk::ReconfigRequest> reconfiguration(const ZkArguments& arguments) {
    const bool whole = arguments.has("file") || arguments.has("members");
    const bool steps = arguments.has("add") || arguments.has("remove");
    if (!whole && !steps) {
        return fail(Errc::invalid_argument, fmt::format("reconfig {}", kReconfigArguments));
    }
    zk::ReconfigRequest request;
    request.cur_config_id = -1;
    if (const auto version = arguments.value("v")) {
        const char* const end = version->data() + version->size();
        const auto [at, error] = std::from_chars(version->data(), end, request.cur_config_id, 16);
        if (error != std::errc{} || at != end) {
            return fail(Errc::invalid_argument,
                        "-v must be followed by a long (configuration version)");
        }
    }
    if (whole && steps) {
        return fail(Errc::invalid_argument,
                    "Can't use -file or -members together with -add or -remove (mixing "
                    "incremental and non-incremental modes is not allowed)");
    }
    if (arguments.has("file") && arguments.has("members")) {
        return fail(Errc::invalid_argument,
                    "Can't use -file and -members together (conflicting non-incremental modes)");
    }
    const auto lower = [&arguments](std::string_view option) {
        return arguments.value(option).transform(
            [](const std::string& text) { return lower_case(text); });
    };
    request.joining_servers = lower("add");
    request.leaving_servers = lower("remove");
    request.new_members = lower("members");
    if (const auto file = arguments.value("file")) {
        request.new_members = TRY(members_of_file(*file));
    }
    return request;
}

Status reconfigure(ZkSession& session, const ZkArguments& arguments) {
    const zk::ReconfigRequest request = TRY(reconfiguration(arguments));
    const auto answer = session.call<zk::NodeData>(&zk::Client::reconfigure, request);
    TRY(status_of(answer, ""));
    fmt::print("Committed new configuration:\n{}\n", as_text(answer.value.data));
    print_stat_if_asked(arguments, answer.value.stat);
    return {};
}

Status sync(ZkSession& session, const ZkArguments& arguments) {
    const std::string path = TRY(path_at(arguments, 0));
    const auto answer = session.call<zk::Nothing>(&zk::Client::sync, path);
    if (answer.ok()) {
        fmt::print("Sync is OK\n");
    } else {
        fmt::print("Sync has failed. rc={}\n", static_cast<std::int32_t>(answer.error));
    }
    return {};
}

Status add_auth(ZkSession& session, const ZkArguments& arguments) {
    const std::vector<std::string>& words = arguments.operands();
    const auto answer = session.call<zk::Nothing>(&zk::Client::add_auth, words[0],
                                                  as_bytes(words.size() > 1 ? words[1] : ""));
    return status_of(answer, words[0]);
}

Status who_am_i(ZkSession& session, const ZkArguments&) {
    const auto answer = session.call<std::vector<zk::ClientInfo>>(&zk::Client::who_am_i);
    TRY(status_of(answer, ""));
    fmt::print("Auth scheme: User\n");
    for (const zk::ClientInfo& info : answer.value) {
        fmt::print("{}: {}\n", info.auth_scheme, info.user);
    }
    return {};
}

constexpr std::array kServerCommands{
    ZkCommand{.name = "addWatch",
              .arguments = kAddWatchArguments,
              .options = {kAddWatchOptions},
              .operands_min = 1,
              .run = add_watch},
    ZkCommand{.name = "addauth", .arguments = "scheme auth", .operands_min = 1, .run = add_auth},
    ZkCommand{.name = "config",
              .arguments = "[-c] [-w] [-s]",
              .options = {kConfigOptions},
              .run = show_config},
    ZkCommand{.name = "reconfig",
              .arguments = kReconfigArguments,
              .options = {kReconfigOptions},
              .run = reconfigure},
    ZkCommand{.name = "removewatches",
              .arguments = "path [-c|-d|-a] [-l]",
              .options = {kRemoveOptions},
              .operands_min = 1,
              .run = remove_watches},
    ZkCommand{.name = "sync", .arguments = "path", .operands_min = 1, .run = sync},
    ZkCommand{.name = "whoami", .arguments = "", .run = who_am_i},
};

}  // namespace

std::span<const ZkCommand> server_commands() {
    return kServerCommands;
}

}  // namespace millrace::cli
