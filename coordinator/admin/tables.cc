#include "coordinator/admin/tables.h"

#include <fmt/format.h>

#include "coordinator/admin/monitor.h"
#include "coordinator/server/node.h"
#include "lib/base/collections.h"
#include "lib/runtime/version.h"

namespace millrace::coordinator::server {

namespace {

std::map<tree::WatcherId, std::int64_t> sessions_of(Node& node) {
    std::map<tree::WatcherId, std::int64_t> sessions;
    for (const ClientConnection* connection : node.clients().connections()) {
        sessions[connection->id()] = connection->session();
    }
    return sessions;
}

// What conf shows of an ensemble behind the rest.
void add_ensemble_rows(const Node& node, Rows& rows) {
    const ServerOptions& options = node.options();
    const EnsembleOptions& ensemble = *options.ensemble;
    const zab::QuorumServer& own = node.database().own_line();
    const auto number = [](auto value) { return fmt::format("{}", value); };
    rows.emplace_back("initLimit", number(ensemble.init_limit / options.tick));
    rows.emplace_back("syncLimit", number(ensemble.sync_limit / options.tick));
    rows.emplace_back("electionAlg", "3");
    rows.emplace_back("electionPort", number(own.addresses.front().election_port));
    rows.emplace_back("quorumPort", number(own.addresses.front().quorum_port));
    rows.emplace_back("peerType", own.type == zab::LearnerType::observer ? "1" : "0");
}

}  // namespace

Rows configuration_table(Node& node) {
    const ServerOptions& options = node.options();
    const storage::DataDirectory& directory = node.database().directory();
    const auto number = [](auto value) { return fmt::format("{}", value); };
    Rows rows{
        {"clientPort", number(node.client_port())},
        {"secureClientPort", number(node.secure_client_port())},
        {"dataDir", directory.snapshots},
        {"dataDirSize", number(file_figures(node).snapshot_directory_bytes)},
        {"dataLogDir", directory.logs},
        {"dataLogSize", number(file_figures(node).log_directory_bytes)},
        {"tickTime", number(to_millis(options.tick))},
        {"maxClientCnxns", number(options.connections_per_ip_max)},
        {"minSessionTimeout", number(options.session_timeout_min_ms)},
        {"maxSessionTimeout", number(options.session_timeout_max_ms)},
        {"clientPortListenBacklog", number(options.backlog)},
        {"serverId", number(options.server_id)},
    };
    if (options.ensemble) {
        add_ensemble_rows(node, rows);
    }
    return rows;
}

Rows environment_table(Node& node) {
    Rows rows{{"zookeeper.version", shown_version()},
              {"millrace.version", std::string(runtime::version())},
              {"millrace.revision", std::string(runtime::revision())}};
    // Java's lines; it shows a property that it does not have like this too.
    for (const std::string_view name :
         {"java.version", "java.vendor", "java.home", "java.class.path", "java.library.path",
          "java.io.tmpdir", "java.compiler"}) {
        rows.emplace_back(name, "<NA>");
    }
    rows.emplace_back("os.name", "Linux");
    const auto& settings = node.options().settings;
    rows.insert(rows.end(), settings.begin(), settings.end());
    return rows;
}

const FileFigures& file_figures(Node& node) {
    return node.database().file_survey().figures();
}

std::map<std::int64_t, std::set<std::string>> watched_by_session(Node& node) {
    const auto sessions = sessions_of(node);
    std::map<std::int64_t, std::set<std::string>> result;
    for (const auto& [watcher, paths] : node.clients().watches().by_watcher()) {
        result[value_or(sessions, watcher, 0)].insert(paths.begin(), paths.end());
    }
    return result;
}

std::map<std::string, std::set<std::int64_t>> watched_by_path(Node& node) {
    const auto sessions = sessions_of(node);
    std::map<std::string, std::set<std::int64_t>> result;
    for (const auto& [path, watchers] : node.clients().watches().by_path()) {
        for (const tree::WatcherId watcher : watchers) {
            result[path].insert(value_or(sessions, watcher, 0));
        }
    }
    return result;
}

}  // namespace millrace::coordinator::server
