#include "console/znodes.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "console/secrets.h"
#include "lib/base/collections.h"
#include "lib/base/java_values.h"
#include "lib/runtime/count_down.h"
#include "lib/zk/acl.h"
#include "lib/zk/path.h"

namespace millrace::console {
namespace {

using nlohmann::json;

constexpr Duration kSessionWait = 2s;
constexpr std::size_t kZnodeBytesMax = 2 << 20;
constexpr std::size_t kRegistrationsMax = 1000;
constexpr std::string_view kRegistrations = "/brokers/ids";

std::string hex_id(std::int64_t id) {
    return fmt::format("0x{:x}", static_cast<std::uint64_t>(id));
}

json stat_json(const zk::Stat& stat) {
    return object({{"czxid", hex_id(stat.czxid)},
                   {"mzxid", hex_id(stat.mzxid)},
                   {"pzxid", hex_id(stat.pzxid)},
                   {"ctime", stat.ctime},
                   {"mtime", stat.mtime},
                   {"version", stat.version},
                   {"cversion", stat.cversion},
                   {"aversion", stat.aversion},
                   {"bytes", stat.data_length},
                   {"children", stat.num_children}});
}

}  // namespace

struct Znodes::Details {
    zk::Stat stat;
    json data;
    bool is_redacted = false;
    json acl = json::array();
    std::optional<std::string> client;
    std::int32_t broker = -1;

    void take_data(const std::string& path, const zk::NodeData& node, bool as_hex) {
        stat = node.stat;
        const std::optional<std::string> shown = screen_znode(path, as_text(node.data));
        is_redacted = !shown || (*shown != as_text(node.data) && shown->contains(kHidden));
        if (!shown) {
            data = object({{"size", node.data.size()},
                           {"hidden", "The data may contain a password, a key or a token."}});
        } else if (node.has_data) {
            data = bytes_json(as_bytes(*shown), kZnodeBytesMax, as_hex);
        }
    }

