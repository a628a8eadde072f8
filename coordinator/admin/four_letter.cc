#include "coordinator/admin/four_letter.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "coordinator/admin/monitor.h"
#include "coordinator/admin/tables.h"
#include "coordinator/server/node.h"
#include "lib/base/unicode.h"

namespace millrace::coordinator::server {

namespace {

struct Word {
    std::string_view word;
    std::string (*answer)(Node& node);
    bool always =
        false;  // also while the server takes no requests: probes ask whether the process lives
    bool shows_files = false;  // it needs fresh file_figures()
};

std::string average_text(double average) {
    return figure_text({.name = "", .value = average});
}

std::string answer_ruok(Node&) {
    return "imok";
}

std::string answer_isro(Node& node) {
    return !node.serving() ? "null" : node.clients().read_only() ? "ro" : "rw";
}

std::string server_lines(Node& node) {
    const Statistics& statistics = node.statistics();
    return fmt::format(
        "Latency min/avg/max: {}/{}/{}\nReceived: {}\nSent: {}\nConnections: {}\n"
        "Outstanding: {}\nZxid: {:#x}\nMode: {}\nNode count: {}\n",
        statistics.latency.min, average_text(statistics.latency.average()), statistics.latency.max,
        statistics.packets_received, statistics.packets_sent, node.clients().connections().size(),
        node.clients().outstanding(), node.nodes().last_zxid(), node.mode(),
        node.nodes().node_count() + 1);
}

std::string proposal_line(Node& node) {
    const MessageSize& size = node.statistics().proposal_size;
    return node.mode() == "leader" ? fmt::format("Proposal sizes last/min/max: {}/{}/{}\n",
                                                 size.last, size.min, size.max)
                                   : "";
}

std::string first_lines(Node& node) {
    return fmt::format(
        "Zookeeper version: {}\n{}", shown_version(),
        node.clients().read_only() ? "READ-ONLY mode; serving only read-only clients\n" : "");
}

std::string answer_srvr(Node& node) {
    return first_lines(node) + server_lines(node) + proposal_line(node);
}

std::string connection_line(Node& node, const ClientConnection& connection, bool brief) {
    const ClientConnection::Counters& counters = connection.counters();
    std::string line = fmt::format(" /{}[{}](queued={},recved={},sent={}",
                                   connection.peer().to_string(), connection.ended() ? 0 : 1,
                                   connection.outstanding(), counters.received, counters.sent);
    if (!brief && connection.session() != 0) {
        const std::int64_t age = to_millis(node.loop().now() - connection.established());
        line += fmt::format(
            ",sid={:#x},lop={},est={},to={}", static_cast<std::uint64_t>(connection.session()),
            counters.last_operation, node.loop().wall_now().millis - age, connection.timeout_ms());
        if (counters.last_cxid >= 0) {
            line += fmt::format(",lcxid={:#x}", counters.last_cxid);
        }
        line += fmt::format(
            ",lzxid={:#x},lresp={},llat={},minlat={},avglat={},maxlat={}",
            static_cast<std::uint64_t>(counters.last_zxid), counters.last_response.millis,
            counters.last_latency_ms, counters.latency.min,
            static_cast<std::int64_t>(counters.latency.average()), counters.latency.max);
    }
    return line + ")\n";
}

std::string connection_lines(Node& node, bool brief) {
    std::string text;
    for (const ClientConnection* connection : node.clients().connections()) {
        text += connection_line(node, *connection, brief);
    }
    return text + "\n";
}

std::string answer_stat(Node& node) {
    return fmt::format("{}Clients:\n{}{}{}", first_lines(node), connection_lines(node, true),
                       server_lines(node), proposal_line(node));
}

std::string answer_cons(Node& node) {
    return connection_lines(node, false);
}

std::string answer_mntr(Node& node) {
    std::string text;
    for (const Figure& figure : figures(node)) {
        text += fmt::format("zk_{}\t{}\n", unicode::visible(figure.name), figure_text(figure));
    }
    return text;
}

std::string answer_conf(Node& node) {
    std::string text;
    for (const auto& [key, value] : configuration_table(node)) {
        text += fmt::format("{}={}\n", key, value);
    }
    if (node.peer() != nullptr) {
        text += "membership: \n" + node.database().views().committed->to_string();
    }
    return text;
}

std::string answer_envi(Node& node) {
    std::string text = "Environment:\n";
    for (const auto& [key, value] : environment_table(node)) {
        text += fmt::format("{}={}\n", key, value);
    }
    return text;
}

std::string answer_dirs(Node& node) {
    return fmt::format("datadir_size: {}\nlogdir_size: {}\n",
                       file_figures(node).snapshot_directory_bytes,
                       file_figures(node).log_directory_bytes);
}

std::string expire_line(Node& node, std::size_t count, Instant expiry) {
    const std::int64_t left = to_millis(expiry - node.loop().now());
    const std::time_t at = (node.loop().wall_now().millis + left) / 1'000;
    return fmt::format("{} expire at {:%a %b %d %H:%M:%S UTC %Y}:\n", count, fmt::gmtime(at));
}

// Connections expire with their session, or when they have not opened one in time.
std::string connections_dump(Node& node) {
    std::map<std::int64_t, Instant> expiry_of;
    for (const auto& [expiry, sessions] : node.session_expiries()) {
        for (const std::int64_t session : sessions) {
            expiry_of[session] = expiry;
        }
    }
    std::map<Instant, std::vector<ClientConnection*>> sets;
    const std::vector<ClientConnection*> connections = node.clients().connections();
    for (ClientConnection* connection : connections) {
        const auto found = expiry_of.find(connection->session());
        const Instant own = connection->established() + node.options().sessionless_max;
        sets[found == expiry_of.end() ? own : found->second].push_back(connection);
    }
    std::string text = fmt::format("Connections dump:\nConnections Sets ({})/({}):\n", sets.size(),
                                   connections.size());
    for (const auto& [expiry, members] : sets) {
        text += expire_line(node, members.size(), expiry);
        for (const ClientConnection* connection : members) {
            text += fmt::format("\tip: /{} sessionId: {:#x}\n", connection->peer().to_string(),
                                static_cast<std::uint64_t>(connection->session()));
        }
    }
    return text;
}

std::string answer_dump(Node& node) {
    const auto expiries = node.session_expiries();
    std::string text = fmt::format("SessionTracker dump:\nSession Sets ({})/({}):\n",
                                   expiries.size(), node.nodes().sessions().size());
    for (const auto& [expiry, sessions] : expiries) {
        text += expire_line(node, sessions.size(), expiry);
        for (const std::int64_t session : sessions) {
            text += fmt::format("\t{:#x}\n", static_cast<std::uint64_t>(session));
        }
    }
    const std::vector<std::int64_t> owners = node.nodes().ephemeral_owners();
    text += fmt::format("ephemeral nodes dump:\nSessions with Ephemerals ({}):\n", owners.size());
    for (const std::int64_t owner : owners) {
        text += fmt::format("{:#x}:\n", static_cast<std::uint64_t>(owner));
        for (const std::string_view path : *node.nodes().ephemerals(owner)) {
            text += fmt::format("\t{}\n", unicode::visible(path));
        }
    }
    return text + connections_dump(node);
}

std::string answer_wchs(Node& node) {
    const tree::Watches& watches = node.clients().watches();
    return fmt::format("{} connections watching {} paths\nTotal watches:{}\n",
                       watches.watcher_count(), watches.path_count(), watches.count());
}

std::string answer_wchc(Node& node) {
    std::string text;
    for (const auto& [session, paths] : watched_by_session(node)) {
        text += fmt::format("{:#x}\n", static_cast<std::uint64_t>(session));
        for (const std::string& path : paths) {
            text += fmt::format("\t{}\n", unicode::visible(path));
        }
    }
    return text + "\n";
}

std::string answer_wchp(Node& node) {
    std::string text;
    for (const auto& [path, sessions] : watched_by_path(node)) {
        text += fmt::format("{}\n", unicode::visible(path));
        for (const std::int64_t session : sessions) {
            text += fmt::format("\t{:#x}\n", static_cast<std::uint64_t>(session));
        }
    }
    return text + "\n";
}

std::string answer_crst(Node& node) {
    for (ClientConnection* connection : node.clients().connections()) {
        connection->reset_counters();
    }
    return "Connection stats reset.\n";
}

std::string answer_srst(Node& node) {
    node.statistics().reset();
    return "Server stats reset.\n";
}

std::string answer_hash(Node& node) {
    std::string text;
    for (const tree::NodeTree::PastDigest& past : node.nodes().past_digests()) {
        text += fmt::format("{:x}: {}\n", past.zxid, past.digest);
    }
    return text;
}

std::string answer_trace_mask(Node&) {
    return fmt::format("{}", kTraceMask);
}

constexpr std::array<Word, 18> kWords{{
    {"conf", answer_conf, false, true},
    {"cons", answer_cons},
    {"crst", answer_crst},
    {"dirs", answer_dirs, false, true},
    {"dump", answer_dump},
    {"envi", answer_envi, true},
    {"gtmk", answer_trace_mask, true},
    {"hash", answer_hash},
    {"isro", answer_isro, true},
    {"mntr", answer_mntr},
    {"ruok", answer_ruok, true},
    {"srst", answer_srst},
    {"srvr", answer_srvr},
    {"stat", answer_stat},
    {"stmk", answer_trace_mask, true},
    {"wchc", answer_wchc},
    {"wchp", answer_wchp},
    {"wchs", answer_wchs},
}};

std::string answer_if_serving(Node& node, const Word& word) {
    return node.serving() || word.always
               ? word.answer(node)
               : "This ZooKeeper instance is not currently serving requests\n";
}

}  // namespace

bool answer_four_letter_word(Node& node, std::string_view word, ClientService::WordReply reply) {
    const auto known = std::ranges::find(kWords, word, &Word::word);
    if (known == kWords.end()) {
        return false;
    }
    if (!node.options().four_letter.allows(word)) {
        reply(fmt::format("{} is not executed because it is not in the whitelist.\n", word));
    } else if (known->shows_files && node.serving()) {
        node.database().file_survey().refresh(
            [&node, known, reply = std::move(reply)] { reply(answer_if_serving(node, *known)); });
    } else {
        reply(answer_if_serving(node, *known));
    }
    return true;
}

}  // namespace millrace::coordinator::server
