#include "operator/server/touched_keys.h"

#include <array>
#include <nlohmann/json.hpp>

#include "lib/base/text.h"
#include "operator/kube/json_text.h"
#include "operator/pki/secrets.h"
#include "operator/resources/console.h"
#include "operator/resources/objects.h"
#include "operator/resources/registry.h"
#include "operator/state/resource_reader.h"

namespace millrace::kube_operator::server {
namespace {

using kube::JsonPtr;
using nlohmann::json;

constexpr std::string_view kCoordinator = "coordinator";
// The kinds that may be in another namespace than their cluster.
constexpr std::array kTeamKinds{std::pair("KafkaTopic", Subject::topic),
                                std::pair("KafkaUser", Subject::user),
                                std::pair("KafkaSchema", Subject::schema)};

std::string readiness(const json& object) {
    return text_at(condition_of(object, "Ready"), {"status"});
}

// What topics see of their cluster. Its figures change all the time and concern no topic.
bool concerns_topics(const JsonPtr& before, const JsonPtr& after) {
    return !before || !after || readiness(*before) != readiness(*after) ||
           text_at(condition_of(*before, "Stopped"), {"reason"}) !=
               text_at(condition_of(*after, "Stopped"), {"reason"}) ||
           text_at(*before, {"status", "restore", "phase"}) !=
               text_at(*after, {"status", "restore", "phase"}) ||
           value_at(*before, {"metadata", "generation"}) !=
               value_at(*after, {"metadata", "generation"}) ||
           text_at(*before, {"metadata", "deletionTimestamp"}) !=
               text_at(*after, {"metadata", "deletionTimestamp"});
}

// Whether a Rebalance changed in more than its progress, which its own passes write.
bool concerns_rebalances(const JsonPtr& before, const JsonPtr& after) {
    return concerns_topics(before, after) ||
           text_at(*before, {"status", "phase"}) != text_at(*after, {"status", "phase"});
}

// Whether a topic has only got what its first pass writes: the finalizer, or the first status.
bool is_first_write(const JsonPtr& before, const JsonPtr& after) {
    const auto is_same = [&](std::string_view field) {
        return value_at(*before, {"metadata", field}) == value_at(*after, {"metadata", field});
    };
    return before && after && value_at(*before, {"status", "conditions"}).is_null() &&
           is_same("uid") && is_same("generation") && is_same("deletionTimestamp");
}

void add_team_kinds(const Caches& caches, const kube::ObjectName& cluster,
                    std::vector<WorkKey>& keys) {
    for (const auto& [kind, subject] : kTeamKinds) {
        for (const auto& [claimed, names] : caches.claims(kind).of(cluster)) {
            for (const kube::ObjectName& name : names) {
                keys.push_back({subject, name});
            }
        }
    }
}

// Other resources that claim the same name may now get it, or lose it.
void add_rivals(const Caches& caches, const JsonPtr& before, const JsonPtr& after, Subject subject,
                std::vector<WorkKey>& keys) {
    if (before &&
        (!after || shows_holding(*before) != shows_holding(*after) ||
         value_at(*after, {"metadata"}).contains("deletionTimestamp") ||
         value_at(*before, {"metadata", "uid"}) != value_at(*after, {"metadata", "uid"}))) {
        for (const kube::ObjectName& name :
             caches.claims(text_at(*before, {"kind"})).rivals(*before)) {
            keys.push_back({subject, name});
        }
    }
}

void add_owning_topic(const json& object, std::vector<WorkKey>& keys) {
    const json& owner = controller_of(object);
    if (text_at(owner, {"kind"}) == "KafkaTopic") {
        keys.push_back(
            {Subject::topic, {kube::name_of(object).name_space, text_at(owner, {"name"})}});
    }
    const std::string mark =
        text_at(object, {"metadata", "annotations", resources::kAnnotationTopic});
    if (const auto parts = split_text(mark, '/'); parts.size() == 2) {
        keys.push_back({Subject::topic, {std::string(parts[0]), std::string(parts[1])}});
    }
}

// The passes of a link write its figures all the time, which must not lead to further passes.
void add_for_link(const Caches& caches, const JsonPtr& before, const JsonPtr& after,
                  std::vector<WorkKey>& keys) {
    const auto differs = [&](std::string_view part, std::string_view field) {
        return !before || !after ||
               value_at(*before, {part, field}) != value_at(*after, {part, field});
    };
    const json& object = after ? *after : *before;
    const kube::ObjectName name = kube::name_of(object);
    const bool is_declared_anew = differs("metadata", "uid") || differs("metadata", "generation") ||
                                  differs("metadata", "deletionTimestamp");
    if (is_declared_anew || differs("metadata", "finalizers")) {
        keys.push_back({Subject::link, name});
    }
    if (!is_declared_anew && !differs("status", "state") && !differs("status", "writableTopics") &&
        !differs("status", "stoppedPartitionCount")) {
        return;
    }
    const kube::ObjectName cluster{name.name_space,
                                   text_at(object, {"spec", "clusterRef", "name"})};
    for (const auto& [claimed, topics] : caches.claims("KafkaTopic").of(cluster)) {
        for (const kube::ObjectName& topic : topics) {
            keys.push_back({Subject::topic, topic});
        }
    }
}

void add_links(const Caches& caches, const kube::ObjectName& cluster, std::vector<WorkKey>& keys) {
    for (const JsonPtr& link : caches.referring("ClusterLink", cluster)) {
        keys.push_back({Subject::link, kube::name_of(*link)});
    }
}

// A console is restarted when the credentials of its KafkaUser change.
void add_console_using(const Caches& caches, const json& secret, std::vector<WorkKey>& keys) {
    const kube::ObjectName user = kube::name_of(secret);
    const kube::ObjectName name{user.name_space,
                                text_at(secret, {"metadata", "labels", resources::kLabelCluster})};
    const JsonPtr cluster = caches.find("KafkaCluster", name);
    if (cluster && text_at(*cluster, {"spec", "console", "user"}) == user.name) {
        keys.push_back({Subject::cluster, name});
    }
}

}  // namespace

std::vector<WorkKey> touched_keys(const Caches& caches, const JsonPtr& before,
                                  const JsonPtr& after) {
    const json& object = after ? *after : *before;
    const std::string kind = text_at(object, {"kind"});
    const kube::ObjectName name = kube::name_of(object);
    const std::string cluster_name = text_at(object, {"spec", "clusterRef", "name"});
    std::vector<WorkKey> keys;
    if (kind == "CoordinatorEnsemble") {
        keys.push_back({Subject::ensemble, name});
        for (const JsonPtr& cluster : caches.referring("KafkaCluster", name)) {
            keys.push_back({Subject::cluster, kube::name_of(*cluster)});
        }
    } else if (kind == "KafkaCluster") {
        keys.push_back({Subject::cluster, name});
        // Its TLS follows its clusters and their brokers.
        const kube::ObjectName ensemble{name.name_space,
                                        text_at(object, {"spec", "ensembleRef", "name"})};
        if (caches.find("CoordinatorEnsemble", ensemble)) {
            keys.push_back({Subject::ensemble, ensemble});
        }
        if (concerns_topics(before, after)) {
            add_team_kinds(caches, name, keys);
            add_links(caches, name, keys);
            keys.push_back({Subject::drift, name});
            keys.push_back({Subject::load, name});
        }
    } else if (kind == "KafkaTopic") {
        if (!is_first_write(before, after)) {
            keys.push_back({Subject::topic, name});
        }
        add_rivals(caches, before, after, Subject::topic, keys);
    } else if (kind == "ClusterLink") {
        add_for_link(caches, before, after, keys);
    } else if (kind == "KafkaUser" || kind == "KafkaSchema") {
        const Subject subject = kind == "KafkaUser" ? Subject::user : Subject::schema;
        keys.push_back({subject, name});
        add_rivals(caches, before, after, subject, keys);
    } else if (text_at(object, {"metadata", "labels", resources::kLabelRole}) == kUserRole) {
        keys.push_back({Subject::user, name});  // its Secret has its name
        add_console_using(caches, object, keys);
    } else if (const std::string owner =
                   text_at(object, {"metadata", "labels", resources::kLabelConsole}) +
                   text_at(object, {"metadata", "labels", resources::kLabelRegistry});
               !owner.empty()) {
        keys.push_back({Subject::cluster, {name.name_space, owner}});
    } else if (kind == "Rebalance") {
        if (concerns_rebalances(before, after)) {
            const kube::ObjectName cluster{name.name_space, cluster_name};
            keys = {{Subject::rebalance, cluster}, {Subject::cluster, cluster}};
            add_owning_topic(object, keys);
        }
    } else if (kind == "BrokerPool" || kind == "ClusterNode") {
        const bool is_coordinator = text_at(object, {"spec", "role"}) == kCoordinator;
        keys.push_back({is_coordinator ? Subject::ensemble : Subject::cluster,
                        {name.name_space, cluster_name}});
        if (kind == "BrokerPool" && concerns_topics(before, after)) {
            keys.push_back({Subject::load, {name.name_space, cluster_name}});
        }
    } else {
        const std::string role = text_at(object, {"metadata", "labels", resources::kLabelRole});
        const std::string cluster =
            text_at(object, {"metadata", "labels", resources::kLabelCluster});
        if (!role.empty() && !cluster.empty()) {
            keys.push_back({role == kCoordinator ? Subject::ensemble : Subject::cluster,
                            {name.name_space, cluster}});
        }
    }
    return keys;
}

bool awaits_lists(const Caches& caches, const WorkKey& key) {
    if (caches.unread().empty()) {
        return false;
    }
    if (caches.is_unread(key.name.name_space)) {
        return true;
    }
    for (const auto& [kind, subject] : kTeamKinds) {
        if (key.subject == subject) {
            const JsonPtr object = caches.find(kind, key.name);
            return object && caches.is_unread(cluster_of(*object).name_space);
        }
    }
    // A cluster must not take a chroot that is known to belong to one in an unread namespace.
    const JsonPtr cluster =
        key.subject == Subject::cluster ? caches.find("KafkaCluster", key.name) : nullptr;
    return cluster && text_at(condition_of(*cluster, "Ready"), {"reason"}) == "ChrootTaken" &&
           std::ranges::any_of(caches.unread(), [&cluster](const std::string& name_space) {
               return text_at(condition_of(*cluster, "Ready"), {"message"})
                   .contains(" " + name_space + "/");
           });
}

}  // namespace millrace::kube_operator::server
