#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "lib/base/collections.h"
#include "lib/base/text.h"
#include "lib/kafka/admin/link_admin.h"
#include "lib/kafka/admin/topics.h"
#include "operator/clients/link_settings.h"
#include "operator/kube/json_text.h"
#include "operator/pki/encoder_secret.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/progress.h"
#include "operator/server/name_access.h"
#include "operator/server/pass.h"

namespace millrace::kube_operator::server {
namespace {

using kube::ObjectName;

constexpr Duration kAfterLinkRequest = 300ms;
// Each attempt makes the brokers log in at the source.
constexpr Duration kAfterLinkRefusal = 5s;
constexpr std::int32_t kMirrorDeletionMs = 8000;

// The local mode has no Services, so NAME-bootstrap.NAMESPACE.svc becomes the brokers' addresses.
Result<std::string> local_source(const World& world, std::string_view bootstrap) {
    constexpr std::string_view kSuffix = "-bootstrap";
    std::vector<std::string> addresses;
    for (const std::string_view address : split_text(bootstrap, ',')) {
        const std::size_t colon = address.rfind(':');
        const auto labels = split_text(address.substr(0, colon), '.');
        if (labels.size() < 3 || labels[2] != "svc" || !labels[0].ends_with(kSuffix)) {
            addresses.emplace_back(address);
            continue;
        }
        const ObjectName cluster{std::string(labels[1]),
                                 std::string(labels[0].substr(0, labels[0].rfind(kSuffix)))};
        const auto nodes = nodes_of(world.caches, cluster, resources::Role::broker);
        if (nodes.empty()) {
            return fail(Errc::not_found, fmt::format("the source KafkaCluster {} has no brokers",
                                                     cluster.to_string()));
        }
        for (const api::ClusterNode& node : nodes) {
            addresses.push_back(world.pod_address({cluster.name_space, node.metadata.name}) +
                                std::string(address.substr(colon)));
        }
    }
    return fmt::format("{}", fmt::join(addresses, ","));
}

// One pass over one ClusterLink, with at most one change. Kept alive by the callbacks under way.
class LinkPass : public std::enable_shared_from_this<LinkPass> {
 public:
    LinkPass(World& world, kube::JsonPtr object, api::ClusterLink link, PassDone done)
        : x_world(world),
          x_object(std::move(object)),
          x_name(kube::name_of(*x_object)),
          x_cluster{x_name.name_space, link.spec.cluster},
          x_done(std::move(done)) {
        x_input.link = std::move(link);
    }

    void run() {
        x_input.cluster =
            find_resource<api::KafkaCluster>(x_world.caches, "KafkaCluster", x_cluster);
        if (!x_input.cluster || x_input.cluster->metadata.deleting() ||
            x_input.cluster->spec.paused) {
            decide();
            return;
        }
        const api::KafkaCluster cluster = *x_input.cluster;
        x_brokers = link_to(x_world, cluster);
        if (reconcile::has_credentials(x_input.link.spec)) {
            x_encoder =
                reconcile::password_encoder(cluster, pools_of(x_world.caches, x_cluster),
                                            x_world.caches.pods(x_cluster, resources::Role::broker),
                                            encoder_version(x_world.caches, x_cluster));
            x_input.settings_obstacle = x_encoder.obstacle;
        }
        // This does not wait for brokers, so that those of a new cluster start with the Secret.
        if (x_encoder.needs_secret && !x_input.link.metadata.deleting()) {
            create_encoder_secret(x_world, x_cluster,
                                  [self = shared_from_this()](const Status& made) {
                                      if (!made && made.error().code != Errc::already_exists) {
                                          self->obstruct("NoCredentials", made.error().message);
                                      }
                                      self->read_settings();
                                  });
            return;
        }
        read_settings();
    }

 private:
    void obstruct(const char* reason, const std::string& message) {
        x_input.settings_obstacle = reconcile::not_ready(reason, message);
    }

