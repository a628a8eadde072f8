// zookeeper-security-migration.sh: gives the znodes of a Kafka cluster the ACLs of
// zookeeper.set.acl, or opens them again.
#include <fmt/format.h>

#include <array>

#include "cli/frame/command.h"
#include "cli/zk/connection/zk_requests.h"
#include "lib/zk/kafka_acl.h"
#include "lib/zk/path.h"

namespace millrace::cli {
namespace {

constexpr std::int64_t kTimeoutMillis = 30'000;
constexpr std::int64_t kTimeoutMillisMax = 2'147'483'647;
// Nodes whose requests are under way together.
constexpr std::size_t kBatch = 256;

constexpr std::array kMigrationOptions{
    Option{"zookeeper.acl", "secure|unsecure",
           "Whether to restrict the znodes with ACLs or open them to everyone."},
    Option{"zookeeper.connect", "host:port,...[/chroot]",
           "The servers to connect to; default localhost:2181."},
    Option{"zookeeper.session.timeout", "ms", "Session timeout; default 30000."},
    Option{"zookeeper.connection.timeout", "ms", "How long to wait for a session; default 30000."},
    Option{"enable.path.check", "", "Change nothing unless all top-level Kafka znodes exist."},
    Option{"zk-tls-config-file", "file",
           "A file with zookeeper.ssl.* settings, as in server.properties."},
};
constexpr Usage kMigrationUsage{
    .program = "zookeeper-security-migration.sh",
    .summary =
        "Sets or removes the ACLs on the znodes of a Kafka cluster. Run it with "
        "the credentials of the brokers.",
    .options = kMigrationOptions,
    .operands = "",
    .examples =
        "  KAFKA_OPTS=-Djava.security.auth.login.config=jaas.conf \\\n"
        "    zookeeper-security-migration.sh --zookeeper.acl secure\n",
    .misuse = 1,
};

class Migration {
 public:
    Migration(ZkSession& session, bool is_secure) : x_session(session), x_is_secure(is_secure) {}

    // Which of Kafka's top znodes are not there.
    Result<std::vector<std::string_view>> missing_roots() {
        std::vector<std::string_view> missing;
        for (const std::string_view root : zk::kKafkaRoots) {
            const auto stat = x_session.call<zk::Stat>(&zk::Client::exists, root, zk::Watcher());
            if (stat.error == zk::ErrorCode::no_node) {
                missing.push_back(root);
            } else {
                TRY(status_of(stat, root));
            }
        }
        return missing;
    }

    // Returns how many nodes it has changed.
    Result<std::size_t> run() {
        x_waiting.assign(zk::kKafkaRoots.begin(), zk::kKafkaRoots.end());
        x_waiting.emplace_back(zk::kFeatureLevelsRoot);
        x_waiting.emplace_back("/");
        while (!x_waiting.empty() && x_failure) {
            const auto batch = x_session.ask<zk::Nothing>([this](zk::Client& client, auto then) {
                x_then = std::move(then);
                for (std::size_t i = 0; i < kBatch && !x_waiting.empty(); ++i) {
                    visit(client, x_waiting.back());
                    x_waiting.pop_back();
                }
            });
            TRY(status_of(batch, "/"));
        }
        TRY(Status(x_failure));
        return x_changed;
    }

 private:
    // The children are listed after the change: nobody else can add one afterwards. Those of the root are not all Kafka's.
    void visit(zk::Client& client, const std::string& path) {
        x_open += 1;
        client.set_acl(path, x_is_secure ? zk::kafka_acl(path) : zk::open_acl(), zk::kAnyVersion,
                       [this, path](const zk::Answer<zk::Stat>& answer) {
                           x_changed += answer.ok() ? 1 : 0;
                           answered(path, answer.error);
                       });
        if (path == "/") {
            return;
        }
        x_open += 1;
        client.get_children(path, {}, [this, path](const zk::Answer<zk::NodeChildren>& answer) {
            for (const std::string& name : answer.value.names) {
                x_waiting.push_back(zk::join_path(path, name));
            }
            answered(path, answer.error);
        });
    }

    void answered(const std::string& path, zk::ErrorCode error) {
        if (error != zk::ErrorCode::ok && error != zk::ErrorCode::no_node && x_failure) {
            x_failure = fail(Errc::conflict, shell_error(error, path));
        }
        if (--x_open == 0) {
            std::exchange(x_then, nullptr)({});
        }
    }

    ZkSession& x_session;
    bool x_is_secure;
    std::vector<std::string> x_waiting;
    std::size_t x_open = 0;
    std::size_t x_changed = 0;
    zk::Callback<zk::Nothing> x_then;
    Status x_failure;
};

Status migrate(const Options& options, bool is_secure) {
    const auto millis = [&options](std::string_view name) -> Result<Duration> {
        return std::chrono::milliseconds(
            TRY(options.number(name, 1, kTimeoutMillisMax)).value_or(kTimeoutMillis));
    };
    ZkTarget target{.servers = half_width(options.text_or("zookeeper.connect", "localhost:2181")),
                    .session_timeout = TRY(millis("zookeeper.session.timeout")),
                    .security = ZkSecurity::of_kafka_script(),
                    .connect_timeout = TRY(millis("zookeeper.connection.timeout"))};
    if (const auto file = options.text("zk-tls-config-file")) {
        TRY(target.security.add_kafka_file(*file));
    }
    EventRunner runner;
    if (!TRY(target.security.load(runner))->proves_identity()) {
        return fail(Errc::invalid_argument,
                    "there is no identity to own the znodes; name a JAAS file with a section "
                    "Client in KAFKA_OPTS=-Djava.security.auth.login.config=FILE, or a key store "
                    "in --zk-tls-config-file");
    }
    ZkSession session(runner);
    session.print_watches(false);
    TRY(session.connect(target));
    Migration migration(session, is_secure);
    if (const auto missing = TRY(migration.missing_roots()); !missing.empty()) {
        fmt::print("Warning: The following secure root paths do not exist in ZooKeeper: {}\n",
                   fmt::join(missing, ","));
        if (options.has("enable.path.check")) {
            return fail(Errc::not_found, "nothing was changed; is the chroot the right one?");
        }
    }
    const Result<std::size_t> changed = migration.run();
    session.close();
    if (!changed) {
        return fail(changed.error().code,
                    changed.error().message + "; not all znodes are changed, so run this again");
    }
    fmt::print("{} znodes are {} now.\n", *changed, is_secure ? "protected" : "open");
    return {};
}

}  // namespace

Result<int> zookeeper_security_migration(const Invocation& invocation) {
    const auto options = read_options(kMigrationUsage, invocation);
    if (!options) {
        return options.error();
    }
    const std::string acl = options->text_or("zookeeper.acl", "");
    if (acl != "secure" && acl != "unsecure") {
        return misuse_error(invocation, "--zookeeper.acl must be secure or unsecure");
    }
    TRY(migrate(*options, acl == "secure"));
    return exit_ok;
}

}  // namespace millrace::cli
