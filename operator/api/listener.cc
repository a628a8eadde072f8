#include "operator/api/listener.h"

#include <fmt/format.h>

namespace millrace::kube_operator::api {
namespace {

constexpr std::string_view kPortTemplate = R"(^[1-9][0-9]{0,4}( ?\+ ?\{nodeId\})?$)";
constexpr std::string_view kHost = "^[A-Za-z0-9._:-]+$";
constexpr std::string_view kIpAddress = "^[0-9A-Fa-f.:]+$";

void describe_broker(FieldVisitor& v, BrokerAddress& broker) {
    v.integer("id", broker.id,
              {.doc = "The ID of the broker that these overrides apply to.", .min = 0});
    v.text("host", broker.host,
           {.doc = "The host name that this broker advertises to clients.", .pattern = kHost});
    v.integer("port", broker.port,
              {.doc = "The port that this broker advertises to clients.", .min = 1, .max = 65535});
    v.integer("nodePort", broker.node_port,
              {.doc = "The node port of this broker's Service.", .min = 1, .max = 65535});
    v.text_map("labels", broker.metadata.labels,
               {.doc = "Additional labels for this broker's Service, or for its route if the "
                       "listener has routes."});
    v.text_map("annotations", broker.metadata.annotations,
               {.doc = "Additional annotations for this broker's Service, or for its route if the "
                       "listener has routes."});
    v.text("loadBalancerIP", broker.load_balancer_ip,
           {.doc = "The IP address to request for this broker's load balancer. Requires type "
                   "loadbalancer.",
            .pattern = kIpAddress,
            .length_max = 45});
}

// what: "Service" or "route".
void describe_metadata(FieldVisitor& v, MetadataTemplate& brokers, MetadataTemplate& bootstrap,
                       std::string_view what) {
    const auto describe_maps = [&](std::string_view name, std::string_view bootstrap_name,
                                   auto MetadataTemplate::* member) {
        v.text_map(name, brokers.*member,
                   {.doc = fmt::format("Additional {} for each per-broker {}. Values can contain "
                                       "{{nodeId}} and {{nodePodName}}.",
                                       name, what)});
        v.text_map(bootstrap_name, bootstrap.*member,
                   {.doc = fmt::format("Additional {} for the bootstrap {}.", name, what)});
    };
    describe_maps("labels", "bootstrapLabels", &MetadataTemplate::labels);
    describe_maps("annotations", "bootstrapAnnotations", &MetadataTemplate::annotations);
}

void describe_addresses(FieldVisitor& v, ListenerSpec& listener) {
    v.begin_object("advertised",
                   {.doc = "Templates for the address that each broker advertises to clients. If "
                           "unset, the address is derived from the listener type."});
    v.text("hostTemplate", listener.host_template,
           {.doc = "A template for the advertised host name, such as "
                   "kafka-{nodeId}.example.org. It can contain {nodeId} and {nodePodName}.",
            .pattern = R"(^([A-Za-z0-9._:-]|\{nodeId\}|\{nodePodName\})+$)"});
    v.text("portTemplate", listener.port_template,
           {.doc = "A template for the advertised port: a fixed port such as 443, or a base "
                   "port plus the broker ID, such as 9100 + {nodeId}.",
            .pattern = kPortTemplate,
            .length_max = 20});
    v.boolean("useServiceDnsDomain", listener.uses_cluster_domain,
              "Whether the advertised names of pods and Services end in the cluster domain, such "
              "as .svc.cluster.local, instead of .svc. Requires type internal or cluster-ip. "
              "Defaults to false.",
              false);
    v.end_object();
    v.text("preferredNodePortAddressType", listener.address_type,
           {.doc = "The type of node address that a nodeport listener advertises. If a node has "
                   "no such address, the first of ExternalDNS, ExternalIP, InternalDNS, "
                   "InternalIP and Hostname is used. The operator needs permission to list "
                   "Nodes. If unset, brokers advertise the status.hostIP of their pods.",
            .length_max = 16,
            .allowed = {kNodeAddressTypes.begin(), kNodeAddressTypes.end()}});
    v.objects("brokers", listener.brokers,
              {.doc = "Overrides for individual brokers. They take precedence over the "
                      "templates.",
               .items_max = 256,
               .map_keys = {"id"}},
              describe_broker);
}

void describe_services(FieldVisitor& v, ListenerServices& services) {
    v.begin_object("services",
                   {.doc = "Settings for the Services of the listener. Not allowed for type "
                           "internal."});
    describe_metadata(v, services.brokers, services.bootstrap, "Service");
    v.integer("bootstrapNodePort", services.bootstrap_node_port,
              {.doc = "The node port of the bootstrap Service. If unset, Kubernetes assigns "
                      "one.",
               .min = 1,
               .max = 65535});
    v.text("nodePortTemplate", services.node_port_template,
           {.doc = "A template for the node port of each per-broker Service, such as 32100 + "
                   "{nodeId}. If unset, Kubernetes assigns the ports.",
            .pattern = R"(^[1-9][0-9]{0,4} ?\+ ?\{nodeId\}$)",
            .length_max = 20});
    v.text("externalTrafficPolicy", services.traffic_policy,
           {.doc = "The externalTrafficPolicy of the Services. Cluster, the Kubernetes "
                   "default, routes traffic through any node. Local routes it only to pods "
                   "on the receiving node and preserves the client's IP address. Requires "
                   "type nodeport or loadbalancer.",
            .allowed = {"Cluster", "Local"}});
    v.text("loadBalancerClass", services.load_balancer_class,
           {.doc = "The loadBalancerClass of the Services, which selects the load balancer "
                   "implementation. Requires type loadbalancer."});
    v.text_list("loadBalancerSourceRanges", services.source_ranges,
                {.doc = "The CIDR ranges from which clients can reach the load balancers, such as "
                        "10.0.0.0/8. Requires type loadbalancer."},
                {});
    v.text("bootstrapLoadBalancerIP", services.bootstrap_ip,
           {.doc = "The IP address to request for the bootstrap load balancer. Requires type "
                   "loadbalancer.",
            .pattern = kIpAddress,
            .length_max = 45});
    v.boolean("allocateLoadBalancerNodePorts", services.allocates_node_ports,
              "Whether Kubernetes assigns node ports to the load balancers. False requires type "
              "loadbalancer. Defaults to true.",
              true);
    describe(v, services.ip);
    v.end_object();
}

void describe_routes(FieldVisitor& v, ListenerRoutes& routes) {
    v.begin_object("routes",
                   {.doc = "Settings for the Ingresses, TLSRoutes or OpenShift Routes of the "
                           "listener. Requires type ingress, tlsroute or route. The host of each "
                           "broker comes from advertised.hostTemplate or brokers."});
    v.text("bootstrapHost", routes.bootstrap_host,
           {.doc = "The host name that clients bootstrap from. Required for the types ingress "
                   "and tlsroute.",
            .pattern = kSecretName});
    v.text("ingressClassName", routes.ingress_class,
           {.doc = "The IngressClass, whose controller must support TLS passthrough. Requires "
                   "type ingress. If unset, the default class is used.",
            .pattern = kSecretName});
    v.passthrough("parentRefs", routes.parents, "array",
                  "The Gateways that the TLSRoutes attach to, in the format of the parentRefs "
                  "field of a TLSRoute. Required for type tlsroute.");
    describe_metadata(v, routes.brokers, routes.bootstrap, "route");
    v.end_object();
}

void describe_oauth(FieldVisitor& v, ListenerOAuth& oauth) {
    // Kubernetes and brokers put variables in the place of $(…) and ${…}.
    v.text("validIssuerUri", oauth.issuer,
           {.doc = "The issuer that tokens must have in their iss claim. Required for type "
                   "oauth.",
            .pattern = "^[^ $]+$",
            .length_max = 1024});
    v.text("jwksEndpointUri", oauth.keys_url,
           {.doc = "The URL of the issuer's JSON Web Key Set, which is used to verify "
                   "tokens. Required for type oauth.",
            .pattern = "^https?://[^ $]+$",
            .length_max = 1024});
    v.text_list("audiences", oauth.audiences,
                {.doc = "For type oauth, the accepted audiences. A token must have one of them in "
                        "its aud claim. If unset, only tokens without an audience are accepted.",
                 .items_max = 16},
                {.pattern = "^[^ ,$]+$"});
    v.text("userNameClaim", oauth.user_claim,
           {.doc = "For type oauth, the token claim that contains the user name. Defaults to "
                   "sub.",
            .pattern = "^[^ $]+$"});
    describe_trusted(v, oauth.trusted_secret, oauth.trusted_entry,
                     {.doc = "For type oauth, the CA certificates with which brokers verify "
                             "jwksEndpointUri. If unset, they trust the public CAs of the image."});
}

void describe_authentication(FieldVisitor& v, ListenerSpec& listener) {
    const ObjectField field{
        .doc =
            "Authentication settings of the listener. If unset, clients are not "
            "authenticated.",
        .rules = {
            {"self.type != 'oauth' || (has(self.validIssuerUri) && has(self.jwksEndpointUri))",
             "type oauth needs validIssuerUri and jwksEndpointUri"},
            {"self.type == 'oauth' || !(has(self.validIssuerUri) || has(self.jwksEndpointUri) "
             "|| has(self.audiences) || has(self.userNameClaim) || has(self.trustedCertificate))",
             "validIssuerUri, jwksEndpointUri, audiences, userNameClaim and "
             "trustedCertificate need type oauth"}}};
    v.begin_object("authentication", field);
    v.text(
        "type", listener.authentication,
        {.doc =
             "The authentication type. tls requires a client certificate that is "
             "signed by the clients CA. scram-sha-512, scram-sha-256 and plain use the SASL "
             "mechanism of that name with a password. oauth uses SASL OAUTHBEARER with a signed token.",
         .length_max = 16,
         .allowed = {"tls", "scram-sha-512", "scram-sha-256", "plain", "oauth"},
         .required = true});
    describe_oauth(v, listener.oauth);
    v.end_object();
}

void describe_tls(FieldVisitor& v, ListenerSpec& listener) {
    v.boolean("tls", listener.tls, "Whether the listener uses TLS encryption. Defaults to false.",
              false);
    describe_authentication(v, listener);
    describe_certificate(v, listener.certificate,
                         "Your own server certificate, which all brokers present on this listener. "
                         "Requires tls: true. If unset, the cluster CA issues a certificate for "
                         "each broker.");
    v.text_list("alternativeNames", listener.alternative_names,
                {.doc = "Additional DNS names and IP addresses for the subject alternative names "
                        "of the broker certificates."},
                {.pattern = R"(^(\*\.)?[A-Za-z0-9._:-]+$)"});
}

void describe_listener(FieldVisitor& v, ListenerSpec& listener) {
    v.text("name", listener.name,
           {.doc = "The name of the listener, which is unique within the cluster.",
            .pattern = "^[a-z][a-z0-9]{0,10}$",
            .length_max = 11});
    v.integer("port", listener.port,
              {.doc = "The port on which the brokers listen. It must be unique within the "
                      "cluster, and 9404 is reserved. Defaults to 9092.",
               .default_value = 9092,
               .min = 9092,
               .max = 65535});
    v.text("type", listener.type,
           {.doc = "How the listener is exposed. internal (the default) advertises the DNS "
                   "names of the pods. cluster-ip, nodeport and loadbalancer create a "
                   "Service of type ClusterIP, NodePort or LoadBalancer for each broker. "
                   "ingress, tlsroute and route create an Ingress, a Gateway API TLSRoute or an "
                   "OpenShift Route in front of each ClusterIP Service.",
            .default_value = "internal",
            .length_max = 16,
            .allowed = {"internal", "cluster-ip", "nodeport", "loadbalancer", "ingress", "tlsroute",
                        "route"}});
    describe_addresses(v, listener);
    describe_services(v, listener.services);
    describe_routes(v, listener.routes);
    describe_tls(v, listener);
    v.passthrough("networkPolicyPeers", listener.peers, "array",
                  "The peers that may connect to this listener, in the format of the from "
                  "field of a NetworkPolicy. If unset, all peers are allowed.");
}

}  // namespace

void describe_certificate(FieldVisitor& v, ListenerCertificate& certificate, std::string_view doc) {
    v.begin_object("certificate", {.doc = doc});
    describe_secret_name(v, certificate.secret);
    v.text("certificate", certificate.certificate_key,
           {.doc = "The key in the Secret that contains the certificate chain in PEM format. "
                   "Defaults to tls.crt."});
    v.text("key", certificate.private_key_key,
           {.doc = "The key in the Secret that contains the private key in PEM format. "
                   "Defaults to tls.key."});
    v.end_object();
}

void describe_trusted(FieldVisitor& v, std::string& secret, std::string& entry,
                      const ObjectField& field) {
    v.begin_object("trustedCertificate", field);
    describe_secret_name(v, secret);
    v.text("certificate", entry,
           {.doc = "The key in the Secret that contains the CA certificates in PEM format. "
                   "Defaults to ca.crt."});
    v.end_object();
}

void describe(FieldVisitor& v, std::vector<ListenerSpec>& listeners) {
    const ListField field{
        .doc =
            "The listeners that clients connect to. Defaults to one internal "
            "plaintext listener on port 9092.",
        .items_max = 16,
        .map_keys = {"name"},
        .rules = {
            {"self.all(l, self.exists_one(m, m.port == l.port))",
             "each listener needs a port of its own"},
            {"self.all(l, l.port != 9404 && l.name != 'admin')",
             "port 9404 and the name admin belong to the brokers' admin listener"},
            {"self.all(l, (has(l.tls) && l.tls) || !(has(l.certificate) || "
             "(has(l.authentication) && l.authentication.type == 'tls')))",
             "a listener with a certificate, or with authentication of type tls, needs tls: true"},
            {"self.all(l, l.type == 'nodeport' || !has(l.preferredNodePortAddressType))",
             "preferredNodePortAddressType needs type nodeport"},
            {"self.all(l, l.type != 'internal' || !has(l.services))",
             "a listener of type internal has no Services of its own"},
            {"self.all(l, !has(l.services) || l.type == 'loadbalancer' || "
             "!(has(l.services.loadBalancerClass) || has(l.services.loadBalancerSourceRanges)))",
             "loadBalancerClass and loadBalancerSourceRanges need type loadbalancer"},
            {"self.all(l, !has(l.services) || l.type in ['internal', 'nodeport', 'loadbalancer'] || "
             "!(has(l.services.bootstrapNodePort) || has(l.services.nodePortTemplate) || "
             "has(l.services.externalTrafficPolicy)))",
             "node ports and externalTrafficPolicy need type nodeport or loadbalancer"},
            {"self.all(l, l.type == 'loadbalancer' || !has(l.services) || "
             "(!has(l.services.bootstrapLoadBalancerIP) && "
             "(!has(l.services.allocateLoadBalancerNodePorts) || "
             "l.services.allocateLoadBalancerNodePorts)))",
             "bootstrapLoadBalancerIP and allocateLoadBalancerNodePorts need type loadbalancer"},
            {"self.all(l, l.type == 'loadbalancer' || !has(l.brokers) || "
             "!l.brokers.exists(b, has(b.loadBalancerIP)))",
             "loadBalancerIP needs type loadbalancer"},
            {"self.all(l, l.type in ['internal', 'cluster-ip'] || !has(l.advertised) || "
             "!has(l.advertised.useServiceDnsDomain) || !l.advertised.useServiceDnsDomain)",
             "useServiceDnsDomain needs type internal or cluster-ip"},
            {"self.all(l, !has(l.routes) || l.type in ['ingress', 'tlsroute', 'route'])",
             "routes needs type ingress, tlsroute or route"},
            {"self.all(l, !(l.type in ['ingress', 'route']) || (has(l.tls) && l.tls))",
             "the types ingress and route need tls: true, since they route by the TLS host name"},
            {"self.all(l, !(l.type in ['ingress', 'tlsroute']) || (has(l.routes) && "
             "has(l.routes.bootstrapHost)))",
             "the types ingress and tlsroute need routes.bootstrapHost"},
            {"self.all(l, (l.type == 'tlsroute') == (has(l.routes) && has(l.routes.parentRefs) && "
             "size(l.routes.parentRefs) > 0))",
             "routes.parentRefs is needed for type tlsroute, and only for it"},
            {"self.all(l, l.type == 'ingress' || !has(l.routes) || "
             "!has(l.routes.ingressClassName))",
             "routes.ingressClassName needs type ingress"}}};
    v.objects("listeners", listeners, field, describe_listener);
}

void describe(FieldVisitor& v, std::vector<ListenerStatus>& listeners) {
    v.objects(
        "listeners", listeners,
        {.doc = "The bootstrap addresses of each listener.", .items_max = 16, .map_keys = {"name"}},
        [](FieldVisitor& item, ListenerStatus& listener) {
            item.text("name", listener.name,
                      {.doc = "The name of the listener, which is unique within the cluster."});
            item.text("bootstrap", listener.bootstrap,
                      {.doc = "The value for bootstrap.servers of clients that use this listener.",
                       .length_max = 4096});
        });
}

void describe(FieldVisitor& v, ClusterSecurity& security) {
    v.begin_object("authorization",
                   {.doc = "Authorization settings. If unset, all clients have full access."});
    v.text("type", security.authorization,
           {.doc = "The authorization type. The only value is simple, which uses Kafka ACLs "
                   "and denies every operation that no ACL allows.",
            .allowed = {"simple"},
            .required = true});
    v.text_list("superUsers", security.super_users,
                {.doc = "Users that have full access regardless of ACLs. Use the user name, such "
                        "as alice, or the subject of a client certificate, such as CN=bob."},
                {.pattern = "^[^;]+$"});
    v.end_object();
    begin_certificates(v, security.terms);
    describe_authority(v, "clusterCa", security.cluster_ca,
                       "The CA that issues broker certificates. It is stored in the Secrets "
                       "<cluster>-cluster-ca (ca.key) and <cluster>-cluster-ca-cert (ca.crt).");
    describe_authority(v, "clientsCa", security.clients_ca,
                       "The CA that issues user certificates. It is stored in the Secrets "
                       "<cluster>-clients-ca (ca.key) and <cluster>-clients-ca-cert (ca.crt).");
    v.end_object();
}

}  // namespace millrace::kube_operator::api
