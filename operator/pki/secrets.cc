#include "operator/pki/secrets.h"

#include <nlohmann/json.hpp>

#include "lib/base/base64.h"
#include "lib/base/text.h"
#include "lib/sasl/crypto.h"
#include "operator/api/kinds.h"
#include "operator/api/password_logins.h"
#include "operator/api/take_over.h"
#include "operator/kube/json_text.h"
#include "operator/state/resource_types.h"

namespace millrace::kube_operator::server {

using nlohmann::json;

namespace {

// Lists what the template has set, as "labels:KEY,annotations:KEY". Other programs' labels and
// annotations stay when a key is taken out of the template.
constexpr const char* kTemplateKeys = "millrace.dev/template-keys";

// The template as it is applied: without the operator's own label, and with the list of its keys.
api::MetadataTemplate with_key_list(api::MetadataTemplate metadata) {
    metadata.labels.erase(std::string(resources::kLabelManagedBy));
    std::string keys;
    for (const auto& [part, map] :
         {std::pair("labels", &metadata.labels), {"annotations", &metadata.annotations}}) {
        for (const auto& [key, value] : *map) {
            keys += fmt::format("{}{}:{}", keys.empty() ? "" : ",", part, key);
        }
    }
    if (!keys.empty()) {
        metadata.annotations[kTemplateKeys] = keys;
    }
    return metadata;
}

// Makes a merge patch remove what an earlier template has set and the patch does not set.
void drop_former_template(const Secret& before, json& metadata) {
    const auto former = before.annotations.find(kTemplateKeys);
    if (former == before.annotations.end()) {
        return;
    }
    metadata["annotations"].emplace(kTemplateKeys, nullptr);
    for (const std::string_view entry : split_text(former->second, ',')) {
        const std::vector<std::string_view> parts = split_text(entry, ':');
        if (parts.size() == 2 && (parts[0] == "labels" || parts[0] == "annotations")) {
            metadata[parts[0]].emplace(std::string(parts[1]), nullptr);
        }
    }
}

}  // namespace

bool follows_template(const Secret& secret, const api::MetadataTemplate& wanted) {
    const auto [labels, annotations] = with_key_list(wanted);
    return std::ranges::includes(secret.labels, labels) &&
           std::ranges::includes(secret.annotations, annotations) &&
           secret.annotations.contains(kTemplateKeys) == annotations.contains(kTemplateKeys);
}

std::string Secret::entry(std::string_view name) const {
    const auto found = entries.find(std::string(name));
    return found == entries.end() ? "" : found->second;
}

bool Secret::is_own(const std::string& cluster, std::string_view role) const {
    return std::ranges::includes(labels, secret_labels(cluster, role));
}

Secret read_secret(const json& object) {
    Secret secret{.uid = kube::text_at(object, {"metadata", "uid"}),
                  .resource_version = kube::text_at(object, {"metadata", "resourceVersion"})};
    for (const auto& [name, value] : kube::value_at(object, {"data"}).items()) {
        secret.entries[name] = from_base64(kube::text_at(value, {})).value_or("");
    }
    for (const auto& [name, value] : kube::value_at(object, {"metadata", "labels"}).items()) {
        secret.labels[name] = kube::text_at(value, {});
    }
    for (const auto& [name, value] : kube::value_at(object, {"metadata", "annotations"}).items()) {
        secret.annotations[name] = kube::text_at(value, {});
    }
    return secret;
}

void read_secrets(PkiContext& context, const std::string& name_space,
                  std::vector<std::string> names,
                  std::move_only_function<void(Result<Secrets>)> then, Secrets found) {
    while (!names.empty()) {
        const kube::ObjectName name{name_space, std::move(names.back())};
        names.pop_back();
        if (const kube::JsonPtr cached = context.caches.find("Secret", name)) {
            found[name.name] = read_secret(*cached);
            continue;
        }
        context.client.get(
            type_of("Secret"), name,
            [&context, name, names = std::move(names), then = std::move(then),
             found = std::move(found)](const Result<kube::JsonPtr>& object) mutable {
                if (object) {
                    found[name.name] = read_secret(**object);
                } else if (object.error().code != Errc::not_found) {
                    then(fail(object.error().code, fmt::format("Secret {} cannot be read: {}",
                                                               name.name, object.error().message)));
                    return;
                }
                read_secrets(context, name.name_space, std::move(names), std::move(then),
                             std::move(found));
            });
        return;
    }
    then(std::move(found));
}

std::map<std::string, std::string> secret_labels(const std::string& cluster,
                                                 std::string_view role) {
    return {{std::string(resources::kLabelManagedBy), "millrace-operator"},
            {std::string(resources::kLabelCluster), cluster},
            {std::string(resources::kLabelRole), std::string(role)}};
}

json secret_object(const WantedSecret& wanted) {
    json object = {{"apiVersion", "v1"},
                   {"kind", "Secret"},
                   {"metadata",
                    {{"name", wanted.name.name},
                     {"namespace", wanted.name.name_space},
                     {"labels", wanted.labels}}}};
    const auto [labels, annotations] =
        with_key_list(wanted.metadata.value_or(api::MetadataTemplate()));
    for (const auto& [name, value] : labels) {
        object["metadata"]["labels"].emplace(name, value);
    }
    if (!annotations.empty()) {
        object["metadata"]["annotations"] = annotations;
    }
    if (wanted.owner) {
        object["metadata"]["ownerReferences"].push_back({{"apiVersion", api::kApiVersion},
                                                         {"kind", wanted.owner->kind},
                                                         {"name", wanted.owner->name},
                                                         {"uid", wanted.owner->uid},
                                                         {"controller", true}});
    }
    for (const auto& [name, value] : wanted.entries) {
        object["data"][name] = to_base64(value);
    }
    return object;
}

void write_secret(PkiContext& context, const WantedSecret& wanted, const Secret* before,
                  std::move_only_function<void(Result<Secret>)> then) {
    kube::Client::Reply take = [name = wanted.name.name, then = std::move(then)](
                                   const Result<kube::JsonPtr>& stored) mutable {
        stored ? then(read_secret(**stored))
               : then(fail(stored.error().code, fmt::format("Secret {} cannot be written: {}", name,
                                                            stored.error().message)));
    };
    json object = secret_object(wanted);
    if (before == nullptr) {
        context.client.create(type_of("Secret"), std::make_shared<const json>(std::move(object)),
                              std::move(take));
        return;
    }
    object["metadata"]["resourceVersion"] = before->resource_version;
    // A Secret that was taken over must outlive our resources, for the hand-back.
    if (before->annotations.contains(std::string(api::kAnnotationTakenOver))) {
        object["metadata"].erase("ownerReferences");
    }
    if (wanted.metadata) {
        drop_former_template(*before, object["metadata"]);
    }
    if (before->annotations.contains(std::string(wanted.dropped_annotation))) {
        object["metadata"]["annotations"][wanted.dropped_annotation] = nullptr;
    }
    for (const auto& [name, value] : before->entries) {
        if (!wanted.entries.contains(name)) {
            object["data"][name] = nullptr;
        }
    }
    context.client.merge_patch(type_of("Secret"), wanted.name,
                               std::make_shared<const json>(std::move(object)),
                               kube::Subresource::none, std::move(take));
}

Result<std::string> entry_in(const Secrets& secrets, const std::string& name,
                             std::string_view entry) {
    if (!secrets.contains(name)) {
        return fail(Errc::not_found, "there is no Secret " + name);
    }
    std::string text = secrets.at(name).entry(entry);
    if (text.empty()) {
        return fail(Errc::not_found, fmt::format("Secret {}: there is no entry {}", name, entry));
    }
    return text;
}

Result<std::string> key_store_in(const Secrets& secrets, const api::ListenerCertificate& named) {
    const auto& [name, chain, key] = named;
    KeyPair pair;
    pair.key = TRY(entry_in(secrets, name, key.empty() ? "tls.key" : key));
    pair.chain = TRY(entry_in(secrets, name, chain.empty() ? "tls.crt" : chain));
    return about_secret(name, pem_key_store(pair));
}

Result<std::string> trusted_in(const Secrets& secrets, const std::string& name,
                               std::string_view entry) {
    entry = entry.empty() ? "ca.crt" : entry;
    std::string text = TRY(entry_in(secrets, name, entry));
    if (!has_certificate(text)) {
        return fail(Errc::malformed,
                    fmt::format("Secret {}: {} holds no PEM certificate", name, entry));
    }
    return text;
}

std::string certificates_in(std::string_view pem) {
    constexpr std::string_view kBegin = "-----BEGIN CERTIFICATE-----";
    constexpr std::string_view kEnd = "-----END CERTIFICATE-----";
    std::string blocks;
    for (std::size_t end = pem.find(kEnd); end != std::string_view::npos; end = pem.find(kEnd)) {
        if (const std::size_t begin = pem.rfind(kBegin, end); begin != std::string_view::npos) {
            blocks += fmt::format("{}{}\n", pem.substr(begin, end - begin), kEnd);
        }
        pem.remove_prefix(end + kEnd.size());
    }
    return blocks;
}

std::string password_jaas(std::string_view type, std::string_view user, std::string_view password) {
    return fmt::format("{} required username={} password={};", api::login_module_of(type),
                       jaas_quoted(user), jaas_quoted(password));
}

std::string make_password() {
    constexpr std::size_t kLength = 32;
    std::string password;
    while (password.size() < kLength) {
        password += to_base64(sasl::random_bytes(kLength));
        std::erase_if(password, [](char c) { return c == '+' || c == '/' || c == '='; });
    }
    return password.substr(0, kLength);
}

AuthorityNames::AuthorityNames(const std::string& cluster, std::string_view purpose)
    : key(fmt::format("{}-{}-ca", cluster, purpose)), certificates(key + "-cert") {}

Authority AuthorityNames::read(const Secrets& secrets) const {
    Authority authority;
    if (const auto found = secrets.find(key); found != secrets.end()) {
        authority.key = found->second.entry("ca.key");
    }
    if (const auto found = secrets.find(certificates); found != secrets.end()) {
        for (const auto& [name, text] : found->second.entries) {
            if (name.ends_with(".crt")) {
                authority.certificates += text + (text.ends_with('\n') ? "" : "\n");
            }
        }
    }
    return authority;
}

bool is_due(std::optional<WallTime> end, std::int64_t renew_before_days, WallTime now) {
    constexpr std::int64_t kMillisPerDay = 86'400'000;
    return !end || end->millis - now.millis < renew_before_days * kMillisPerDay;
}

}  // namespace millrace::kube_operator::server
