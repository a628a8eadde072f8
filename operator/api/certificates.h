// The part of a KafkaCluster or a CoordinatorEnsemble that says where its certificates come from, and for how long they hold.
#pragma once

#include "operator/api/field_visitor.h"
#include "operator/api/metadata_template.h"

namespace millrace::kube_operator::api {

// On the Secret with the key of a CA: it is to get another key. The operator removes the annotation when it begins.
inline constexpr std::string_view kAnnotationForceReplace = "millrace.dev/force-replace";

inline constexpr std::string_view kSecretName = "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$";  // a pattern
void describe_secret_name(FieldVisitor& visitor, std::string& name, bool is_required = true);

enum class KeyAlgorithm { ecdsa, rsa };
std::string_view name_of(KeyAlgorithm algorithm);

struct CertificateTerms {
    std::int64_t validity_days = 365;  // of the certificates of nodes and users
    std::int64_t renew_before_days = 30;
    std::int64_t overlap_s = 86'400;  // that clients get for each step to another key of a CA
    std::string algorithm{};          // ECDSA or RSA

    KeyAlgorithm key_algorithm() const;
};

struct AuthoritySpec {
    bool generates = true;
    std::string
        secret{};  // of type kubernetes.io/tls, to take the CA from; counts before generates
    std::string expiration_policy{};     // RenewCertificate or ReplaceKey
    MetadataTemplate secret_template{};  // for the Secret with the certificate
};

// Opens the object "certificates", as FieldVisitor::begin_object does. Its CAs follow.
void begin_certificates(FieldVisitor& visitor, CertificateTerms& terms);
void describe_authority(FieldVisitor& visitor, std::string_view name, AuthoritySpec& authority,
                        std::string_view doc);

}  // namespace millrace::kube_operator::api
