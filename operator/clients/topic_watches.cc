#include "operator/clients/topic_watches.h"

#include <array>

#include "lib/sasl/digest_md5.h"
#include "lib/zk/client.h"
#include "lib/zk/security.h"

namespace millrace::kube_operator::server {
namespace {

constexpr std::string_view kBrokerSettings = "/config/brokers";
// The children of the first two are named as the topics, and hold their assignments and settings.
constexpr std::array<std::string_view, 3> kFolders{"/brokers/topics", "/config/topics",
                                                   kBrokerSettings};

}  // namespace

std::unique_ptr<sasl::Login> login_of(const TopicWatches::Access& access) {
    return access.user.empty() ? nullptr
                               : sasl::make_digest_md5_login({std::string(zk::kSaslProtocol),
                                                              std::string(zk::kSaslServerName)},
                                                             access.user, access.password);
}

// One session. It makes no request after those for its watches.
class TopicWatches::Watch {
 public:
    Watch(const runtime::Runtime& runtime, const zk::ConnectString& coordinators, Access access,
          std::unique_ptr<runtime::Network> secure, std::function<void()> on_change)
        : x_coordinators(coordinators),
          x_on_change(std::move(on_change)),
          x_access(std::move(access)),
          x_login(login_of(x_access)),
          x_secure(std::move(secure)),
          x_client(runtime.loop, x_secure ? *x_secure : runtime.network,
                   {.servers = coordinators, .login = x_login.get(), .aligns_pings = true},
                   [this](zk::SessionEvent) { miss(); }) {
        x_client.start();
        for (const std::string_view folder : kFolders) {
            x_client.add_watch(
                folder, zk::AddWatchMode::persistent_recursive,
                [this, folder](const zk::WatchEvent& event) { note(folder, event.path); },
                [this](const zk::Answer<zk::Nothing>& answer) {
                    x_watches += answer.ok() ? 1 : 0;
                    x_is_broken = x_is_broken || answer.error == zk::ErrorCode::connection_loss;
                    miss();
                });
        }
    }

    // Whether a new session would do better.
    bool is_outdated(const zk::ConnectString& coordinators, const Access& access) const {
        return x_is_broken || x_access != access || x_client.expired() ||
               x_coordinators.chroot != coordinators.chroot ||
               (!x_client.connected() && x_coordinators.servers != coordinators.servers);
    }

    Changes take() {
        const bool is_watched = x_client.connected() && x_watches == kFolders.size();
        Changes changes{is_watched, is_watched && x_is_complete, std::exchange(x_given, x_changed)};
        changes.topics.merge(x_changed);
        changes.has_broker_settings = std::exchange(x_has_broker_settings, false);
        x_changed.clear();
        x_is_complete = is_watched;
        return changes;
    }

    void mark_incomplete() { x_is_complete = false; }

 private:
    // Persistent watches do not report what happened without a connection. Without watches the passes come by themselves.
    void miss() {
        x_is_complete = false;
        if (x_watches == kFolders.size()) {
            x_on_change();
        }
    }

    void note(std::string_view folder, std::string_view path) {
        if (path.size() <= folder.size() || path.rfind('/') != folder.size()) {
            return;  // the folder, or the state of a partition
        }
        if (folder == kBrokerSettings) {
            x_has_broker_settings = true;
        } else if (x_changed.size() < kChangedMax) {
            x_changed.emplace(path.substr(folder.size() + 1));
        } else {
            x_is_complete = false;
        }
        x_on_change();
    }

    zk::ConnectString x_coordinators;
    std::function<void()> x_on_change;
    std::set<std::string> x_changed;
    std::set<std::string> x_given;  // once so far
    std::size_t x_watches = 0;
    bool x_is_complete = false;
    bool x_is_broken = false;
    bool x_has_broker_settings = false;
    Access x_access;
    std::unique_ptr<sasl::Login> x_login;        // null: none
    std::unique_ptr<runtime::Network> x_secure;  // null: plain text
    zk::Client x_client;
};

TopicWatches::TopicWatches(runtime::Runtime runtime,
                           std::function<void(const kube::ObjectName&)> on_change)
    : x_runtime(runtime), x_on_change(std::move(on_change)) {}

TopicWatches::~TopicWatches() = default;

TopicWatches::Changes TopicWatches::take(const kube::ObjectName& cluster,
                                         const zk::ConnectString& coordinators,
                                         const Access& access) {
    std::unique_ptr<Watch>& watch = x_watches[cluster];
    if (!watch || watch->is_outdated(coordinators, access)) {
        auto secure = secure_network(x_runtime, access.tls, access.checks_names);
        if (!secure) {
            forget(cluster);
            return {};
        }
        watch = std::make_unique<Watch>(x_runtime, coordinators, access, std::move(*secure),
                                        [this, cluster] { x_on_change(cluster); });
    }
    return watch->take();
}

void TopicWatches::miss(const kube::ObjectName& cluster) {
    if (const auto found = x_watches.find(cluster); found != x_watches.end()) {
        found->second->mark_incomplete();
    }
}

void TopicWatches::forget(const kube::ObjectName& cluster) {
    x_watches.erase(cluster);
}

}  // namespace millrace::kube_operator::server
