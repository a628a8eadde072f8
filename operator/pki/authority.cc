#include "operator/pki/authority.h"

#include <nlohmann/json.hpp>

#include "lib/base/collections.h"
#include "operator/api/take_over.h"
#include "operator/kube/json_text.h"
#include "operator/reconcile/cluster/listeners.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/key_rotation.h"
#include "operator/state/resource_reader.h"

namespace millrace::kube_operator::server {
namespace {

using reconcile::kAuthorityDays;

// Clients that copied the certificate of a CA have this long to fetch the renewed one.
constexpr std::int64_t kAuthorityRenewalDays = 730;
// A CA of Strimzi is valid for one year, and stays unchanged for as long as it would have there.
constexpr std::int64_t kTakenOverRenewalDays = 30;

// Entries beside ca.key while it is replaced.
constexpr const char* kNextKey = "next.key";
constexpr const char* kNextCertificate = "next.crt";
constexpr const char* kFormerCertificate = "former.crt";
constexpr const char* kPauseEnd = "next-step-at";  // RFC 3339

using Step = std::optional<AuthorityStep>;

// What nodes trust. Of a chain in one entry that is only its lowest CA: those above it would admit whatever else they have signed.
// The CAs that issue, or that take part in the replacement of a key, always count.
std::string trusted_certificates(const Secret& bundle, const Secret& key) {
    const std::string changing = key.entry(kFormerCertificate) + key.entry(kNextCertificate);
    std::string trusted;
    for (const auto& [name, text] : bundle.entries) {
        if (!name.ends_with(".crt")) {
            continue;
        }
        for (const ChainLink& link : links_of(text)) {
            if (!link.has_signed || changing.contains(link.text) ||
                authority_end({link.text, key.entry("ca.key")})) {
                trusted += link.text;
            }
        }
    }
    return trusted;
}

class Keeper {
 public:
    Keeper(const WantedAuthority& wanted, const Secrets& secrets, const Holders& holders,
           WallTime now)
        : x_wanted(wanted),
          x_names(wanted.names),
          x_secrets(secrets),
          x_holders(holders),
          x_now(now),
          x_key(find(x_names.key)),
          x_bundle(find(x_names.certificates)),
          x_present(x_names.read(secrets)) {}

    Result<AuthorityPlan> plan() {
        Step step = TRY(next());
        return AuthorityPlan{std::move(step), std::move(x_waits)};
    }

 private:
    Result<Step> next() {
        const bool has_source = !x_wanted.spec.secret.empty();
        if (!has_source && !x_wanted.spec.generates) {
            return Step();
        }
        if (has_source) {
            TRY(read_source());
        }
        if (x_bundle == nullptr) {
            return begin();
        }
        if (!is_own(x_bundle) || x_key == nullptr || !authority_end(x_present)) {
            return Step();
        }
        if (x_key->entries.contains(kNextKey)) {
            return trust_next();
        }
        return x_key->entries.contains(kFormerCertificate) ? drop_former() : renew();
    }

    const Secret* find(const std::string& name) const { return find_value(x_secrets, name); }

    bool is_own(const Secret* secret) const {
        return secret == nullptr || secret->is_own(x_wanted.cluster.name, name_of(x_wanted.role));
    }

    // Only the certificate of the key is taken. To trust those above it would admit whatever else they have signed.
    Status read_source() {
        const std::string& name = x_wanted.spec.secret;
        const Secret* secret = find(name);
        if (secret == nullptr) {
            return fail(Errc::not_found, "there is no Secret " + name);
        }
        const Authority named{secret->entry("tls.crt"), secret->entry("tls.key")};
        x_source = {TRY(about_secret(name, issuing_certificate(named))), named.key};
        if (!is_own(x_key) || !is_own(x_bundle)) {
            return fail(Errc::invalid_argument,
                        fmt::format("the CA in Secret {} is to be copied into the Secrets {} and "
                                    "{}, which belong to something else",
                                    name, x_names.key, x_names.certificates));
        }
        return {};
    }

    Result<std::string> certificate_for(const std::string& key, std::string common_name) const {
        return self_signed(key, {.common_name = std::move(common_name),
                                 .organization = std::string(reconcile::kOrganization),
                                 .now = x_now,
                                 .days = kAuthorityDays});
    }

    Result<Step> publish(const std::string& certificates, std::string news = "") const {
        SecretEntries entries = x_bundle == nullptr ? SecretEntries() : x_bundle->entries;
        entries["ca.crt"] = certificates;
        entries.emplace("ca.password", make_password());
        entries["ca.p12"] = TRY(pkcs12_trust_store(certificates, entries["ca.password"]));
        return Step({x_names.certificates, std::move(entries), std::move(news)});
    }