    void read_settings() {
        std::vector<std::string> names = link_secret_names(x_input.link.spec.source);
        if (x_name.name_space == x_world.own_namespace &&
            std::ranges::count(names, x_world.key_secret) > 0) {
            obstruct("NotAllowed",
                     "spec.source names the Secret with the operator's key; name another Secret");
            observe();
            return;
        }
        read_secrets(x_world, x_name.name_space, std::move(names),
                     [self = shared_from_this()](const Result<Secrets>& secrets) {
                         self->take_secrets(secrets);
                         self->observe();
                     });
    }

    void take_secrets(const Result<Secrets>& secrets) {
        api::ClusterLinkSpec spec = x_input.link.spec;
        const Result<std::string> source = x_world.pod_address
                                               ? local_source(x_world, spec.source.bootstrap)
                                               : spec.source.bootstrap;
        spec.source.bootstrap = source.value_or("");
        auto settings = secrets ? link_settings(spec, *secrets) : fail(secrets.error());
        if (!settings) {
            obstruct("NoCredentials", settings.error().message);
        } else if (!source) {
            obstruct("LinkProblem", source.error().message);
        } else if (!x_world.key.loaded()) {
            obstruct("Starting", "the operator has not loaded its key yet");
        } else {
            x_settings = std::move(*settings);
            // A plain digest would let anybody who reads the status test passwords.
            x_input.settings_version = x_world.key.sign(
                fmt::format("link {} {}\n{}", x_name.to_string(), x_encoder.identity,
                            resources::properties_text(x_settings)));
        }
    }

    void observe() {
        if (!x_brokers) {
            x_input.unobserved = reconcile::not_ready(
                "ClusterUnreachable",
                fmt::format("no broker of KafkaCluster {} serves", x_cluster.name));
            decide();
            return;
        }
        x_brokers->observe_links([self = shared_from_this()](const TopicLink::Links& links) {
            self->take_links(links);
            self->decide();
        });
    }

    void take_links(const TopicLink::Links& links) {
        if (!links) {
            x_input.unobserved = reconcile::link_failure(links.error());
            return;
        }
        if (const auto* found = find_by(*links, x_name.name, &reconcile::ObservedLink::name)) {
            x_input.observed = *found;
            find_retained(*found);
        }
    }

    void find_retained(const reconcile::ObservedLink& link) {
        const Caches& caches = x_world.caches;
        const auto retains = [&](const ObjectName& name) {
            const kube::JsonPtr topic = caches.find("KafkaTopic", name);
            return !topic || kube::text_at(*topic, {"spec", "deletionPolicy"}) == "Retain";
        };
        auto claims = caches.claims("KafkaTopic").of(x_cluster);
        for (const reconcile::ObservedMirror& topic : link.topics) {
            if (!caches.unread().empty() || std::ranges::any_of(claims[topic.name], retains)) {
                x_input.retained.insert(topic.name);
            }
        }
    }

    void decide() {
        x_input.now = x_world.loop.wall_now();
        x_plan = reconcile::plan_link(x_input);
        if (x_plan.finalizer) {
            // The change leads to the next pass.
            set_finalizer(
                x_world, "ClusterLink", x_input.link.metadata,
                {reconcile::kLinkFinalizer, *x_plan.finalizer},
                [self = shared_from_this()](const Status& set) { self->x_done({set, {}}); });
        } else if (!x_plan.request) {
            finish(std::nullopt);
        } else if (x_world.may_act()) {
            send(*x_plan.request);
        } else {
            x_done({fail(Errc::shutting_down, "another operator may hold the Lease by now"), {}});
        }
    }

    void keep_selection(const reconcile::ObservedLink& link) {
        namespace names = kafka::link_setting;
        for (const std::string_view name :
             {names::kTopics, names::kExcludedTopics, names::kSchemas}) {
            x_settings.erase(std::string(name));
            if (const std::string value = setting_of(link, name); !value.empty()) {
                x_settings.emplace(name, value);
            }
        }
    }

