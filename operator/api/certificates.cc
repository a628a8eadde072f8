#include "operator/api/certificates.h"

namespace millrace::kube_operator::api {

std::string_view name_of(KeyAlgorithm algorithm) {
    return algorithm == KeyAlgorithm::rsa ? "RSA" : "ECDSA";
}

KeyAlgorithm CertificateTerms::key_algorithm() const {
    return algorithm == name_of(KeyAlgorithm::rsa) ? KeyAlgorithm::rsa : KeyAlgorithm::ecdsa;
}

void begin_certificates(FieldVisitor& v, CertificateTerms& terms) {
    const ObjectField certificates{
        .doc = "Settings for the CAs and for the certificates that the operator issues.",
        .rules = {{"self.renewBeforeDays < self.validityDays",
                   "renewBeforeDays must be less than validityDays"}}};
    v.begin_object("certificates", certificates);
    v.integer("validityDays", terms.validity_days,
              {.doc = "The number of days for which node and user certificates are valid. "
                      "Defaults to 365.",
               .default_value = 365,
               .min = 2,
               .max = 3650});
    v.integer("renewBeforeDays", terms.renew_before_days,
              {.doc = "The number of days before expiry at which certificates are renewed. Must "
                      "be less than validityDays. Defaults to 30.",
               .default_value = 30,
               .min = 1,
               .max = 3650});
    v.integer("overlapSeconds", terms.overlap_s,
              {.doc = "The number of seconds that clients get to reload their Secrets during "
                      "the rotation of a CA key. The operator waits this long before it uses "
                      "the new key, and again before it drops the old one. It always waits for "
                      "the nodes, however long they take. Defaults to 86400 (one day).",
               .default_value = 86'400,
               .min = 0});
    v.text("keyAlgorithm", terms.algorithm,
           {.doc = "The algorithm of generated keys: ECDSA (the default) on the curve P-256, or "
                   "RSA with 2048 bits. After a change, the nodes get new keys without a restart. "
                   "CAs and clients keep their keys until these are next replaced.",
            .allowed = {"ECDSA", "RSA"}});
}

void describe_secret_name(FieldVisitor& v, std::string& name, bool is_required) {
    v.text("secretName", name,
           {.doc = "The name of a Secret in the same namespace.",
            .pattern = kSecretName,
            .required = is_required});
}

void describe_authority(FieldVisitor& v, std::string_view name, AuthoritySpec& authority,
                        std::string_view doc) {
    v.begin_object(name, {.doc = doc});
    v.boolean("generate", authority.generates,
              "Whether the operator generates the CA. If false and secretName is unset, "
              "the operator waits until you create the CA's Secrets. Defaults to true.",
              true);
    v.text("secretName", authority.secret,
           {.doc = "The name of a Secret that contains your own CA in tls.crt and tls.key, "
                   "as cert-manager creates it for a Certificate with isCA. The operator "
                   "picks up renewals of this CA.",
            .pattern = kSecretName});
    v.text("expirationPolicy", authority.expiration_policy,
           {.doc = "How a generated CA is renewed, two years before it expires. "
                   "RenewCertificate (the default) issues a new certificate for the same "
                   "key. ReplaceKey also generates a new key.",
            .default_value = "RenewCertificate",
            .allowed = {"RenewCertificate", "ReplaceKey"}});
    describe_template(
        v, "secretTemplate", authority.secret_template,
        "Labels and annotations for the Secret with the CA's certificate. The "
        "Secret with the key never gets them, nor does a Secret that the operator does not manage.");
    v.end_object();
}

}  // namespace millrace::kube_operator::api