    // First the key, then its certificate.
    Result<Step> begin() const {
        if (x_key == nullptr || (x_source && x_source->key != x_present.key)) {
            return Step(
                {x_names.key,
                 {{"ca.key", x_source ? x_source->key : make_key(x_wanted.key_algorithm)}}});
        }
        return publish(
            x_source ? x_source->certificates
                     : TRY(about_secret(x_names.key, certificate_for(x_present.key, x_names.key))));
    }

    Result<Step> renew() const {
        if (x_source) {
            if (!authority_end({x_source->certificates, x_present.key})) {
                return announce(*x_source);
            }
            return x_bundle->entry("ca.crt") == x_source->certificates
                       ? Step()
                       : publish(x_source->certificates);
        }
        const bool is_taken_over =
            x_bundle->annotations.contains(std::string(api::kAnnotationTakenOver));
        const bool is_old =
            is_due(*authority_end(x_present),
                   is_taken_over ? kTakenOverRenewalDays : kAuthorityRenewalDays, x_now);
        const bool is_asked =
            x_key->annotations.contains(std::string(api::kAnnotationForceReplace));
        const bool replaces =
            is_own(x_key) &&
            (is_asked || (is_old && x_wanted.spec.expiration_policy == "ReplaceKey"));
        if (!replaces && !is_old) {
            return Step();
        }
        if (!replaces) {
            if (const Result<std::string> again = renewed(x_present, x_now, kAuthorityDays)) {
                return publish(*again);
            }
        }
        if (!is_own(x_key)) {
            return Step();
        }
        // Another subject spares clients the choice between two CAs of one name.
        const std::string key = make_key(x_wanted.key_algorithm);
        const std::string name = fmt::format("{} {:x}", x_names.key, x_now.millis / 1000);
        return announce({TRY(certificate_for(key, name)), key});
    }

    Step announce(const Authority& next) const {
        SecretEntries entries = x_key->entries;
        entries[kNextKey] = next.key;
        entries[kNextCertificate] = next.certificates;
        return AuthorityStep{x_names.key, std::move(entries)};
    }

    // Returns the first Secret whose entry fails the test.
    template <class Test>
    std::optional<reconcile::RotationWait> outdated_secret(const HeldEntry& held, Test test) const {
        for (const auto& [name, secret] : x_holders.secrets) {
            const std::string text = secret.entry(held.name);
            if (secret.is_own(x_wanted.cluster.name, held.role) && !text.empty() && !test(text)) {
                return reconcile::RotationWait{
                    held.role == kUserRole ? reconcile::kWaitingForClients
                                           : reconcile::kWaitingForNodes,
                    fmt::format("Secret {} to get a new {}", name, held.name)};
            }
        }
        return std::nullopt;
    }

    // How far the present content of an entry has spread to the Secrets and the nodes.
    template <class Test>
    reconcile::RotationProgress progress_of(const HeldEntry& held, Test is_current) const {
        return {
            .ca_has_expired = is_due(*authority_end(x_present), 0, x_now),
            .outdated_secret = outdated_secret(held, is_current),
            .outdated_nodes = awaited_nodes(x_holders.nodes, x_holders.secrets, held.name),
            .has_older_image = std::ranges::any_of(x_holders.nodes, &NodeStores::has_older_image),
            .overlap_s = x_wanted.overlap_s,
            .overlap_end = api::parse_time(x_key->entry(kPauseEnd))};
    }

    reconcile::RotationProgress trust_progress() const {
        const std::string trusted = trusted_certificates(*x_bundle, *x_key);
        return progress_of({name_of(x_wanted.role), x_wanted.trusted},
                           [&trusted](const std::string& text) { return text == trusted; });
    }

    // Holds the rotation: notes what it waits for, or returns the write that begins the overlap.
    Step hold(const reconcile::RotationDecision& decision, std::string_view what_follows) {
        if (const auto* wait = std::get_if<reconcile::RotationWait>(&decision)) {
            x_waits = reconcile::condition(
                std::string(reconcile::kReplacingCaKey), true, std::string(wait->reason),
                fmt::format("the replacement of the key in {} waits for {}", x_names.key,
                            wait->what));
            return std::nullopt;
        }
        SecretEntries entries = x_key->entries;
        entries[kPauseEnd] = to_iso8601(std::get<reconcile::BeginOverlap>(decision).end);
        std::string news =
            fmt::format("Secret {} contains the old and the new CA. At {} or later, {}.",
                        x_names.certificates, entries[kPauseEnd], what_follows);
        return AuthorityStep{x_names.key, std::move(entries), std::move(news)};
    }

