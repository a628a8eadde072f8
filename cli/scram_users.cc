#include "cli/scram_users.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "broker/controller/topic_writes.h"
#include "broker/controller/zk_paths.h"
#include "cli/zk_requests.h"
#include "lib/base/java_values.h"
#include "lib/kafka/security.h"
#include "lib/sasl/scram.h"

namespace millrace::cli {
namespace {

namespace controller = broker::controller;

constexpr Duration kSessionTimeout = 30s;
constexpr int kWriteAttemptsMax = 10;

struct Password {
    std::string text;
    std::int32_t iterations = sasl::kScramIterationsMin;
};

Result<Password> parse_password(std::string_view mechanism, std::string_view value) {
    constexpr std::string_view kIterations = "iterations=";
    constexpr std::string_view kPassword = "password=";
    std::optional<std::int32_t> iterations = -1;  // the default
    if (value.starts_with(kIterations) && value.contains(',')) {
        iterations = java::parse_int32(value.substr(0, value.find(',')).substr(kIterations.size()));
        value.remove_prefix(value.find(',') + 1);
    }
    if (!iterations || !value.starts_with(kPassword) || value == kPassword) {
        return fail(Errc::invalid_argument,
                    fmt::format("Invalid credential property {0}: write {0}=[password=secret] or "
                                "{0}=[iterations=8192,password=secret]",
                                mechanism));
    }
    if (*iterations != -1 && *iterations < sasl::kScramIterationsMin) {
        return fail(Errc::invalid_argument,
                    fmt::format("Iterations {} is less than the minimum {} required for {}",
                                *iterations, sasl::kScramIterationsMin, mechanism));
    }
    return Password{std::string(value.substr(kPassword.size())),
                    std::max(*iterations, sasl::kScramIterationsMin)};
}

std::vector<std::string> keys_of(const ConfigChanges& changes) {
    std::vector<std::string> keys = changes.deleted;
    for (const auto& [key, value] : changes.added) {
        keys.push_back(key);
    }
    return keys;
}

bool is_mechanism(const std::string& key) {
    return sasl::find_scram(key) != nullptr;
}

Status row_status(std::int16_t code, const std::optional<std::string>& message) {
    return code == 0 ? Status{} : fail(Errc::invalid_argument, error_text(code, message));
}

// The settings of a user as they are stored, with the version of their node if there is one.
Result<controller::ConfigWrite> read_user(ZkSession& session, const std::string& node) {
    controller::ConfigWrite stored{.entity = "users/" + node, .config = {}, .version = {}};
    const std::string path = controller::paths::config(stored.entity);
    const auto answer = session.ask<zk::NodeData>(
        [&](zk::Client& client, auto then) { client.get_data(path, {}, std::move(then)); });
    if (answer.error != zk::ErrorCode::no_node) {
        TRY(status_of(answer, path));
        stored.config = TRY(controller::decode_config(answer.value.data));
        stored.version = answer.value.stat.version;
    }
    return stored;
}

std::string node_of(const std::string& user) {
    return user.empty() ? "<default>" : controller::paths::sanitize(user);
}

std::string title_of(const std::string& node) {
    return node == "<default>"
               ? "default user-principal"
               : fmt::format("user-principal '{}'", controller::paths::unsanitize(node));
}

Status describe_stored(ZkSession& session, const std::optional<std::string>& user) {
    std::vector<std::string> nodes{node_of(user.value_or(""))};
    if (!user) {
        const std::string folder = controller::paths::config("users");
        auto listed = children_of(session, folder);
        if (listed.error != zk::ErrorCode::no_node) {
            TRY(status_of(listed, folder));
        }
        nodes = std::move(listed.value.names);
        std::ranges::sort(nodes);
    }
    for (const std::string& node : nodes) {
        std::vector<std::string> pairs;
        for (const auto& [key, value] : TRY(read_user(session, node)).config) {
            pairs.push_back(fmt::format("{}={}", key, value));
        }
        if (user || !pairs.empty()) {
            fmt::print("Configs for {} are {}\n", title_of(node), fmt::join(pairs, ","));
        }
    }
    return {};
}

Status make_folders(ZkSession& session) {
    for (const std::string path : {"/config", "/config/changes", "/config/users"}) {
        const auto made = session.ask<zk::Created>([&](zk::Client& client, auto then) {
            client.create_without_data(path, zk::open_acl(), zk::CreateMode::persistent,
                                       std::move(then));
        });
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

Status apply(const ConfigChanges& changes, controller::ConfigMap& config) {
    for (const std::string& key : changes.deleted) {
        if (config.erase(key) == 0) {
            return fail(Errc::invalid_argument, "Invalid config(s): " + key);
        }
    }
    for (const auto& [key, value] : changes.added) {
        const Password password = TRY(parse_password(key, value));
        config[key] = sasl::ScramCredential::of_password(sasl::find_scram(key)->hash, password.text,
                                                         password.iterations)
                          .to_string();
    }
    return {};
}

Status alter_stored(ZkSession& session, const std::string& user, const ConfigChanges& changes) {
    if (!std::ranges::all_of(keys_of(changes), is_mechanism)) {
        return fail(Errc::invalid_argument,
                    "User configuration updates using ZooKeeper are only supported for SCRAM "
                    "credential updates.");
    }
    TRY(make_folders(session));
    for (int attempt = 1;; ++attempt) {
        controller::ConfigWrite write = TRY(read_user(session, node_of(user)));
        TRY(apply(changes, write.config));
        const auto written = session.ask<zk::MultiResults>([&](zk::Client& client, auto then) {
            client.multi(controller::config_ops(write), std::move(then));
        });
        const bool was_outrun = written.error == zk::ErrorCode::bad_version ||
                                written.error == zk::ErrorCode::node_exists;
        if (!was_outrun || attempt == kWriteAttemptsMax) {
            TRY(status_of(written, controller::paths::config(write.entity)));
            fmt::print("Completed updating config for entity: {}.\n", title_of(node_of(user)));
            return {};
        }
    }
}

}  // namespace

bool has_credentials(const ConfigChanges& changes) {
    return std::ranges::any_of(keys_of(changes), is_mechanism);
}

Status alter_credentials(AdminSession& session, const std::string& user,
                         const ConfigChanges& changes) {
    using Request = kafka::AlterUserScramCredentialsRequest;
    if (!std::ranges::all_of(keys_of(changes), is_mechanism)) {
        return fail(Errc::invalid_argument,
                    "Cannot alter both quota and SCRAM credential configs simultaneously for "
                    "'users' using --bootstrap-server.");
    }
    Request request;
    for (const std::string& key : changes.deleted) {
        request.deletions.push_back({.name = user, .mechanism = sasl::find_scram(key)->number});
    }
    for (const auto& [key, value] : changes.added) {
        const Password password = TRY(parse_password(key, value));
        const sasl::ScramKind& kind = *sasl::find_scram(key);
        const std::string salt = sasl::make_scram_nonce();
        request.upsertions.push_back({.name = user,
                                      .mechanism = kind.number,
                                      .iterations = password.iterations,
                                      .salt = to_bytes(salt),
                                      .salted_password = to_bytes(sasl::pbkdf2(
                                          kind.hash, password.text, salt, password.iterations))});
    }
    AdminSession::Plan<Request> plan;
    plan.error_of = [](const kafka::AlterUserScramCredentialsResponse& response) {
        const bool has_moved = !response.results.empty() &&
                               kafka::error_from_wire(response.results.front().error_code) ==
                                   kafka::ErrorCode::not_controller;
        return has_moved ? kafka::ErrorCode::not_controller : kafka::ErrorCode::none;
    };
    const auto response =
        TRY(session.ask(kafka::TheController{}, std::move(request), std::move(plan)));
    for (const auto& row : response.results) {
        TRY(row_status(row.error_code, row.error_message));
    }
    return {};
}

Status describe_credentials(AdminSession& session, const std::optional<std::string>& user) {
    kafka::DescribeUserScramCredentialsRequest request;
    if (user) {
        request.users.emplace().push_back({.name = *user});
    }
    const auto response = TRY(session.ask(kafka::AnyBroker{}, std::move(request)));
    TRY(row_status(response.error_code, response.error_message));
    for (const auto& row : response.results) {
        if (kafka::error_from_wire(row.error_code) == kafka::ErrorCode::resource_not_found) {
            continue;
        }
        TRY(row_status(row.error_code, row.error_message));
        std::vector<std::string> infos;
        for (const auto& info : row.credential_infos) {
            const sasl::ScramKind* kind = sasl::find_scram(info.mechanism);
            infos.push_back(fmt::format("{}=iterations={}",
                                        kind == nullptr ? "UNKNOWN" : kind->name, info.iterations));
        }
        fmt::print("SCRAM credential configs for user-principal '{}' are {}\n", row.user,
                   fmt::join(infos, ", "));
    }
    return {};
}

Status run_on_zookeeper(const Options& options, const std::optional<std::string>& user,
                        const std::optional<ConfigChanges>& changes) {
    fmt::print(
        "Warning: --zookeeper is deprecated and will be removed in a future version of Kafka.\n"
        "Use --bootstrap-server instead to specify a broker to connect to.\n");
    if (changes && !user) {
        return fail(Errc::invalid_argument,
                    "an entity-name or default entity must be specified with --alter of users");
    }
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
    Status done = changes ? alter_stored(session, *user, *changes) : describe_stored(session, user);
    session.close();
    return done;
}

}  // namespace millrace::cli