    void send(const reconcile::LinkRequest& wanted) {
        if (wanted.action == kafka::LinkAction::remove && !wanted.topics.empty()) {
            const std::string text = "Mirror " + wanted.topics + " is deleted like its source.";
            record_event(x_world, *x_object, reconcile::Announce{true, "TopicDeleted", text});
            const auto* mirror =
                find_by(x_input.observed->topics, wanted.topics, &reconcile::ObservedMirror::name);
            auto call =
                kafka::admin::delete_topic(mirror->name, mirror->topic_id, kMirrorDeletionMs);
            std::move(call).send(x_brokers->client(), [self = shared_from_this()](auto each) {
                const Status done = kafka::admin::only(std::move(each));
                self->take_answer(done ? Status() : fail(Errc::busy, done.error().message));
            });
            return;
        }
        kafka::AlterLinkRequest request;
        request.name = x_name.name;
        request.action = static_cast<std::int8_t>(wanted.action);
        request.topics = wanted.topics;
        request.remedy = static_cast<std::int8_t>(wanted.remedy);
        if (wanted.keeps_selection && x_input.observed) {
            keep_selection(*x_input.observed);
        }
        if (wanted.action == kafka::LinkAction::create ||
            wanted.action == kafka::LinkAction::update) {
            for (const auto& [name, value] : x_settings) {
                request.settings.push_back({.name = name, .value = value});
            }
        }
        kafka::alter_link(x_brokers->client(), std::move(request),
                          std::bind_front(&LinkPass::take_change, shared_from_this()));
    }

    void take_change(const Result<kafka::LinkChange>& change) {
        if (change && !change->note.empty()) {
            const std::string note = fmt::format("{:.1000}", change->note);
            record_event(x_world, *x_object, reconcile::Announce{true, "LinkChanged", note});
        }
        take_answer(change ? Status() : fail(change.error()));
    }

    void take_answer(const Status& answer) {
        reconcile::take_link_answer(x_input, answer, x_plan);
        finish(answer ? kAfterLinkRequest : kAfterLinkRefusal);
    }

    // The Secrets of users are not watched, so a link that is ready is polled too.
    void finish(std::optional<Duration> pause) {
        api::ClusterLinkStatus& status = x_plan.status;
        std::vector<Applier::StatusWrite> writes;
        if (!is_replaced(x_world.caches, *x_object)) {
            for (const auto& event :
                 reconcile::news(x_input.link.status.conditions, status.conditions, "")) {
                record_event(x_world, *x_object, event);
            }
            reconcile::mark_progress(status.conditions, status.observed_generation, x_input.now);
            add_status_write<api::ClusterLink>(x_world.caches, "ClusterLink", x_name, status,
                                               writes);
        }
        const bool is_unsettled = api::find_condition(status.conditions, "Reconciling") != nullptr;
        const Duration again =
            pause.value_or(is_unsettled ? reconcile::kWhileUnsettled : reconcile::kWhileSettled);
        x_world.applier.write_statuses(std::move(writes),
                                       [self = shared_from_this(), again](Status written) {
                                           self->x_done({std::move(written), again});
                                       });
    }

    World& x_world;
    kube::JsonPtr x_object;
    ObjectName x_name;
    ObjectName x_cluster;
    PassDone x_done;
    std::shared_ptr<TopicLink> x_brokers;  // null: none serves
    reconcile::PasswordEncoder x_encoder;
    reconcile::LinkSettings x_settings;  // credentials stay out of the plan
    reconcile::LinkInput x_input;
    reconcile::LinkPlan x_plan;
};

}  // namespace

void run_link_pass(World& world, const ObjectName& name, PassDone done) {
    const kube::JsonPtr object = world.caches.find("ClusterLink", name);
    start_pass<api::ClusterLink, LinkPass>(world, object, std::move(done));
}

}  // namespace millrace::kube_operator::server
