#include "cli/kafka/admin/acl_backends.h"

#include <fmt/format.h>

#include "broker/acl/nodes.h"
#include "cli/frame/input_file.h"
#include "cli/kafka/admin/admin_tool.h"
#include "cli/zk/connection/zk_requests.h"
#include "lib/base/collections.h"
#include "lib/base/java_values.h"
#include "lib/kafka/admin/users.h"

namespace millrace::cli {
namespace {

namespace acl = broker::acl;
using kafka::AclFilter;
using kafka::ResourcePattern;

class Brokers final : public AclBackend {
 public:
    explicit Brokers(std::unique_ptr<AdminSession> session) : x_session(std::move(session)) {}

    Status list(const AclFilter& filter, AclsByPattern& found) override {
        for (const auto& [pattern, entry] : TRY(ask(admin::describe_acls(filter)))) {
            found[pattern].insert(entry);
        }
        return {};
    }

    Status add(const ResourcePattern& pattern, const acl::Entries& entries) override {
        const auto bind = [&](const auto& entry) { return kafka::AclBinding{pattern, entry}; };
        return ask(admin::create_acls(to_vector<kafka::AclBinding>(entries, bind)));
    }

    Status remove(const std::vector<AclFilter>& filters) override {
        return ask(admin::delete_acls(filters));
    }

 private:
    template <class T>
    Result<T> ask(admin::Call<T> call) {
        Result<T> result = x_session->ask(std::move(call));
        return result ? std::move(result) : as_exception(result.error());
    }

    std::unique_ptr<AdminSession> x_session;
};

// Works while no broker runs, and needs no right of Kafka's: this is how the first ACLs are made, and a lock-out is undone.
class Znodes final : public AclBackend {
 public:
    Znodes() { x_session.print_watches(false); }

    Status connect(const ZkTarget& target) { return x_session.connect(target); }

    Status list(const AclFilter& filter, AclsByPattern& found) override {
        for (const ResourcePattern& pattern : TRY(patterns_of(filter))) {
            const zk::Answer<zk::NodeData> stored = read(pattern);
            TRY(unless_missing(stored, acl::path_of(pattern)));
            acl::Entries entries = TRY(in_znode(pattern, acl::decode_entries(stored.value.data)));
            if (!entries.empty()) {
                found[pattern] = std::move(entries);
            }
        }
        return {};
    }

    Status add(const ResourcePattern& pattern, const acl::Entries& entries) override {
        for (const kafka::AclEntry& entry : entries) {
            TRY(acl::check_binding({pattern, entry}));
        }
        TRY(create_folders());
        return carry_out({.pattern = pattern, .added = entries});
    }

    Status remove(const std::vector<AclFilter>& filters) override {
        for (const ResourcePattern& pattern : TRY(patterns_of(filters.front()))) {
            TRY(carry_out({.pattern = pattern, .removed = filters}));
        }
        return {};
    }

 private:
    template <class T>
    static Status unless_missing(const zk::Answer<T>& answer, std::string_view path) {
        return answer.error == zk::ErrorCode::no_node ? Status{} : status_of(answer, path);
    }
    template <class T>
    static Result<T> in_znode(const ResourcePattern& pattern, Result<T> result) {
        if (!result) {
            result.error().message.insert(0, acl::path_of(pattern) + ": ");
        }
        return result;
    }

    zk::Answer<zk::NodeData> read(const ResourcePattern& pattern) {
        return x_session.call<zk::NodeData>(&zk::Client::get_data, acl::path_of(pattern),
                                            zk::Watcher{});
    }

    Result<std::vector<ResourcePattern>> patterns_of(const AclFilter& filter) {
        std::vector<ResourcePattern> patterns;
        for (const kafka::PatternType pattern_type : acl::kPatternTypes) {
            for (const kafka::ResourceType type : acl::kResourceTypes) {
                const std::string folder = acl::folder_of(type, pattern_type);
                const auto listed = children_of(x_session, folder);
                TRY(unless_missing(listed, folder));
                for (const std::string& name : listed.value.names) {
                    patterns.push_back({type, pattern_type, name});
                }
            }
        }
        std::erase_if(patterns, [&](const auto& pattern) { return !filter.matches(pattern); });
        return patterns;
    }

