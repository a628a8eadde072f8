#include <nlohmann/json.hpp>

#include "operator/api/password_logins.h"
#include "operator/clients/user_link.h"
#include "operator/pki/secrets.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/progress.h"
#include "operator/reconcile/model/restore_wait.h"
#include "operator/reconcile/model/stop_state.h"
#include "operator/server/name_access.h"
#include "operator/server/pass.h"

namespace millrace::kube_operator::server {
namespace {

using kube::ObjectName;

constexpr Duration kDriftCheck = 30s;  // between looks at a user that is ready

// One pass over one user: its Secret first, then the brokers. Kept alive by the callbacks under way.
class UserPass : public std::enable_shared_from_this<UserPass> {
 public:
    UserPass(World& world, kube::JsonPtr object, api::KafkaUser user, PassDone done)
        : x_world(world),
          x_object(std::move(object)),
          x_user(std::move(user)),
          x_name(kube::ObjectName{x_user.metadata.namespace_name, x_user.metadata.name}),
          x_authority(x_user.spec.cluster, "clients"),
          x_title(reconcile::cluster_title(x_user)),
          x_done(std::move(done)) {
        reconcile::screen_status(x_user);
        x_status = x_user.status;
    }

    void run() {
        x_cluster =
            find_resource<api::KafkaCluster>(x_world.caches, "KafkaCluster", cluster_of(*x_object));
        if (x_user.metadata.deleting() && !is_held()) {
            x_done({});
        } else if (!x_cluster || x_cluster->metadata.deleting()) {
            x_user.metadata.deleting()
                ? hold(false)
                : finish("ClusterMissing",
                         fmt::format(
                             "there is no {}{}", x_title,
                             is_of_team() ? " in a namespace that this operator watches" : ""));
        } else if (x_cluster->spec.paused) {
            finish("Paused", x_title + " is paused");
        } else if (x_user.metadata.deleting() && reconcile::awaits_restore(*x_cluster)) {
            hold(false);
        } else {
            claim(claim_name(x_world.caches, x_world.key, *x_object, *x_cluster));
        }
    }

 private:
    bool is_of_team() const { return api::cluster_namespace(x_user) != x_name.name_space; }
    bool is_held() const {
        return std::ranges::count(x_user.metadata.finalizers, reconcile::kUserFinalizer) > 0;
    }

    // A resource that is denied its name changes nothing, even when it is deleted.
    void claim(const reconcile::NameAccess& access) {
        if (!access.unread.empty()) {
            claim_if_unknown(access.unread);
        } else if (access.refusal.empty() && access.owner.empty()) {
            begin();
        } else if (is_held()) {
            hold(false);
        } else if (access.owner.empty()) {
            finish("NotAllowed", access.refusal);
        } else {
            x_status.username = x_status.password_version = x_status.name_proof = "";
            finish("UserOwned", fmt::format("user {} belongs to KafkaUser {}; choose another "
                                            "metadata.name, or delete one of the two resources",
                                            x_name.name, access.owner));
        }
    }

    // A user of which the brokers know nothing need not wait for a namespace that cannot be read.
    // checked: how many of the two spellings of its name have been looked up.
    void claim_if_unknown(const std::string& unread, int checked = 0) {
        if (checked == 2) {
            x_world.caches.claims("KafkaUser").assume_holding(*x_object, true);
            begin();
            return;
        }
        if (!connect()) {
            return;
        }
        observe_user(x_link->client(), (checked == 0 ? "" : "CN=") + x_name.name,
                     [self = shared_from_this(), unread,
                      checked](const Result<reconcile::ObservedUser>& seen) {
                         if (!seen) {
                             self->failed(seen.error());
                         } else if (!seen->has_password && !seen->has_sha_256_password &&
                                    seen->quotas.empty() && (!seen->acls || seen->acls->empty())) {
                             self->claim_if_unknown(unread, checked + 1);
                         } else if (self->is_held()) {
                             self->hold(false);
                         } else {
                             self->finish(
                                 "NamespaceUnread",
                                 reconcile::unread_message("user " + self->x_name.name, unread));
                         }
                     });
    }