    Result<Step> trust_next() {
        const Authority next{x_key->entry(kNextCertificate), x_key->entry(kNextKey)};
        TRY(about_secret(x_names.key, authority_end(next)));
        const std::string former = TRY(issuing_certificate(x_present));
        if (!x_present.certificates.contains(next.certificates)) {
            return publish(former + next.certificates);
        }
        const auto decision = reconcile::decide_rotation(trust_progress(), x_now);
        if (!std::holds_alternative<reconcile::TakeNextStep>(decision)) {
            return hold(decision,
                        "the new CA starts to issue certificates; clients must trust it by then");
        }
        return Step({x_names.key, {{"ca.key", next.key}, {kFormerCertificate, former}}});
    }

    Result<Step> drop_former() {
        if (!x_bundle->entry("ca.crt").contains(x_key->entry(kFormerCertificate))) {
            return finish();
        }
        const auto is_new = [this](const std::string& chain) {
            return has_issued(x_present, chain);
        };
        const auto decision =
            reconcile::decide_rotation(progress_of(x_wanted.issued, is_new), x_now);
        if (!std::holds_alternative<reconcile::TakeNextStep>(decision)) {
            return hold(decision,
                        "the old CA is removed and its certificates are no longer accepted");
        }
        return publish(TRY(issuing_certificate(x_present)));
    }

    // The rotation ends only when no node trusts the former CA, whose key may have been stolen.
    Step finish() {
        reconcile::RotationProgress progress = trust_progress();
        progress.overlap_s.reset();
        const auto decision = reconcile::decide_rotation(progress, x_now);
        if (!std::holds_alternative<reconcile::TakeNextStep>(decision)) {
            return hold(decision, "");
        }
        return AuthorityStep{x_names.key,
                             {{"ca.key", x_present.key}},
                             fmt::format("The key in Secret {} has been replaced.", x_names.key)};
    }

    const WantedAuthority& x_wanted;
    const AuthorityNames& x_names;
    const Secrets& x_secrets;
    const Holders& x_holders;
    WallTime x_now;
    const Secret* x_key;     // null: it does not exist
    const Secret* x_bundle;  // the same
    Authority x_present;
    std::optional<Authority> x_source;
    std::optional<api::Condition> x_waits;
};

// The Secrets in the namespace of a cluster, and those of its users in other namespaces. Of the
// latter only those count whose Secret the operator renews, so that no team can hold up a rotation.
Secrets holder_secrets(const Caches& caches, const kube::ObjectName& cluster) {
    const auto is_served = [](const nlohmann::json& user) {
        const std::string reason = kube::text_at(condition_of(user, "Ready"), {"reason"});
        return kube::text_at(user, {"spec", "authentication", "type"}) == "tls" &&
               shows_holding(user) && reason != "NotAllowed" && reason != "Refused" &&
               reason != "NameTaken" && reason != "NoCredentials";
    };
    Secrets secrets;
    for (const kube::JsonPtr& object : caches.all("Secret", "")) {
        const kube::ObjectName name = kube::name_of(*object);
        const bool is_local = name.name_space == cluster.name_space;
        const kube::JsonPtr user =
            kube::text_at(*object, {"metadata", "labels", resources::kLabelRole}) == kUserRole
                ? caches.find("KafkaUser", name)
                : nullptr;
        const bool counts =
            user ? cluster_of(*user) == cluster && (is_local || is_served(*user)) : is_local;
        if (counts) {
            secrets[is_local ? name.name : name.to_string()] = read_secret(*object);
        }
    }
    return secrets;
}

// One call of keep_authority; kept alive by the callbacks under way.
struct Round : std::enable_shared_from_this<Round> {
    Round(PkiContext& context, kube::JsonPtr about, WantedAuthority wanted)
        : context(context), about(std::move(about)), wanted(std::move(wanted)) {}

    void find_holders() {
        ask_for_stores(context, wanted.cluster, wanted.role,
                       [self = shared_from_this()](std::vector<NodeStores> nodes) {
                           self->holders =
                               Holders{holder_secrets(self->context.caches, self->wanted.cluster),
                                       std::move(nodes)};
                           self->next();
                       });
    }