    json owner() const {
        // The highest byte of a session ID is the ID of the server that created the session.
        const auto server =
            static_cast<std::int64_t>(static_cast<std::uint64_t>(stat.ephemeral_owner) >> 56);
        return stat.ephemeral_owner == 0 ? json()
                                         : object({{"session", hex_id(stat.ephemeral_owner)},
                                                   {"server", server},
                                                   {"client", client},
                                                   {"broker", broker}});
    }
};

Znodes::Znodes(runtime::Loop& loop, runtime::Network& network, zk::ClientOptions options)
    : x_loop(loop),
      x_network(network),
      x_options(std::move(options)),
      x_connections(loop, network, x_options.servers.servers, "cons") {
    x_options.may_be_read_only = true;
}

Trouble Znodes::trouble_of(zk::ErrorCode error, const std::string& path) const {
    using zk::ErrorCode;
    if (error == ErrorCode::no_node) {
        return {Trouble::not_found, fmt::format("There is no znode {}.", path)};
    }
    if (error == ErrorCode::no_auth) {
        return {Trouble::denied,
                fmt::format("The ACL of {} does not allow the console's login to read it.", path)};
    }
    if (error == ErrorCode::auth_failed || error == ErrorCode::session_closed_require_sasl_auth) {
        return {
            Trouble::denied,
            "ZooKeeper has refused the console's login, or requires one. Name a JAAS file in KAFKA_OPTS."};
    }
    if (error == ErrorCode::connection_loss || error == ErrorCode::session_expired) {
        return {
            Trouble::unreachable,
            fmt::format(
                "ZooKeeper at {} does not answer. It may be down, have no quorum, or require TLS.",
                x_options.servers.servers[0].to_string())};
    }
    return {Trouble::failed, fmt::format("{} cannot be read: {}.", path, zk::message_of(error))};
}

void Znodes::release_waiting() {
    for (const auto& waiting : std::exchange(x_waiting, {})) {
        waiting();
    }
}

// The client would keep a request until it has a connection, however long that takes.
void Znodes::with_session(const CallPtr& call, std::function<void()> then) {
    if (x_client == nullptr || x_client->expired() || x_client->auth_failed()) {
        x_client =
            std::make_unique<zk::Client>(x_loop, x_network, x_options, [this](zk::SessionEvent) {
                if (x_client->connected() || x_client->auth_failed()) {
                    release_waiting();
                }
            });
        x_client->start();
    }
    if (x_client->connected()) {
        return then();
    }
    if (x_waiting.empty()) {
        x_loop.run_after(kSessionWait, x_life.guard([this] { release_waiting(); }));
    }
    x_waiting.emplace_back([this, call, then = std::move(then)] {
        if (x_client->connected()) {
            return then();
        }
        call->fail(trouble_of(
            x_client->auth_failed() ? zk::ErrorCode::auth_failed : zk::ErrorCode::connection_loss,
            ""));
    });
}

void Znodes::find(const CallPtr& call, Found then) {
    const std::string path = call->has("path") ? call->text("path") : "/";
    if (const Status valid = zk::validate_path(path); !valid) {
        return call->fail(Trouble::invalid, fmt::format("This is not the path of a znode: {}.",
                                                        valid.error().message));
    }
    with_session(call, [=, this, then = std::move(then)] {
        x_client->exists(path, {}, [=, this](const zk::Answer<zk::Stat>& found) {
            found.ok() ? then(path, found.value) : call->fail(trouble_of(found.error, path));
        });
    });
}

void Znodes::show_children(const CallPtr& call) {
    find(call, [this, call](const std::string& path, const zk::Stat& stat) {
        if (stat.num_children > kChildrenMax) {
            return call->fail(
                Trouble::failed,
                fmt::format(
                    "{} has {} children, and the console lists at most {}. Enter the path of a child.",
                    path, stat.num_children, kChildrenMax));
        }
        x_client->get_children(path, {}, [this, call, path](zk::Answer<zk::NodeChildren> children) {
            children.ok() ? page_children(call, path, children.value.names)
                          : call->fail(trouble_of(children.error, path));
        });
    });
}

void Znodes::page_children(const CallPtr& call, const std::string& path,
                           std::vector<std::string>& names) {
    std::ranges::sort(names);
    auto rows = to_vector<Row>(names, [](const std::string& name) { return Row{name}; });
    const std::size_t total = call->select(rows);
    const auto items = std::make_shared<json>(json::array());
    runtime::CountDown open;
    for (const Row& row : rows) {
        // The answers come in the order of the requests.
        x_client->exists(
            zk::join_path(path, row.name), {},
            [items, name = std::string(row.name),
             done = open.add()](const zk::Answer<zk::Stat>& child) {
                items->push_back(object({{"name", name},
                                         {"children", child.ok() ? child.value.num_children : -1},
                                         {"bytes", child.ok() ? child.value.data_length : -1},
                                         {"ephemeral", child.value.ephemeral_owner != 0}}));
                done();
            });
    }
    std::move(open).wait([call, path, total, items] {
        call->answer({{"path", path}, {"children", call->page_of(total, std::move(*items))}});
    });
}

void Znodes::show_znode(const CallPtr& call) {
    find(call, [this, call](const std::string& path, const zk::Stat& stat) {
        const auto details = std::make_shared<Details>(Details{.stat = stat});
        runtime::CountDown open;
        x_client->get_data(
            path, {}, [=, this, done = open.add()](const zk::Answer<zk::NodeData>& node) {
                node.ok() ? details->take_data(path, node.value, call->text("format") == "hex")
                          : call->warn(trouble_of(node.error, path).message);
                done();
            });
        x_client->get_acl(path, [=, this, done = open.add()](const zk::Answer<zk::NodeAcl>& acl) {
            call->warn(acl.ok() ? "" : trouble_of(acl.error, path).message);
            for (const zk::Acl& entry : acl.value.acl) {
                details->acl.push_back(
                    object({{"scheme", entry.id.scheme},
                            {"id", screen_acl_id(entry.id.scheme, entry.id.id)},
                            {"permissions", zk::permissions_text(entry.perms)}}));
            }
            done();
        });
        if (stat.ephemeral_owner != 0) {
            find_owner(path, details, open.add());
        }
        std::move(open).wait([call, path, details] {
            call->answer({{"path", path},
                          {"data", details->data},
                          {"redacted", details->is_redacted},
                          {"stat", stat_json(details->stat)},
                          {"acl", details->acl},
                          {"owner", details->owner()}});
        });
    });
}

// The owner is a broker if the same session holds a broker's registration.
void Znodes::find_owner(const std::string& path, const std::shared_ptr<Details>& details,
                        const std::function<void()>& done) {
    const std::int64_t session = details->stat.ephemeral_owner;
    // The cluster may keep its znodes under a chroot.
    const std::size_t chroot =
        path.ends_with("/controller") ? path.rfind('/') : path.find(kRegistrations);
    const std::string parent =
        path.substr(0, chroot == std::string::npos ? 0 : chroot).append(kRegistrations);
    runtime::CountDown open;
    x_connections.refresh([this, details, session, counted = open.add()] {
        for (const EnsemblePoll::Server& server : x_connections.servers()) {
            if (const std::string_view client = client_of_session(server.answer, session);
                !client.empty()) {
                details->client = client;
            }
        }
        counted();
    });
    x_client->get_children(
        parent, {}, [=, this, counted = open.add()](zk::Answer<zk::NodeChildren> brokers) {
            brokers.value.names.resize(std::min(brokers.value.names.size(), kRegistrationsMax));
            runtime::CountDown registrations;
            for (const std::string& id : brokers.value.names) {
                x_client->exists(zk::join_path(parent, id), {},
                                 [details, session, id,
                                  one = registrations.add()](const zk::Answer<zk::Stat>& found) {
                                     if (found.value.ephemeral_owner == session) {
                                         details->broker = java::parse_int32(id).value_or(-1);
                                     }
                                     one();
                                 });
            }
            std::move(registrations).wait(counted);
        });
    std::move(open).wait(done);
}

}  // namespace millrace::console
