// Secrets: the operator's own from the cache, those of others from the API. Nothing here puts an entry into a message.
#pragma once

#include "lib/base/properties_writer.h"
#include "operator/api/metadata_template.h"
#include "operator/pki/certificates.h"
#include "operator/pki/context.h"

namespace millrace::kube_operator::server {

using SecretEntries = std::map<std::string, std::string>;  // decoded

struct Secret {
    SecretEntries entries;
    std::map<std::string, std::string> labels;
    std::string uid;
    std::string resource_version;
    std::map<std::string, std::string> annotations{};

    // Empty when it is absent.
    std::string entry(std::string_view name) const;
    // Whether the operator made it, or was given it, for a cluster in this role.
    bool is_own(const std::string& cluster, std::string_view role) const;
};
using Secrets = std::map<std::string, Secret>;  // by name

Secret read_secret(const nlohmann::json& object);

// Those that do not exist are left out. Errors: those of kube::Client.
void read_secrets(PkiContext& context, const std::string& name_space,
                  std::vector<std::string> names,
                  std::move_only_function<void(Result<Secrets>)> then, Secrets found = {});

// The role in the labels of a user's Secret.
inline constexpr std::string_view kUserRole = "user";

struct WantedSecret {
    kube::ObjectName name;
    std::map<std::string, std::string> labels;
    std::optional<resources::Owner> owner;
    SecretEntries entries;
    std::string_view dropped_annotation{};            // write_secret removes it; may be empty
    std::optional<api::MetadataTemplate> metadata{};  // none: what a template has set stays
};
// Whether the Secret has all that the template says, and nothing that an earlier template left.
bool follows_template(const Secret& secret, const api::MetadataTemplate& wanted);
std::map<std::string, std::string> secret_labels(const std::string& cluster, std::string_view role);
nlohmann::json secret_object(const WantedSecret& wanted);

// Creates it, or changes the one that was read before (null: none). Errors: already_exists or conflict when it is another by now, so that
// a key or password is never replaced by mistake.
void write_secret(PkiContext& context, const WantedSecret& wanted, const Secret* before,
                  std::move_only_function<void(Result<Secret>)> then);

// An error gets the name of the Secret before its message.
template <class T>
Result<T> about_secret(const std::string& name, Result<T> result) {
    if (result) {
        return result;
    }
    return fail(result.error().code, "Secret " + name + ": " + result.error().message);
}

// What a resource names in Secrets of the user. Errors, which name the Secret: not_found, malformed, invalid_argument.
Result<std::string> entry_in(const Secrets& secrets, const std::string& name,
                             std::string_view entry);
Result<std::string> key_store_in(const Secrets& secrets, const api::ListenerCertificate& named);
// entry: empty for ca.crt.
Result<std::string> trusted_in(const Secrets& secrets, const std::string& name,
                               std::string_view entry);

// The PEM blocks of certificates, without any key or other text between them.
std::string certificates_in(std::string_view pem);
// The sasl.jaas.config of a client. type: one of api::is_password_login.
std::string password_jaas(std::string_view type, std::string_view user, std::string_view password);

// 32 letters and digits.
std::string make_password();

// The two Secrets of a CA, named as Strimzi names them. purpose: "cluster", "clients" or "coordinator".
struct AuthorityNames {
    AuthorityNames(const std::string& cluster, std::string_view purpose);
    std::string key;           // entry ca.key
    std::string certificates;  // entry ca.crt, and any other that ends in .crt

    // What is absent is empty.
    Authority read(const Secrets& secrets) const;
};

// Whether a certificate with this end is to be replaced now.
bool is_due(std::optional<WallTime> end, std::int64_t renew_before_days, WallTime now);

}  // namespace millrace::kube_operator::server