    void next() {
        const auto key = secrets.find(wanted.names.key);
        if (!holders && key != secrets.end() &&
            (key->second.entries.contains(kNextKey) ||
             key->second.entries.contains(kFormerCertificate))) {
            find_holders();
            return;
        }
        Result<AuthorityPlan> plan =
            plan_authority(wanted, secrets, holders.value_or(Holders()), context.loop.wall_now());
        if (!plan || !plan->step) {
            plan ? apply_template(std::move(plan->waits)) : then(fail(plan.error()));
            return;
        }
        Step& step = plan->step;
        const auto before = secrets.find(step->secret);
        // They have no owner: like claims, they stay for a cluster that comes back.
        WantedSecret secret{{wanted.cluster.name_space, step->secret},
                            secret_labels(wanted.cluster.name, name_of(wanted.role)),
                            std::nullopt,
                            step->entries};
        // A request that comes during a replacement is kept for the next one.
        if (secret.entries.contains(kNextKey) && !before->second.entries.contains(kNextKey)) {
            secret.dropped_annotation = api::kAnnotationForceReplace;
        } else if (before != secrets.end() && step->entries.contains("ca.crt") &&
                   before->second.entry("ca.crt") != step->entries.at("ca.crt")) {
            secret.dropped_annotation = api::kAnnotationTakenOver;
        }
        write_secret(context, secret, before == secrets.end() ? nullptr : &before->second,
                     [self = shared_from_this(), step = std::move(*step)](Result<Secret> stored) {
                         stored ? self->written(step, std::move(*stored))
                                : self->then(fail(stored.error()));
                     });
    }

    // The template has a write of its own, so that a label that is refused holds up no renewal.
    void apply_template(std::optional<api::Condition> waits) {
        const auto found = secrets.find(wanted.names.certificates);
        if (found == secrets.end() ||
            !found->second.is_own(wanted.cluster.name, name_of(wanted.role)) ||
            follows_template(found->second, wanted.spec.secret_template)) {
            then(result(std::move(waits)));
            return;
        }
        write_secret(
            context,
            {.name = {wanted.cluster.name_space, found->first},
             .labels = secret_labels(wanted.cluster.name, name_of(wanted.role)),
             .owner = std::nullopt,
             .entries = found->second.entries,
             .metadata = wanted.spec.secret_template},
            &found->second,
            [self = shared_from_this(), waits = std::move(waits)](const Result<Secret>& stored) {
                if (!stored && stored.error().code == Errc::invalid_argument) {
                    self->context.events.record(
                        *self->about, kube::EventSeverity::warning, "TemplateRefused",
                        "Correct the secretTemplate of the CA: " + stored.error().message);
                }
                self->then(self->result(waits));
            });
    }

    void written(const AuthorityStep& step, Secret stored) {
        if (!step.news.empty()) {
            context.events.record(*about, kube::EventSeverity::normal, "CaKeyReplacement",
                                  step.news);
        }
        secrets[step.secret] = std::move(stored);
        next();
    }

    Result<KeptAuthority> result(std::optional<api::Condition> waits) const {
        const std::string& name = wanted.names.certificates;
        if (!secrets.contains(name)) {
            return fail(Errc::not_found, "there is no Secret " + name);
        }
        const Secret key = value_or(secrets, wanted.names.key, {});
        Authority authority{trusted_certificates(secrets.at(name), key), key.entry("ca.key")};
        if (!has_certificate(authority.certificates)) {
            return fail(Errc::malformed,
                        fmt::format("Secret {}: ca.crt holds no PEM certificate", name));
        }
        return KeptAuthority{std::move(authority), std::move(waits)};
    }

    PkiContext& context;
    kube::JsonPtr about;
    WantedAuthority wanted;
    Secrets secrets;
    std::optional<Holders> holders;  // none: they were not needed so far
    std::move_only_function<void(Result<KeptAuthority>)> then;
};

}  // namespace

Result<AuthorityPlan> plan_authority(const WantedAuthority& wanted, const Secrets& secrets,
                                     const Holders& holders, WallTime now) {
    return Keeper(wanted, secrets, holders, now).plan();
}

void keep_authority(PkiContext& context, kube::JsonPtr about, WantedAuthority wanted,
                    std::move_only_function<void(Result<KeptAuthority>)> then) {
    std::vector<std::string> names{wanted.names.key, wanted.names.certificates};
    if (!wanted.spec.secret.empty()) {
        names.push_back(wanted.spec.secret);
    }
    const auto round = std::make_shared<Round>(context, std::move(about), std::move(wanted));
    round->then = std::move(then);
    read_secrets(context, round->wanted.cluster.name_space, std::move(names),
                 [round](Result<Secrets> secrets) {
                     if (!secrets) {
                         round->then(fail(secrets.error()));
                         return;
                     }
                     round->secrets = std::move(*secrets);
                     round->next();
                 });
}

}  // namespace millrace::kube_operator::server
