#include "operator/clients/stored_holds.h"

#include <nlohmann/json.hpp>

#include "lib/base/java_values.h"
#include "lib/zk/client.h"
#include "operator/kube/json_text.h"

namespace millrace::kube_operator::server {
namespace {

// The new text of a znode under /config/brokers; none if it does not switch the hold off.
std::optional<std::string> without_release(BytesView data) {
    Result<nlohmann::json> stored = kube::parse_json(as_text(data));
    if (!stored || java::parse_boolean(java::trim(kube::text_at(
                       *stored, {"config", reconcile::kRetentionHoldKey}))) != false) {
        return std::nullopt;
    }
    (*stored)["config"].erase(reconcile::kRetentionHoldKey);
    return kube::to_text(*stored);
}

// One session. Its timer keeps it alive, so that no callback of its client destroys it.
class StartCheck : public std::enable_shared_from_this<StartCheck> {
 public:
    StartCheck(const runtime::Runtime& runtime, const zk::ConnectString& coordinators,
               const TopicWatches::Access& access, std::unique_ptr<runtime::Network> secure,
               std::move_only_function<void(Status)> then)
        : x_loop(runtime.loop),
          x_then(std::move(then)),
          x_login(login_of(access)),
          x_secure(std::move(secure)),
          x_client(runtime.loop, x_secure ? *x_secure : runtime.network,
                   {.servers = coordinators, .login = x_login.get()}, [](zk::SessionEvent) {}) {}

    void refuse_topics() {
        start(1);
        const std::string path = "/brokers/topics";
        x_client.get_children(
            path, nullptr, [this, path](const zk::Answer<zk::NodeChildren>& found) {
                if (found.ok() && !found.value.names.empty()) {
                    x_result = fail(Errc::conflict, "the chroot has topics");
                }
                end_one(path, found.ok() || found.error == zk::ErrorCode::no_node);
            });
    }

    void remove_releases(const reconcile::NodeIds& brokers) {
        start(brokers.size() + 1);
        read("/config/brokers/<default>");
        for (const std::int64_t id : brokers) {
            read(fmt::format("/config/brokers/{}", id));
        }
    }

 private:
    void start(std::size_t znodes) {
        constexpr Duration kPatience = 3s;
        finish_after(kPatience);
        x_open = znodes;
        x_client.start();
    }

    void finish_after(Duration delay) {
        const runtime::TimerId former = x_timer;
        x_timer = x_loop.run_after(delay, [self = shared_from_this()] {
            if (self->x_open > 0) {
                self->x_result = fail(Errc::busy, "the coordinators do not answer");
            }
            self->x_then(self->x_result);
        });
        x_loop.cancel(former);
    }

    void read(const std::string& path) {
        x_client.get_data(path, nullptr, [this, path](const zk::Answer<zk::NodeData>& found) {
            const auto text = found.ok() ? without_release(found.value.data) : std::nullopt;
            if (!text) {
                end_one(path, found.ok() || found.error == zk::ErrorCode::no_node);
                return;
            }
            x_client.set_data(
                path, as_bytes(*text), found.value.stat.version,
                [this, path](const zk::Answer<zk::Stat>& set) { end_one(path, set.ok()); });
        });
    }

    void end_one(const std::string& path, bool is_done) {
        if (!is_done && x_result) {
            x_result =
                fail(Errc::busy, fmt::format("the znode {} cannot be read or changed", path));
        }
        if (--x_open == 0) {
            x_client.close([this] { finish_after({}); });
        }
    }

    runtime::Loop& x_loop;
    std::move_only_function<void(Status)> x_then;
    Status x_result;
    runtime::TimerId x_timer = runtime::TimerId::none;
    std::size_t x_open = 0;
    std::unique_ptr<sasl::Login> x_login;        // null: none
    std::unique_ptr<runtime::Network> x_secure;  // null: plain text
    zk::Client x_client;
};

// Null if it has failed already.
std::shared_ptr<StartCheck> new_start_check(const runtime::Runtime& runtime,
                                            const zk::ConnectString& coordinators,
                                            const TopicWatches::Access& access,
                                            std::move_only_function<void(Status)> then) {
    auto secure = secure_network(runtime, access.tls, access.checks_names);
    if (!secure) {
        then(fail(secure.error()));
        return nullptr;
    }
    return std::make_shared<StartCheck>(runtime, coordinators, access, std::move(*secure),
                                        std::move(then));
}

}  // namespace

void remove_stored_releases(const runtime::Runtime& runtime, const zk::ConnectString& coordinators,
                            const TopicWatches::Access& access, const reconcile::NodeIds& brokers,
                            std::move_only_function<void(Status)> then) {
    if (const auto check = new_start_check(runtime, coordinators, access, std::move(then))) {
        check->remove_releases(brokers);
    }
}

void check_chroot_is_empty(const runtime::Runtime& runtime, const zk::ConnectString& coordinators,
                           const TopicWatches::Access& access,
                           std::move_only_function<void(Status)> then) {
    if (const auto check = new_start_check(runtime, coordinators, access, std::move(then))) {
        check->refuse_topics();
    }
}

}  // namespace millrace::kube_operator::server
