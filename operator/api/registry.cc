#include "operator/api/registry.h"

namespace millrace::kube_operator::api {
namespace {

void describe_registry_addresses(FieldVisitor& v, RegistrySpec& registry) {
    describe_certificate(v, registry.certificate,
                         "Your own server certificate, for the host names in it. The names of the "
                         "Service and alternativeNames keep the certificate of the cluster CA.");
    v.text_list("alternativeNames", registry.alternative_names,
                {.doc = "Additional DNS names and IP addresses for the cluster CA's certificate."},
                {.pattern = R"(^(\*\.)?[A-Za-z0-9._:-]+$)"});
    begin_template(v, "route", registry.route.bootstrap,
                   "A route with TLS passthrough from outside Kubernetes to the registry.");
    v.text("type", registry.route_type,
           {.doc = "ingress, tlsroute or route, as for a listener.",
            .allowed = {"ingress", "tlsroute", "route"},
            .required = true});
    v.text("host", registry.route.bootstrap_host,
           {.doc = "The host name that clients call.", .pattern = kSecretName, .required = true});
    v.text("ingressClassName", registry.route.ingress_class,
           {.doc = "The IngressClass, for type ingress.", .pattern = kSecretName});
    v.passthrough("parentRefs", registry.route.parents, "array",
                  "The Gateways that the TLSRoute attaches to. Required for type tlsroute.");
    v.end_object();
}

}  // namespace

void describe_compatibility(FieldVisitor& visitor, std::string& level, std::string_view doc) {
    visitor.text("compatibility", level,
                 {.doc = doc,
                  .allowed = {"BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE",
                              "FULL", "FULL_TRANSITIVE", "NONE"}});
}

void describe(FieldVisitor& visitor, RegistrySpec& registry) {
    visitor.begin_object(
        "registry",
        {.doc = "A schema registry on port 8081 of the Service <cluster>-registry. An empty object "
                "is enough. It has TLS and logins if the cluster has them.",
         .rules =
             {{"!has(self.listener) || !has(self.allowAnonymous) || !self.allowAnonymous",
               "listener and allowAnonymous exclude each other"},
              {"!has(self.plaintext) || !self.plaintext || (has(self.allowAnonymous) && self.allowAnonymous)",
               "plaintext needs allowAnonymous: passwords are taken only over TLS"},
              {"!has(self.route) || ((self.route.type == 'tlsroute') == has(self.route.parentRefs) "
               "&& (self.route.type == 'ingress' || !has(self.route.ingressClassName)))",
               "a route has parentRefs exactly with type tlsroute, and a class only with ingress"}},
         .is_given = &registry.is_given});
    visitor.boolean("enabled", registry.is_enabled,
                    "Whether the registry runs. Its schemas stay in the topic _schemas either way. "
                    "Defaults to true.",
                    true);
    visitor.integer("replicas", registry.replicas,
                    {.doc = "The number of pods. Defaults to 2.",
                     .default_value = 2,
                     .min = 1,
                     .max = kRegistryReplicasMax});
    describe_compatibility(visitor, registry.compatibility,
                           "The compatibility level where the registry has none stored. Defaults "
                           "to BACKWARD.");
    visitor.text(
        "listener", registry.listener,
        {.doc = "The listener whose passwords, tokens or certificates callers use. Defaults to "
                "the first internal one with passwords, or else with any authentication.",
         .length_max = 63});
    visitor.boolean("clientCertificates", registry.takes_certificates,
                    "Whether certificates of the clients CA are accepted too. Defaults to false.",
                    false);
    describe_registry_addresses(visitor, registry);
    visitor.boolean("allowAnonymous", registry.allows_anonymous,
                    "Whether everyone who reaches the registry may read and change all schemas, "
                    "although the cluster has authentication or authorization. Defaults to false.",
                    false);
    visitor.boolean(
        "plaintext", registry.is_plaintext,
        "Whether the registry serves plain HTTP although the cluster has certificates. It "
        "needs allowAnonymous. Defaults to false.",
        false);
    visitor.passthrough("networkPolicyPeers", registry.peers, "array",
                        "The peers that may connect, in the format of the from field of a "
                        "NetworkPolicy. The operator and the console are always allowed. If unset, "
                        "all peers are allowed.");
    visitor.passthrough("resources", registry.resources, "object",
                        "The CPU and memory requests and limits of each pod. Defaults to requests "
                        "of 10m and 64Mi, a memory limit of 512Mi, and a CPU limit of 500m if the "
                        "brokers have a CPU limit.");
    describe(visitor, registry.pod, LogLevelField::absent);
    visitor.end_object();
}

void describe(FieldVisitor& visitor, RegistryStatus& registry) {
    visitor.begin_object("registry", {.doc = "The state of the schema registry."});
    visitor.text("url", registry.url,
                 {.doc = "The value of schema.registry.url for clients.", .length_max = 1024});
    visitor.text("replicasSummary", registry.replicas_summary,
                 {.doc = "The number of ready pods and the desired number of pods, such as 1/2."});
    visitor.text("listener", registry.listener, {.doc = "The listener whose logins callers use."});
    visitor.end_object();
}

}  // namespace millrace::kube_operator::api
