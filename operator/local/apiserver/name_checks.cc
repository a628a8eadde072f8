#include "operator/local/apiserver/name_checks.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

#include "operator/api/names.h"
#include "operator/kube/json_text.h"

namespace millrace::kube_operator::local {
namespace {

using Json = nlohmann::json;

struct NameRule {
    bool (*holds)(std::string_view);
    std::size_t length_max;
    const char* message;
};

bool is_port_name(std::string_view text) {
    return api::is_dns_label(text) && !text.contains("--") &&
           text.find_first_not_of("0123456789-") != std::string_view::npos;
}

bool is_data_key(std::string_view text) {
    return text != "." && !text.starts_with("..") && std::ranges::all_of(text, [](char c) {
               return c == '-' || c == '_' || c == '.' || api::is_label_value({&c, 1});
           });
}

bool is_ingress_host(std::string_view text) {
    return api::is_subdomain(text.substr(text.starts_with("*.") ? 2 : 0)) &&
           text.find_first_not_of("0123456789.") != std::string_view::npos;
}

constexpr NameRule kDnsLabelRule{
    api::is_dns_label, api::kDnsLabelMax,
    "a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and "
    "must start and end with an alphanumeric character"};
constexpr NameRule kServiceNameRule{
    api::is_service_name, api::kDnsLabelMax,
    "a DNS-1035 label must consist of lower case alphanumeric characters or '-', start with an "
    "alphabetic character, and end with an alphanumeric character"};
constexpr NameRule kPortNameRule{
    is_port_name, 15,
    "must contain only alpha-numeric characters (a-z, 0-9), and hyphens (-), and at least one "
    "letter (a-z)"};
constexpr NameRule kLabelValueRule{
    api::is_label_value, api::kDnsLabelMax,
    "a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', "
    "and must start and end with an alphanumeric character"};
constexpr NameRule kDataKeyRule{
    is_data_key, api::kSubdomainMax,
    "a valid config key must consist of alphanumeric characters, '-', '_' or '.'"};
constexpr NameRule kHostRule{is_ingress_host, api::kSubdomainMax,
                             "must be a lowercase RFC 1123 subdomain, not an IP address"};

// An empty name counts as absent.
void check_name(const std::string& path, const std::string& name, const NameRule& rule,
                Causes& causes) {
    if (name.size() > rule.length_max) {
        causes.push_back(invalid_value(
            path, name, fmt::format("must be no more than {} characters", rule.length_max)));
    } else if (!name.empty() && !rule.holds(name)) {
        causes.push_back(invalid_value(path, name, rule.message));
    }
}

// Checks that the items of a list have valid names, each a different one.
void check_item_names(const std::string& path, const Json& list, const NameRule& rule,
                      Causes& causes) {
    std::set<std::string> seen;
    for (std::size_t i = 0; list.is_array() && i < list.size(); ++i) {
        const std::string name = text_at(list[i], {"name"});
        const std::string field = fmt::format("{}[{}].name", path, i);
        check_name(field, name, rule, causes);
        if (!name.empty() && !seen.insert(name).second) {
            causes.push_back(invalid_value(field, name, "must be unique"));
        }
    }
}

void check_selector(const std::string& path, const Json& labels, Causes& causes) {
    for (const Json& value : labels) {
        check_name(path, text_at(value, {}), kLabelValueRule, causes);
    }
}

void check_pod_names(const Json& spec, Causes& causes) {
    check_name("spec.hostname", text_at(spec, {"hostname"}), kDnsLabelRule, causes);
    check_name("spec.subdomain", text_at(spec, {"subdomain"}), kDnsLabelRule, causes);
    check_selector("spec.nodeSelector", value_at(spec, {"nodeSelector"}), causes);
    check_item_names("spec.volumes", value_at(spec, {"volumes"}), kDnsLabelRule, causes);
    const Json& containers = value_at(spec, {"containers"});
    check_item_names("spec.containers", containers, kDnsLabelRule, causes);
    for (std::size_t i = 0; containers.is_array() && i < containers.size(); ++i) {
        check_item_names(fmt::format("spec.containers[{}].ports", i),
                         value_at(containers[i], {"ports"}), kPortNameRule, causes);
    }
}

}  // namespace

void check_names(std::string_view kind, const nlohmann::json& object, bool is_new, Causes& causes) {
    const std::string name = is_new ? text_at(object, {"metadata", "name"}) : "";
    const Json& spec = value_at(object, {"spec"});
    if (kind == "Namespace") {
        check_name("metadata.name", name, kDnsLabelRule, causes);
    } else if (kind == "Service") {
        check_name("metadata.name", name, kServiceNameRule, causes);
        check_item_names("spec.ports", value_at(spec, {"ports"}), kDnsLabelRule, causes);
        check_selector("spec.selector", value_at(spec, {"selector"}), causes);
    } else if (kind == "Pod" && is_new) {
        check_pod_names(spec, causes);
    } else if (kind == "ConfigMap" || kind == "Secret") {
        for (const auto& [key, value] : value_at(object, {"data"}).items()) {
            check_name(fmt::format("data[{}]", key), key, kDataKeyRule, causes);
        }
    } else if (kind == "Ingress") {
        const Json& rules = value_at(spec, {"rules"});
        for (std::size_t i = 0; rules.is_array() && i < rules.size(); ++i) {
            check_name(fmt::format("spec.rules[{}].host", i), text_at(rules[i], {"host"}),
                       kHostRule, causes);
        }
    }
}

}  // namespace millrace::kube_operator::local