    void begin() {
        x_pools = pools_of(x_world.caches, cluster_of(*x_object));
        const bool names_key = x_name.name_space == x_world.own_namespace &&
                               !x_world.key_secret.empty() &&
                               x_user.spec.password_secret == x_world.key_secret;
        const std::string refusal =
            names_key
                ? "spec.authentication.password names the Secret with the operator's key; name another Secret"
                : reconcile::acl_refusal(*x_cluster, x_user);
        if (!refusal.empty() && !x_user.metadata.deleting()) {
            finish("NotAllowed", refusal);
        } else if (x_user.metadata.deleting() ||
                   reconcile::lockout_refusal(*x_cluster, x_pools, x_user, {}).empty()) {
            manage();
        } else if (connect()) {
            observe_all_acls(x_link->client(),
                             [self = shared_from_this()](const Result<AllAcls>& acls) {
                                 acls ? self->check_lockout(*acls) : self->failed(acls.error());
                             });
        }
    }

    void check_lockout(const AllAcls& acls) {
        const std::string refusal =
            acls ? reconcile::lockout_refusal(*x_cluster, x_pools, x_user, *acls) : "";
        refusal.empty() ? manage() : finish("NotAllowed", refusal);
    }

    void manage() {
        if (!is_held() && !x_status.username.empty()) {
            hold(true);
        } else if (reconcile::is_retired(x_user)) {
            observe();
        } else if (x_user.spec.authentication == "tls" ||
                   api::is_password_login(x_user.spec.authentication)) {
            read_authorities();
        } else {
            drop_credentials();
        }
    }

    // Sets or removes the finalizer. The change leads to the next pass.
    void hold(bool present) {
        set_finalizer(x_world, "KafkaUser", x_user.metadata, {reconcile::kUserFinalizer, present},
                      [self = shared_from_this()](const Status& set) { self->x_done({set, {}}); });
    }

    // The CAs are the only Secrets that are read from the namespace of the cluster.
    void read_authorities() {
        std::vector<std::string> names;
        if (x_user.spec.authentication == "tls") {
            names = {x_authority.key, x_authority.certificates};
        }
        if (is_of_team() &&
            std::ranges::any_of(x_cluster->spec.listeners, &api::ListenerSpec::tls)) {
            names.push_back(AuthorityNames(x_user.spec.cluster, "cluster").certificates);
        }
        read_secrets(x_world, x_cluster->metadata.namespace_name, std::move(names),
                     [self = shared_from_this()](Result<Secrets> secrets) {
                         if (!secrets) {
                             self->failed(secrets.error());
                             return;
                         }
                         self->x_authorities = std::move(*secrets);
                         self->read_credentials();
                     });
    }

    void read_credentials() {
        std::vector<std::string> names{x_name.name};
        const std::string& source = x_user.spec.password_secret;
        if (!source.empty() && source != x_name.name) {
            names.push_back(source);
        }
        read_secrets(x_world, x_name.name_space, std::move(names),
                     [self = shared_from_this()](const Result<Secrets>& secrets) {
                         secrets ? self->write_credentials(*secrets)
                                 : self->failed(secrets.error());
                     });
    }

    void drop_credentials() {
        x_status.secret = x_status.expires = "";
        std::vector<reconcile::Action> actions;
        const kube::JsonPtr object = x_world.caches.find("Secret", x_name);
        if (const Secret secret = object ? read_secret(*object) : Secret();
            secret.is_own(x_user.spec.cluster, kUserRole)) {
            actions.emplace_back(reconcile::DeleteObject{"Secret", x_name.name, secret.uid});
        }
        x_world.applier.perform(x_object, std::move(actions),
                                [self = shared_from_this()](const auto& ended) {
                                    ended ? self->observe() : self->failed(ended.error());
                                });
    }

    void write_credentials(const Secrets& secrets) {
        const auto found = secrets.find(x_name.name);
        const Secret* before = found == secrets.end() ? nullptr : &found->second;
        const bool is_own = before == nullptr || before->is_own(x_user.spec.cluster, kUserRole);
        const api::KafkaUserSpec& spec = x_user.spec;
        x_status.expires.clear();
        // A Secret that has the user's name and supplies its password is used as it is.
        if (spec.password_secret == x_name.name && (!is_own || spec.password_key != "password")) {
            const Result<std::string> password = entry_in(secrets, x_name.name, spec.password_key);
            password ? take_credentials(*before, spec.password_key)
                     : finish("NoCredentials", password.error().message);
            return;
        }
        if (!is_own) {
            finish("NameTaken",
                   fmt::format("there is a Secret {} already that belongs to something "
                               "else, and is left as it is",
                               x_name.name));
            return;
        }
        const Secret present = before == nullptr ? Secret() : *before;
        Result<SecretEntries> entries = spec.authentication == "tls"
                                            ? certificate_entries(present)
                                            : password_entries(secrets, present);
        if (std::exchange(x_needs_rsa_key, false)) {
            generate_rsa_key();
            return;
        }
        if (!entries) {
            finish("NoCredentials", entries.error().message);
            return;
        }
        // A team cannot read the Secret of the CA that its clients have to trust.
        if (std::string trusted =
                AuthorityNames(spec.cluster, "cluster").read(x_authorities).certificates;
            !trusted.empty()) {
            (*entries)["cluster-ca.crt"] = std::move(trusted);
        }
        if (*entries == present.entries && x_status.secret == x_name.name &&
            follows_template(present, spec.secret_template)) {
            take_credentials(present);
            return;
        }
        write_secret(x_world,
                     {.name = x_name,
                      .labels = secret_labels(spec.cluster, kUserRole),
                      .owner = resources::Owner{"KafkaUser", x_name.name, x_user.metadata.uid},
                      .entries = std::move(*entries),
                      .metadata = spec.secret_template},
                     before, [self = shared_from_this()](const Result<Secret>& stored) {
                         stored ? self->take_credentials(*stored) : self->failed(stored.error());
                     });
    }

