// Watches the znodes of the topics and of the brokers' settings of each cluster, so that drift is found at once and nobody has to ask brokers while nothing changes.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>

#include "lib/runtime/runtime.h"
#include "lib/sasl/mechanism.h"
#include "lib/zk/connect_string.h"
#include "operator/clients/topic_link.h"
#include "operator/kube/client.h"

namespace millrace::kube_operator::server {

class TopicWatches {
 public:
    static constexpr std::size_t kChangedMax =
        20'000;  // topics of one cluster; above, all count as changed

    // What has happened since the call before.
    struct Changes {
        bool is_watched = false;   // later changes will be told
        bool is_complete = false;  // false: any topic may have changed
        // Each is given twice, in two calls: brokers may learn of a change after the operator.
        std::set<std::string> topics{};
        bool has_broker_settings = false;  // an override of a broker or a cluster default
    };

    // How the operator gets in at the coordinators.
    struct Access {
        LinkCredentials tls;
        bool checks_names = false;  // as for secure_network
        std::string user{};         // for DIGEST-MD5; empty: no login
        std::string password{};

        bool operator==(const Access&) const = default;
    };

    // on_change: there is something to take.
    TopicWatches(runtime::Runtime runtime,
                 std::function<void(const kube::ObjectName& cluster)> on_change);
    ~TopicWatches();

    // Begins to watch if nobody does. Coordinators that refuse it, as ZooKeeper before 3.6 does, leave is_watched false.
    Changes take(const kube::ObjectName& cluster, const zk::ConnectString& coordinators,
                 const Access& access);
    // What was taken could not be looked at: the next Changes are not complete.
    void miss(const kube::ObjectName& cluster);
    void forget(const kube::ObjectName& cluster);

 private:
    class Watch;

    runtime::Runtime x_runtime;
    std::function<void(const kube::ObjectName&)> x_on_change;
    std::map<kube::ObjectName, std::unique_ptr<Watch>> x_watches;
};

// Null if the coordinators need no login.
std::unique_ptr<sasl::Login> login_of(const TopicWatches::Access& access);

}  // namespace millrace::kube_operator::server
