#include "cli/kafka/admin/stored_configs.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

#include "broker/metadata/topic_writes.h"
#include "broker/metadata/zk_paths.h"
#include "broker/settings/broker_config.h"
#include "broker/settings/password_encoder.h"
#include "broker/settings/table.h"
#include "cli/kafka/admin/admin_tool.h"
#include "cli/zk/connection/zk_requests.h"
#include "lib/base/java_values.h"
#include "lib/sasl/scram.h"

namespace millrace::cli {
namespace {

namespace controller = broker::controller;
namespace settings = broker::settings;

constexpr Duration kSessionTimeout = 30s;
constexpr int kWriteAttemptsMax = 10;
constexpr std::string_view kDefaultNode = "<default>";

// One entity, or a client of a user.
struct Place {
    std::string path;   // below /config: "users/ann/clients/app"
    std::string title;  // "user-principal 'ann', client-id 'app'"

    Place child(const std::string& type, const std::string& node) const {
        const std::string_view kind = type == "users"     ? "user-principal"
                                      : type == "clients" ? "client-id"
                                                          : "brokers";
        const std::string name =
            node == kDefaultNode
                ? fmt::format("default {}", type == "brokers" ? "broker" : kind)
                : fmt::format("{} '{}'", kind, controller::paths::unsanitize(node));
        return {.path = fmt::format("{}/{}", folder(type), node),
                .title = title.empty() ? name : fmt::format("{}, {}", title, name)};
    }
    std::string folder(const std::string& type) const {
        return path.empty() ? type : fmt::format("{}/{}", path, type);
    }
};

Result<std::vector<std::string>> sorted_children(ZkSession& session, const std::string& path) {
    auto listed = children_of(session, path);
    if (listed.error != zk::ErrorCode::no_node) {
        TRY(status_of(listed, path));
    }
    std::ranges::sort(listed.value.names);
    return std::move(listed.value.names);
}

// An entity without a name stands for all that are stored.
Result<std::vector<Place>> places_of(ZkSession& session, std::vector<ConfigEntity> entities) {
    std::ranges::sort(entities, std::greater(), &ConfigEntity::type);  // users before clients
    std::vector<Place> places(1);
    for (const auto& [type, name] : entities) {
        for (const Place& parent : std::exchange(places, {})) {
            const std::vector<std::string> nodes =
                !name
                    ? TRY(sorted_children(session, controller::paths::config(parent.folder(type))))
                    : std::vector{name->empty() ? std::string(kDefaultNode)
                                                : controller::paths::sanitize(*name)};
            for (const std::string& node : nodes) {
                places.push_back(parent.child(type, node));
            }
        }
    }
    return places;
}

// The settings as they are stored, with the version of their node if there is one.
Result<controller::ConfigWrite> read_stored(ZkSession& session, const Place& place) {
    controller::ConfigWrite stored{.entity = place.path, .config = {}, .version = {}};
    const std::string path = controller::paths::config(stored.entity);
    const auto answer = session.call<zk::NodeData>(&zk::Client::get_data, path, zk::Watcher{});
    if (answer.error != zk::ErrorCode::no_node) {
        TRY(status_of(answer, path));
        stored.config = TRY(controller::decode_config(answer.value.data));
        stored.version = answer.value.stat.version;
    }
    return stored;
}

Status describe_stored_configs(ZkSession& session, const std::vector<ConfigEntity>& entities) {
    for (const Place& place : TRY(places_of(session, entities))) {
        std::vector<std::string> pairs;
        for (const auto& [key, value] : TRY(read_stored(session, place)).config) {
            pairs.push_back(fmt::format("{}={}", key, value));
        }
        if (entities.back().name || !pairs.empty()) {
            fmt::print("Configs for {} are {}\n", place.title, fmt::join(pairs, ","));
        }
    }
    return {};
}

Status make_parents(ZkSession& session, const Place& place) {
    const std::string whole = controller::paths::config(place.path);
    std::vector<std::string> folders;
    for (std::size_t end = 0; (end = whole.find('/', end + 1)) != std::string::npos;) {
        folders.push_back(whole.substr(0, end));
    }
    folders.push_back(controller::paths::config("changes"));
    for (const std::string& path : folders) {
        const auto made = session.call<zk::Created>(&zk::Client::create_without_data, path,
                                                    zk::open_acl(), zk::CreateMode::persistent);
        if (made.error == zk::ErrorCode::no_node) {
            return fail(Errc::not_found,
                        "the chroot of --zookeeper does not exist; create it with "
                        "zookeeper-shell.sh first");
        }
        // Without the right to create there, what exists is refused too.
        if (made.error != zk::ErrorCode::node_exists && made.error != zk::ErrorCode::no_auth) {
            TRY(status_of(made, path));
        }
    }
    return {};
}

// What is added to users or clients, as it is stored.
Result<controller::ConfigMap> of_clients(const ConfigChanges& changes, bool takes_credentials) {
    controller::ConfigMap added;
    for (const auto& [key, value] : changes.added) {
        if (takes_credentials && sasl::find_scram(key) != nullptr) {
            added[key] = TRY(stored_credential(key, value));
            continue;
        }
        if (std::ranges::find(kClientQuotas, key) == kClientQuotas.end()) {
            return invalid(
                "Invalid config: {}; allowed: {}, and for a user alone "
                "SCRAM-SHA-256 and SCRAM-SHA-512",
                key, fmt::join(kClientQuotas, ", "));
        }
        const bool is_whole = key.ends_with("_byte_rate");
        const double limit = java::parse_double(value).value_or(0);
        if (!(limit > 0 && limit < 1e19) || (is_whole && !java::parse_int64(value))) {
            return invalid(
                "Invalid value {} for configuration {}: allowed is a {}number "
                "above 0",
                value, key, is_whole ? "whole " : "");
        }
        added[key] = value;
    }
    return added;
}

// The same for brokers. The keys password.encoder.* say how passwords are encrypted, and are not stored.
Result<controller::ConfigMap> of_brokers(const ConfigChanges& changes, bool for_all) {
    controller::ConfigMap added;
    std::array encoder{ConfigSource{.name = "", .entries = {}, .origin = "--add-config"}};
    for (const auto& [key, value] : changes.added) {
        if (key.starts_with("password.encoder.")) {
            encoder.front().entries.push_back({key, value, 0});
        } else {
            added[key] = value;
        }
    }
    TRY(settings::check_dynamic(added, for_all));
    const Config config = TRY(Config::build(settings::schema(), encoder));
    for (auto& [key, value] : added) {
        if (!settings::is_password(key)) {
            continue;
        }
        if (!config.has("password.encoder.secret")) {
            return invalid(
                "password.encoder.secret must be specified to update {}: add "
                "that of the broker's file to --add-config; it is not stored",
                key);
        }
        value = TRY(settings::encode_password(config, value));
    }
    return added;
}

// A broker that runs checks a change against its stores and listeners, which cannot be done from here.
Status check_stopped(ZkSession& session, const std::string& broker) {
    for (const std::string& id : TRY(sorted_children(session, "/brokers/ids"))) {
        if (broker.empty() || java::parse_int32(broker) == java::parse_int32(id)) {
            return invalid(
                "--bootstrap-server option must be specified to update brokers "
                "configs - broker {} is running",
                id);
        }
    }
    return {};
}

Status alter_stored_configs(ZkSession& session, const std::vector<ConfigEntity>& entities,
                            const ConfigChanges& changes) {
    const ConfigEntity& first = entities.front();
    if (!first.name || !entities.back().name) {
        return invalid(
            "an entity-name or default entity must be specified with --alter of users, "
            "clients or brokers");
    }
    if (first.type == "brokers") {
        TRY(check_stopped(session, *first.name));
    }
    const controller::ConfigMap added =
        TRY(first.type == "brokers"
                ? of_brokers(changes, first.name->empty())
                : of_clients(changes, entities.size() == 1 && first.type == "users"));
    const Place place = TRY(places_of(session, entities)).front();
    TRY(make_parents(session, place));
    for (int attempt = 1;; ++attempt) {
        controller::ConfigWrite write = TRY(read_stored(session, place));
        for (const std::string& key : changes.deleted) {
            if (write.config.erase(key) == 0) {
                return invalid("Invalid config(s): " + key);
            }
        }
        for (const auto& [key, value] : added) {
            // A key that is both added and deleted is deleted, as by Java's tool.
            if (std::ranges::count(changes.deleted, key) == 0) {
                write.config[key] = value;
            }
        }
        const auto written =
            session.call<zk::MultiResults>(&zk::Client::multi, controller::config_ops(write));
        const bool was_outrun = written.error == zk::ErrorCode::bad_version ||
                                written.error == zk::ErrorCode::node_exists;
        if (!was_outrun || attempt == kWriteAttemptsMax) {
            TRY(status_of(written, controller::paths::config(write.entity)));
            fmt::print("Completed updating config for entity: {}.\n", place.title);
            return {};
        }
    }
}

}  // namespace

Status run_on_zookeeper(const Options& options, const std::vector<ConfigEntity>& entities,
                        const std::optional<ConfigChanges>& changes) {
    const std::string& type = entities.front().type;
    if (type != "users" && type != "clients" && type != "brokers") {
        return fail(Errc::unsupported,
                    fmt::format("--zookeeper is for users, clients and stopped brokers; {} are "
                                "changed through a broker: --bootstrap-server host:9092",
                                type));
    }
    fmt::print(
        "Warning: --zookeeper is deprecated and will be removed in a future version of Kafka.\n"
        "Use --bootstrap-server instead to specify a broker to connect to.\n");
    EventRunner runner;
    ZkSession session(runner);
    session.print_watches(false);
    ZkTarget target{.servers = half_width(*options.text("zookeeper")),
                    .session_timeout = kSessionTimeout,
                    .security = ZkSecurity::of_kafka_script()};
    if (const auto file = options.text("zk-tls-config-file")) {
        TRY(target.security.add_kafka_file(*file));
    }
    // As in Kafka, a client that ZooKeeper knows hides the credentials from all others.
    target.sets_kafka_acls = TRY(target.security.load(runner))->proves_identity();
    TRY(session.connect(target));
    Status done = changes ? alter_stored_configs(session, entities, *changes)
                          : describe_stored_configs(session, entities);
    session.close();
    return done;
}

}  // namespace millrace::cli
