#include "cli/kafka/verbs/kubernetes_profile.h"

#include <nlohmann/json.hpp>

#include "cli/kafka/admin/admin_tool.h"
#include "cli/kube/kubectl.h"
#include "lib/base/base64.h"
#include "lib/base/json.h"
#include "lib/base/json_path.h"
#include "lib/base/text.h"

namespace millrace::cli {
namespace {

using nlohmann::json;

Result<json> get_resource(const Options& options, const std::string& kind,
                          const std::string& name) {
    return read_json(TRY(run_kubectl(options, {"get", kind, name, "--output=json"})));
}

Result<std::string> secret_entry(const json& secret, std::string_view key) {
    std::string value = from_base64(view_at(secret, {"data", key})).value_or("");
    if (value.empty()) {
        return invalid("the Secret {} has no {} yet", view_at(secret, {"metadata", "name"}), key);
    }
    return value;
}

// The listener's spec, with its address in "bootstrap". A default listener has only a status.
Result<json> chosen_listener(const Options& options, const json& cluster, std::string_view login) {
    json chosen;
    for (json listener : value_at(cluster, {"status", "listeners"})) {
        const std::string name = text_at(listener, {"name"});
        for (const json& spec : value_at(cluster, {"spec", "listeners"})) {
            if (view_at(spec, {"name"}) == name) {
                listener.merge_patch(spec);
            }
        }
        const std::string_view type = view_at(listener, {"type"});
        const bool is_exposed = !type.empty() && type != "internal" && type != "cluster-ip";
        if (view_at(listener, {"authentication", "type"}) == login &&
            options.text_or("listener", name) == name &&
            !view_at(listener, {"bootstrap"}).empty() && (chosen.is_null() || is_exposed)) {
            chosen = listener;
        }
    }
    if (chosen.is_null()) {
        return invalid(
            "the KafkaCluster has no ready listener with {} authentication; check --kafka-user and --listener",
            login.empty() ? "no" : login);
    }
    return chosen;
}

}  // namespace

Result<ProfileEntries> kubernetes_profile(const Options& options) {
    json user;
    json secret;
    Options of_cluster = options;
    std::string name = options.text_or("kafka-cluster", "");
    if (const auto user_name = options.text("kafka-user")) {
        user = TRY(get_resource(options, "kafkausers.millrace.dev", *user_name));
        name = text_at(user, {"spec", "clusterRef", "name"});
        if (options.text_or("kafka-cluster", name) != name) {
            return invalid("the KafkaUser {} belongs to the KafkaCluster {}", *user_name, name);
        }
        secret = TRY(get_resource(options, "secret", *user_name));
    }
    if (const auto other = text_at(user, {"spec", "clusterRef", "namespace"}); !other.empty()) {
        of_cluster.set("namespace", {other});
    }
    const std::string login = text_at(user, {"spec", "authentication", "type"});
    const json listener = TRY(chosen_listener(
        options, TRY(get_resource(of_cluster, "kafkaclusters.millrace.dev", name)), login));
    const bool has_tls = flag_at(listener, {"tls"});
    ProfileEntries entries{{"bootstrap.servers", text_at(listener, {"bootstrap"})},
                           {"security.protocol", has_tls ? "SSL" : "PLAINTEXT"}};
    // A listener's own certificate is not from the cluster's CA.
    if (has_tls && value_at(listener, {"certificate"}).is_null()) {
        entries["ssl.truststore.type"] = "PEM";
        // Only a user in another namespace has the CA in its own Secret.
        entries["ssl.truststore.certificates"] = TRY(
            view_at(secret, {"data", "cluster-ca.crt"}).empty()
                ? secret_entry(TRY(get_resource(of_cluster, "secret", name + "-cluster-ca-cert")),
                               "ca.crt")
                : secret_entry(secret, "cluster-ca.crt"));
    }
    if (login == "tls") {
        entries["ssl.keystore.type"] = "PEM";
        entries["ssl.keystore.key"] = TRY(secret_entry(secret, "user.key"));
        entries["ssl.keystore.certificate.chain"] = TRY(secret_entry(secret, "user.crt"));
    } else if (!login.empty()) {
        entries["security.protocol"].insert(0, "SASL_");
        entries["sasl.mechanism"] = upper_case(login);
        entries["sasl.jaas.config"] = TRY(secret_entry(secret, "sasl.jaas.config"));
    }
    return entries;
}

}  // namespace millrace::cli
