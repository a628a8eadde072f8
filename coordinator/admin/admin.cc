#include "coordinator/admin/admin.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <vector>

#include "coordinator/admin/backup_pages.h"
#include "coordinator/admin/monitor.h"
#include "coordinator/admin/quorum_pages.h"
#include "coordinator/admin/tables.h"
#include "coordinator/server/node.h"
#include "coordinator/zab/zxid.h"
#include "lib/base/ip_address.h"

namespace millrace::coordinator::server {

namespace {

using Json = nlohmann::ordered_json;

struct Command {
    std::string_view name;
    std::vector<std::string_view> aliases;
    void (*answer)(Node& node, Json& out);
    bool always = false;       // also while the server takes no requests
    bool shows_files = false;  // it needs fresh file_figures()

    bool is_called(std::string_view asked) const {
        return asked == name || std::ranges::find(aliases, asked) != aliases.end();
    }
};

Json figure_json(const Figure& figure) {
    return std::visit([](const auto& value) { return Json(value); }, figure.value);
}

void add_rows(const Rows& rows, Json& out) {
    for (const auto& [key, value] : rows) {
        out[key] = value;
    }
}

void answer_configuration(Node& node, Json& out) {
    const ServerOptions& options = node.options();
    out["client_port"] = node.client_port();
    out["data_dir"] = node.database().directory().snapshots;
    out["data_log_dir"] = node.database().directory().logs;
    out["tick_time"] = to_millis(options.tick);
    out["max_client_cnxns"] = options.connections_per_ip_max;
    out["min_session_timeout"] = options.session_timeout_min_ms;
    out["max_session_timeout"] = options.session_timeout_max_ms;
    out["client_port_listen_backlog"] = options.backlog;
    out["server_id"] = options.server_id;
}

Json connections_json(Node& node, bool secure) {
    Json list = Json::array();
    for (const ClientConnection* connection : node.clients().connections()) {
        if (connection->is_secure() != secure) {
            continue;
        }
        const ClientConnection::Counters& counters = connection->counters();
        const std::int64_t age = to_millis(node.loop().now() - connection->established());
        Json item;
        item["remote_socket_address"] = connection->peer().to_string();
        item["interest_ops"] = connection->ended() ? 0 : 1;
        item["outstanding_requests"] = connection->outstanding();
        item["packets_received"] = counters.received;
        item["packets_sent"] = counters.sent;
        item["session_id"] = connection->session();
        item["last_operation"] = counters.last_operation;
        item["established"] = node.loop().wall_now().millis - age;
        item["session_timeout"] = connection->timeout_ms();
        item["last_cxid"] = counters.last_cxid;
        item["last_zxid"] = counters.last_zxid;
        item["last_response_time"] = counters.last_response.millis;
        item["last_latency"] = counters.last_latency_ms;
        item["min_latency"] = counters.latency.min;
        item["avg_latency"] = counters.latency.average();
        item["max_latency"] = counters.latency.max;
        list.push_back(std::move(item));
    }
    return list;
}

void answer_connections(Node& node, Json& out) {
    out["connections"] = connections_json(node, false);
    out["secure_connections"] = connections_json(node, true);
}

void answer_connection_stat_reset(Node& node, Json&) {
    for (ClientConnection* connection : node.clients().connections()) {
        connection->reset_counters();
    }
}

void answer_dirs_json(Node& node, Json& out) {
    out["datadir_size"] = file_figures(node).snapshot_directory_bytes;
    out["logdir_size"] = file_figures(node).log_directory_bytes;
}

void answer_dump_json(Node& node, Json& out) {
    Json expiries = Json::object();
    for (const auto& [expiry, sessions] : node.session_expiries()) {
        const std::int64_t at =
            node.loop().wall_now().millis + to_millis(expiry - node.loop().now());
        expiries[fmt::format("{}", at)] = sessions;
    }
    out["expiry_time_to_session_ids"] = std::move(expiries);
    Json owners = Json::object();
    for (const std::int64_t owner : node.nodes().ephemeral_owners()) {
        owners[fmt::format("{}", owner)] = *node.nodes().ephemerals(owner);
    }
    out["session_id_to_ephemeral_paths"] = std::move(owners);
}

void answer_environment(Node& node, Json& out) {
    add_rows(environment_table(node), out);
}

void answer_hash_json(Node& node, Json& out) {
    Json digests = Json::array();
    for (const tree::NodeTree::PastDigest& past : node.nodes().past_digests()) {
        digests.push_back({{"zxid", past.zxid}, {"digest_version", 2}, {"digest", past.digest}});
    }
    out["digests"] = std::move(digests);
}

void answer_initial_configuration(Node& node, Json& out) {
    std::string text;
    for (const auto& [key, value] : node.options().settings) {
        text += fmt::format("{}={}\n", key, value);
    }
    out["initial_configuration"] = text;
}

void answer_is_read_only(Node& node, Json& out) {
    out["read_only"] = node.clients().read_only();
}

void answer_last_snapshot(Node& node, Json& out) {
    const storage::SnapshotFile& newest = file_figures(node).newest_snapshot;
    out["zxid"] = fmt::format("{:x}", static_cast<std::uint64_t>(newest.zxid));
    out["timestamp"] = newest.modified_millis / 1'000;
}

void answer_monitor(Node& node, Json& out) {
    for (const Figure& figure : figures(node)) {
        out[figure.name] = figure_json(figure);
    }
}

void answer_ruok_json(Node&, Json&) {}

void answer_server_stats(Node& node, Json& out) {
    const Statistics& statistics = node.statistics();
    const Json client_response = {{"last_buffer_size", statistics.response_size.last},
                                  {"min_buffer_size", statistics.response_size.min},
                                  {"max_buffer_size", statistics.response_size.max}};
    out["version"] = shown_version();
    out["read_only"] = node.clients().read_only();
    out["server_stats"] = {
        {"packets_sent", statistics.packets_sent},
        {"packets_received", statistics.packets_received},
        {"max_latency", statistics.latency.max},
        {"min_latency", statistics.latency.min},
        {"avg_latency", statistics.latency.average()},
        {"num_alive_client_connections", node.clients().connections().size()},
        {"outstanding_requests", node.clients().outstanding()},
        {"auth_failed_count", statistics.auth_failed},
        {"fsync_threshold_exceed_count", node.database().txn_log().figures().slow_syncs},
        {"client_response_stats", client_response},
        {"provider_null", false},
        {"data_dir_size", file_figures(node).snapshot_directory_bytes},
        {"log_dir_size", file_figures(node).log_directory_bytes},
        {"non_mtlsremote_conn_count", node.clients().without_certificate()},
        {"non_mtlslocal_conn_count", 0},
        {"server_state", node.mode()},
        {"uptime", to_millis(node.loop().now() - node.started())},
        {"last_processed_zxid", node.nodes().last_zxid()},
    };
    out["client_response"] = client_response;
    if (node.mode() == "leader") {
        out["proposal_stats"] = {{"last_buffer_size", statistics.proposal_size.last},
                                 {"min_buffer_size", statistics.proposal_size.min},
                                 {"max_buffer_size", statistics.proposal_size.max}};
    }
    out["node_count"] = node.nodes().node_count() + 1;
}

void answer_stats(Node& node, Json& out) {
    answer_server_stats(node, out);
    answer_connections(node, out);
}

void answer_stat_reset(Node& node, Json&) {
    node.statistics().reset();
}

void answer_watches(Node& node, Json& out) {
    Json sessions = Json::object();
    for (const auto& [session, paths] : watched_by_session(node)) {
        sessions[fmt::format("{}", session)] = paths;
    }
    out["session_id_to_watched_paths"] = std::move(sessions);
}

void answer_watches_by_path(Node& node, Json& out) {
    out["path_to_session_ids"] = watched_by_path(node);
}

void answer_watch_summary(Node& node, Json& out) {
    out["num_connections"] = node.clients().watches().watcher_count();
    out["num_paths"] = node.clients().watches().path_count();
    out["num_total_watches"] = node.clients().watches().count();
}

// --- of an ensemble; a server that stands alone answers as Java's does

const zab::QuorumView& view_of(const Node& node) {
    return *node.database().views().committed;
}

Json addresses_of(const zab::QuorumServer& server, std::uint16_t zab::PeerAddress::* port) {
    Json addresses = Json::array();
    for (const zab::PeerAddress& address : server.addresses) {
        addresses.push_back(zab::Address{address.host, address.*port}.to_string());
    }
    return addresses;
}

// Where its line says nothing only the server itself knows.
std::string client_address_of(const Node& node, zab::ServerId id, const zab::QuorumServer& server) {
    if (server.client) {
        return server.client->to_string();
    }
    return id == node.options().ensemble->me ? fmt::format("0.0.0.0:{}", node.local().port) : "";
}

void answer_leader(Node& node, Json& out) {
    const auto leader = node.peer() ? node.peer()->leader() : std::nullopt;
    if (!leader) {
        out["error"] = "server is not initialized";
        return;
    }
    out["is_leader"] = node.mode() == "leader";
    out["leader_id"] = *leader;
    const zab::QuorumServer* line = node.database().views().line_of(*leader);
    out["leader_ip"] = line == nullptr ? "" : line->addresses.front().host;
}

void answer_observers(Node& node, Json& out) {
    Json observers = Json::array();
    if (node.peer() && node.peer()->role()) {
        for (const SyncedObserver& observer : node.peer()->role()->observers()) {
            const std::string address =
                host_and_port(java_address(observer.address.host), observer.address.port);
            observers.push_back({{"remote_socket_address", address}, {"sid", observer.id}});
        }
    }
    out["synced_observers"] = observers.size();
    out["observers"] = std::move(observers);
}

void answer_voting_view(Node& node, Json& out) {
    Json config = Json::object();
    if (node.peer()) {
        for (const zab::ServerId id : view_of(node).voters()) {
            const zab::QuorumServer& server = view_of(node).servers().at(id);
            config[fmt::format("{}", id)] = {
                {"server_addresses", addresses_of(server, &zab::PeerAddress::quorum_port)},
                {"election_addresses", addresses_of(server, &zab::PeerAddress::election_port)},
                {"client_address", client_address_of(node, id, server)},
                {"learner_type", "participant"}};
        }
    }
    out["current_config"] = std::move(config);
}

void answer_zab_state(Node& node, Json& out) {
    if (!node.peer()) {
        out["voting"] = false;
        out["zabstate"] = "";
        return;
    }
    const zab::ServerId me = node.options().ensemble->me;
    const zab::QuorumServer& own = node.database().own_line();
    const std::int64_t zxid = node.clients().newest_zxid();
    out["myid"] = me;
    out["is_leader"] = node.mode() == "leader";
    out["quorum_address"] = {{"all_addresses", addresses_of(own, &zab::PeerAddress::quorum_port)}};
    out["election_address"] = {
        {"all_addresses", addresses_of(own, &zab::PeerAddress::election_port)}};
    out["client_address"] = client_address_of(node, me, own);
    out["voting"] = view_of(node).is_voter(me);
    out["last_zxid"] = fmt::format("{:#x}", zxid);
    out["zab_epoch"] = zab::epoch_of(zxid);
    out["zab_counter"] = zab::counter_of(zxid);
    out["zabstate"] = node.peer()->zab_state();
}

// The observers that `observers` names are not counted, so there is nothing to reset.
void answer_observer_stat_reset(Node&, Json&) {}

// Nothing is traced: the mask is that of a Java server at its start, whatever one asks for.
void answer_trace_mask_json(Node&, Json& out) {
    out["tracemask"] = kTraceMask;
}

const std::vector<Command>& commands() {
    static const std::vector<Command> kCommands{
        {"configuration", {"conf", "config"}, answer_configuration},
        {"connections", {"cons"}, answer_connections},
        {"connection_stat_reset", {"crst"}, answer_connection_stat_reset},
        {"dirs", {}, answer_dirs_json, false, true},
        {"dump", {}, answer_dump_json},
        {"environment", {"env", "envi"}, answer_environment, true},
        {"get_trace_mask", {"gtmk"}, answer_trace_mask_json, true},
        {"hash", {}, answer_hash_json},
        {"initial_configuration", {"icfg"}, answer_initial_configuration},
        {"is_read_only", {"isro"}, answer_is_read_only},
        {"last_snapshot", {"lsnp"}, answer_last_snapshot, false, true},
        {"leader", {"lead"}, answer_leader},
        {"monitor", {"mntr"}, answer_monitor},
        {"observers", {"obsr"}, answer_observers},
        {"observer_connection_stat_reset", {"orst"}, answer_observer_stat_reset},
        {"ruok", {}, answer_ruok_json},
        {"server_stats", {"srvr"}, answer_server_stats, false, true},
        {"stats", {"stat"}, answer_stats, false, true},
        {"set_trace_mask", {"stmk"}, answer_trace_mask_json, true},
        {"stat_reset", {"srst"}, answer_stat_reset},
        {"system_properties", {"sysp"}, answer_environment, true},
        {"voting_view", {}, answer_voting_view},
        {"watches", {"wchc"}, answer_watches},
        {"watches_by_path", {"wchp"}, answer_watches_by_path},
        {"watch_summary", {"wchs"}, answer_watch_summary},
        {"zabstate", {}, answer_zab_state, true},
    };
    return kCommands;
}

runtime::AdminResponse answer(Node& node, std::string_view name) {
    const auto found = std::ranges::find_if(
        commands(), [name](const Command& command) { return command.is_called(name); });
    Json body;
    if (name.find('/') != std::string_view::npos) {
        return {.status = 404, .body = "no such page\n", .content_type = "text/plain"};
    }
    if (found == commands().end()) {
        body["command"] = name;
        body["error"] = fmt::format("Unknown command: {}", name);
        return json_response(200, body);  // as in ZooKeeper: the command failed, not the page
    }
    body["command"] = found->name;
    if (!node.serving() && !found->always) {
        body["error"] = "This ZooKeeper instance is not currently serving requests";
        return json_response(found->name == "monitor" ? 500 : 200, body);
    }
    body["error"] = nullptr;
    found->answer(node, body);
    return json_response(200, body);
}

// These routes take precedence over the one for all commands.
void add_file_routes(Node& node, runtime::AdminHttp& http) {
    for (const Command& command : commands()) {
        if (!command.shows_files) {
            continue;
        }
        const auto handler = [&node, name = command.name](
                                 const runtime::AdminRequest&,
                                 const std::shared_ptr<runtime::AdminReply>& reply) {
            node.database().file_survey().refresh(
                [&node, name, reply] { reply->send(answer(node, name)); });
        };
        const std::string prefix = node.options().admin_prefix + "/";
        http.route_long("GET", prefix + std::string(command.name), handler);
        for (const std::string_view alias : command.aliases) {
            http.route_long("GET", prefix + std::string(alias), handler);
        }
    }
}

runtime::AdminResponse list_commands(const std::string& prefix) {
    std::string body;
    std::vector<std::string_view> names{"restore", "snapshot"};
    std::ranges::transform(commands(), std::back_inserter(names), &Command::name);
    std::ranges::sort(names);
    for (const std::string_view name : names) {
        body += fmt::format("<a href=\"{0}/{1}\">{1}</a>\n<br/>\n", prefix, name);
    }
    return {.status = 200, .body = std::move(body), .content_type = "text/html; charset=utf-8"};
}

}  // namespace

// Names of nodes and commands are any bytes; JSON takes UTF-8 only, so others are shown as U+FFFD.
runtime::AdminResponse json_response(int status, const Json& body) {
    return {.status = status,
            .body = body.dump(2, ' ', false, Json::error_handler_t::replace) + "\n",
            .content_type = "application/json"};
}

void add_admin_routes(Node& node, runtime::AdminHttp& http) {
    const std::string prefix = node.options().admin_prefix;
    for (const std::string& page : {prefix, prefix + "/"}) {
        http.route("GET", page,
                   [prefix](const runtime::AdminRequest&) { return list_commands(prefix); });
    }
    add_backup_routes(node, http);
    add_quorum_routes(node, http);
    add_file_routes(node, http);
    http.route("GET", prefix + "/*", [&node, prefix](const runtime::AdminRequest& request) {
        return answer(node, std::string_view(request.path).substr(prefix.size() + 1));
    });
}

}  // namespace millrace::coordinator::server