    // Many users may need such a key at once, which would block the event loop for seconds. The
    // Secrets are read again afterwards. Each pass has at most one key in the queue.
    void generate_rsa_key() {
        auto key = std::make_shared<std::string>();
        x_world.runtime.disk.submit(
            x_world.key_lane, [key] { *key = make_key(api::KeyAlgorithm::rsa); },
            [self = shared_from_this(), key] {
                self->x_rsa_key = std::move(*key);
                self->read_authorities();
            });
    }

    Result<SecretEntries> password_entries(const Secrets& secrets, const Secret& present) const {
        const api::KafkaUserSpec& spec = x_user.spec;
        std::string password = present.entry("password");
        if (!spec.password_secret.empty()) {
            const auto source = secrets.find(spec.password_secret);
            password = source == secrets.end() ? "" : source->second.entry(spec.password_key);
            if (password.empty()) {
                return fail(Errc::not_found, fmt::format("there is no Secret {} with an entry {}",
                                                         spec.password_secret, spec.password_key));
            }
        } else if (password.empty()) {
            password = make_password();
        }
        return SecretEntries{
            {"password", password},
            {"sasl.jaas.config", password_jaas(spec.authentication, x_name.name, password)}};
    }

    Result<SecretEntries> certificate_entries(const Secret& present) {
        const Authority authority = x_authority.read(x_authorities);
        if (const Result<WallTime> end = authority_end(authority); !end) {
            return fail(
                end.error().code,
                fmt::format("the clients CA in the Secrets {} and {} cannot issue: {}. The "
                            "operator makes one for a cluster with TLS or authentication",
                            x_authority.key, x_authority.certificates, end.error().message));
        }
        const api::CertificateTerms& terms = x_cluster->spec.security.terms;
        const CertificateRequest request{.common_name = x_name.name,
                                         .now = x_world.loop.wall_now(),
                                         .days = terms.validity_days};
        KeyPair pair{present.entry("user.key"), present.entry("user.crt")};
        std::string store = present.entry("user.p12");
        std::string password = present.entry("user.password");
        if (!pem_key_store(pair) || is_due(valid_until(pair.chain, authority, request),
                                           terms.renew_before_days, request.now)) {
            if (terms.key_algorithm() == api::KeyAlgorithm::rsa && x_rsa_key.empty()) {
                x_needs_rsa_key = true;
                return fail(Errc::busy, "the key has not been generated yet");
            }
            pair = TRY(issue(authority, request, x_rsa_key.empty() ? make_key() : x_rsa_key));
            store.clear();
        }
        if (store.empty() || password.empty()) {
            password = password.empty() ? make_password() : password;
            store = TRY(pkcs12_key_store(pair, x_name.name, password));
        }
        x_status.expires =
            to_iso8601(valid_until(pair.chain, authority, request).value_or(request.now));
        return SecretEntries{{"ca.crt", authority.certificates},
                             {"user.crt", pair.chain},
                             {"user.key", pair.key},
                             {"user.p12", store},
                             {"user.password", password}};
    }

    void take_credentials(const Secret& secret, std::string_view password_key = "password") {
        x_status.secret = x_name.name;
        x_password = secret.entry(password_key);
        x_password_version = x_password.empty()
                                 ? ""
                                 : reconcile::password_version_of(
                                       x_user, secret.uid + "/" + secret.resource_version);
        observe();
    }