    Status create_folders() {
        for (const std::string& folder : acl::all_folders()) {
            const auto created =
                x_session.call<zk::Created>(&zk::Client::create_without_data, folder,
                                            zk::open_acl(), zk::CreateMode::persistent);
            if (created.error != zk::ErrorCode::node_exists) {
                TRY(status_of(created, folder));
            }
        }
        return {};
    }

    // Another writer came first, or the connection broke.
    static bool is_worth_retrying(zk::ErrorCode error) {
        using enum zk::ErrorCode;
        return error == bad_version || error == node_exists || error == no_node ||
               error == connection_loss || error == throttled_op;
    }

    Status carry_out(const acl::Edit& edit) {
        constexpr int kAttemptsMax = 11;  // as in Kafka
        zk::Answer<zk::MultiResults> written;
        for (int attempt = 0; attempt < kAttemptsMax; ++attempt) {
            const zk::Answer<zk::NodeData> stored = read(edit.pattern);
            TRY(unless_missing(stored, acl::path_of(edit.pattern)));
            const auto node = stored.ok() ? std::optional(stored.value) : std::nullopt;
            const acl::Write write = TRY(in_znode(edit.pattern, acl::plan_write(edit, node)));
            if (write.ops.empty()) {
                return {};
            }
            written = x_session.call<zk::MultiResults>(&zk::Client::multi, write.ops);
            if (!is_worth_retrying(written.error)) {
                break;
            }
        }
        return status_of(written, acl::path_of(edit.pattern));
    }

    EventRunner x_runner;
    ZkSession x_session{x_runner};
};

Result<ZkTarget> read_target(const Options& options) {
    const std::string authorizer =
        options.text_or("authorizer", "kafka.security.authorizer.AclAuthorizer");
    if (authorizer != "kafka.security.authorizer.AclAuthorizer" &&
        authorizer != "kafka.security.auth.SimpleAclAuthorizer") {
        return fail(
            Errc::unsupported,
            fmt::format("--authorizer {}: only kafka.security.authorizer.AclAuthorizer is offered",
                        authorizer));
    }
    ZkTarget target{.session_timeout = 18s, .security = ZkSecurity::of_kafka_script()};
    if (const auto file = options.text("zk-tls-config-file")) {
        TRY(target.security.add_authorizer_file(*file));
    }
    // As in Kafka, the znodes of who has a login are protected unless zookeeper.set.acl says otherwise.
    EventRunner runner;
    target.sets_kafka_acls = TRY(target.security.load(runner))->login() != nullptr;
    for (const std::string& pair : options.all("authorizer-properties")) {
        const auto [key, value] = split_pair(pair);
        const auto millis = java::parse_int32(value);
        if (key == "zookeeper.connect") {
            target.servers = half_width(value);
        } else if (key == "zookeeper.session.timeout.ms" && millis.value_or(0) > 0) {
            target.session_timeout = std::chrono::milliseconds(*millis);
        } else if (key == "zookeeper.set.acl" && java::parse_boolean(value)) {
            target.sets_kafka_acls = *java::parse_boolean(value);
        } else if (key.starts_with("zookeeper.ssl.")) {
            zk::set_from_kafka(target.security.properties, key, value);
        } else if (key != "zookeeper.clientCnxnSocket") {  // there is one kind of socket
            return fail(
                Errc::unsupported,
                fmt::format(
                    "--authorizer-properties {}: offered are zookeeper.connect=host:port[/chroot], zookeeper.set.acl, "
                    "zookeeper.session.timeout.ms and zookeeper.ssl.*",
                    key));
        }
    }
    if (target.servers.empty()) {
        return invalid(
            "Missing required configuration `zookeeper.connect` which has no default value.");
    }
    return target;
}

}  // namespace

Result<std::unique_ptr<AclBackend>> open_acl_backend(const Options& options) {
    if (options.has("bootstrap-server")) {
        return std::make_unique<Brokers>(TRY(AdminSession::open(options)));
    }
    const ZkTarget target = TRY(read_target(options));
    auto znodes = std::make_unique<Znodes>();
    TRY(znodes->connect(target));
    return znodes;
}

}  // namespace millrace::cli
