#include "operator/resources/node.h"

#include <fmt/format.h>

#include "lib/base/check.h"
#include "lib/base/properties.h"
#include "operator/resources/existing_claims.h"

namespace millrace::kube_operator::resources {
namespace {

// FNV-1a over texts with a separator that no text of an object contains.
class Hash {
 public:
    void add(std::string_view text) {
        for (const char c : text) {
            add_byte(static_cast<unsigned char>(c));
        }
        add_byte(0);
    }
    std::string digits() const { return fmt::format("{:016x}", x_value); }

 private:
    void add_byte(unsigned char byte) { x_value = (x_value ^ byte) * 0x100000001b3ULL; }

    std::uint64_t x_value = 0xcbf29ce484222325ULL;
};

}  // namespace

std::string_view name_of(Role role) {
    return role == Role::coordinator ? "coordinator" : "broker";
}

std::string Node::name() const {
    return role == Role::coordinator ? fmt::format("{}-coordinator-{}", cluster, id)
                                     : fmt::format("{}-{}-{}", cluster, pool, id);
}

std::map<std::string, std::string> Node::labels() const {
    std::map<std::string, std::string> labels{
        {"app.kubernetes.io/name", "millrace"},
        {"app.kubernetes.io/instance", cluster},
        {"app.kubernetes.io/component", std::string(name_of(role))},
        {std::string(kLabelManagedBy), "millrace-operator"},
        {std::string(kLabelCluster), cluster},
        {std::string(kLabelRole), std::string(name_of(role))},
        {std::string(kLabelNodeId), std::to_string(id)},
    };
    if (!pool.empty()) {
        labels[std::string(kLabelPool)] = pool;
    }
    if (observes) {
        labels[std::string(kLabelObserver)] = "true";
    }
    if (claim_generation > 0) {
        labels[std::string(kLabelClaimGeneration)] = std::to_string(claim_generation);
    }
    return labels;
}

std::string Node::settings_hash() const {
    Hash hash;
    hash.add(image);
    hash.add(resources);
    hash.add(storage.type);
    for (const auto& [name, content] : files) {
        hash.add(name);
        const std::vector<Property> settings =
            parse_properties(content).value_or(std::vector<Property>());
        // Where members keep their list, that of the file is for their first start only.
        if (std::ranges::find(settings, "reconfigDir", &Property::key) == settings.end()) {
            hash.add(content);
            continue;
        }
        for (const Property& setting : settings) {
            if (!setting.key.starts_with(kServerKeys)) {
                hash.add(setting.key);
                hash.add(setting.value);
            }
        }
    }
    for (const auto& [name, value] : variables) {
        hash.add(name);
    }
    for (const std::string& argument : arguments) {
        hash.add(argument);
    }
    for (const Port& port : ports) {
        hash.add(port.name);
        hash.add(std::to_string(port.number));
    }
    // A template that is absent adds nothing: nobody is restarted for it.
    const auto add_texts = [&hash](std::string_view group, const auto& texts) {
        if (!texts.empty()) {
            hash.add(group);
        }
        for (const auto& [name, value] : texts) {
            hash.add(name);
            hash.add(value);
        }
    };
    add_texts("labels", pod.labels);
    add_texts("annotations", pod.annotations);
    add_texts("machine", machine_needs);
    for (const std::string& choice :
         {pod.log_level, pod.user_ids, encoder_version, backup_key_version, restore_attempt}) {
        if (!choice.empty()) {
            hash.add(choice);
        }
    }
    for (const auto& [name, value] : pod.spec) {
        if (!value.empty()) {
            hash.add(name);
            hash.add(value);
        }
    }
    for (const auto& [volume, claim] : existing_claims) {
        hash.add(claim.name);
        hash.add(claim.directory);
    }
    return hash.digits();
}

std::string node_selector(std::string_view cluster, Role role, std::string_view pool) {
    std::string selector =
        fmt::format("{}={},{}={}", kLabelCluster, cluster, kLabelRole, name_of(role));
    if (!pool.empty()) {
        selector += fmt::format(",{}={}", kLabelPool, pool);
    }
    return selector;
}

std::string claim_name(const Node& node) {
    if (const api::ExistingClaim* claim = existing_claim(node, node.volume_id)) {
        return claim->name;
    }
    return fmt::format(
        "{}-data{}{}", node.name(), node.volume_id == 0 ? "" : fmt::format("-{}", node.volume_id),
        node.claim_generation == 0 ? "" : fmt::format("-g{}", node.claim_generation));
}

std::vector<Node> per_claim(const Node& node) {
    if (node.storage.type == "Ephemeral") {
        return {};
    }
    std::vector<Node> claims{node};
    for (const Volume& volume : node.volumes) {
        Node& one = claims.emplace_back(node);
        one.volume_id = volume.claim.id;
        one.storage.size = volume.claim.size;
        one.storage.storage_class = volume.claim.storage_class;
        one.is_drained = node.is_drained || volume.is_drained;
    }
    return claims;
}

std::string mount_path(std::int64_t id) {
    return id == 0 ? std::string(kDataPath) : fmt::format("/mnt/millrace/{}{}", kVolumePrefix, id);
}

std::string log_directory(std::int64_t id) {
    return mount_path(id) + (id == 0 ? "/kafka" : fmt::format("/kafka-{}", id));
}

std::string certificates_name(const Node& node) {
    return node.name() + "-tls";
}

std::string certificate_wait_setting(std::string_view listener) {
    return fmt::format("listener.name.{}.millrace.ssl.await.certificate=true", listener);
}

std::string encoder_secret_name(std::string_view cluster) {
    return fmt::format("{}-password-encoder", cluster);
}

std::string bucket_secret_name(std::string_view cluster, Role role) {
    return fmt::format("{}-{}bucket-access", cluster, role == Role::broker ? "" : "coordinator-");
}

std::string nodes_service(std::string_view cluster, Role role) {
    return fmt::format("{}-{}s", cluster, name_of(role));
}

std::string node_host(const Node& node) {
    return fmt::format("{}.{}.{}.svc", node.name(), nodes_service(node.cluster, node.role),
                       node.namespace_name);
}

}  // namespace millrace::kube_operator::resources