    // Ends the pass and returns false if no broker serves, or the cluster is stopped or not restored yet.
    bool connect() {
        const auto stop = reconcile::stop_wait(*x_cluster);
        if (const auto wait = stop ? stop : reconcile::restore_wait(*x_cluster)) {
            finish(wait->reason, wait->message);
            return false;
        }
        x_link = link_to(x_world, *x_cluster);
        if (!x_link) {
            finish("ClusterUnreachable", fmt::format("no broker of {} serves", x_title));
        }
        return x_link != nullptr;
    }

    void observe() {
        if (!connect()) {
            return;
        }
        // The finalizer removes the user from the brokers, also one that others have created. It is
        // therefore set only now, when nothing else keeps the resource from taking effect.
        if (!is_held()) {
            hold(true);
            return;
        }
        if (x_status.username.empty()) {
            x_status.username = reconcile::username_of(x_user);
        }
        x_status.name_proof = name_proof(x_world.key, *x_object);
        observe_user(x_link->client(), x_status.username,
                     [self = shared_from_this()](const Result<reconcile::ObservedUser>& seen) {
                         seen ? self->change(*seen) : self->failed(seen.error());
                     });
    }

    void change(const reconcile::ObservedUser& seen) {
        // Brokers do not know who leads.
        if (!x_world.may_act()) {
            x_done({fail(Errc::shutting_down, "another operator may hold the Lease by now"), {}});
            return;
        }
        const reconcile::UserChanges changes =
            reconcile::plan_user(x_user, seen, x_password_version);
        change_user(
            x_link->client(), x_status.username, changes, x_password,
            [self = shared_from_this(), lacks = changes.lacks_authorizer](const Status& end) {
                end ? self->changed(lacks) : self->failed(end.error());
            });
    }

    void changed(bool lacks_authorizer) {
        x_status.password_version = x_password_version;
        x_status.username = reconcile::username_of(x_user);
        if (x_user.metadata.deleting()) {
            hold(false);
        } else if (reconcile::is_retired(x_user)) {
            finish("Altering",
                   fmt::format("{} is removed from the brokers", x_user.status.username));
        } else if (lacks_authorizer) {
            finish("NoAuthorizer",
                   fmt::format("the brokers do not accept ACLs: {} needs spec.authorization, "
                               "and its roll has to end",
                               x_title));
        } else {
            finish("Ready", fmt::format("the brokers know User:{}", x_status.username));
        }
    }

    void failed(const Error& error) {
        // A stale cache or an overloaded API server says nothing about the user.
        if (error.code == Errc::conflict || error.code == Errc::already_exists ||
            kube::is_overload(error)) {
            x_done({{}, reconcile::kWhileUnsettled});
            return;
        }
        finish(error.code == Errc::invalid_argument ? "Refused" : "NoAnswer", error.message);
    }

    void finish(const std::string& reason, const std::string& message) {
        const bool is_ready = reason == "Ready";
        x_status.observed_generation = x_user.metadata.generation;
        reconcile::stamp(x_status.conditions,
                         reconcile::condition("Ready", is_ready, reason, message),
                         x_user.metadata.generation, x_world.loop.wall_now());
        std::vector<Applier::StatusWrite> writes;
        if (!is_replaced(x_world.caches, *x_object)) {
            for (const auto& event :
                 reconcile::news(x_user.status.conditions, x_status.conditions, "")) {
                record_event(x_world, *x_object, event);
            }
            reconcile::mark_progress(x_status.conditions, x_status.observed_generation,
                                     x_world.loop.wall_now());
            add_status_write<api::KafkaUser>(x_world.caches, "KafkaUser", x_name, x_status, writes);
        }
        x_world.applier.write_statuses(std::move(writes), [self = shared_from_this(),
                                                           is_ready](Status written) {
            self->x_done({std::move(written), is_ready ? kDriftCheck : reconcile::kWhileSettled});
        });
    }

    World& x_world;
    kube::JsonPtr x_object;
    api::KafkaUser x_user;
    ObjectName x_name;  // of the user, and of its Secret
    api::KafkaUserStatus x_status;
    AuthorityNames x_authority;
    std::string x_title;  // of the cluster
    PassDone x_done;
    Secrets x_authorities;
    std::optional<api::KafkaCluster> x_cluster;
    std::vector<api::BrokerPool> x_pools;
    std::shared_ptr<TopicLink> x_link;
    bool x_needs_rsa_key = false;
    std::string x_rsa_key;
    std::string x_password;
    std::string x_password_version;
};

}  // namespace

void run_user_pass(World& world, const ObjectName& name, PassDone done) {
    const kube::JsonPtr object = world.caches.find("KafkaUser", name);
    start_pass<api::KafkaUser, UserPass>(world, object, std::move(done));
}

}  // namespace millrace::kube_operator::server
