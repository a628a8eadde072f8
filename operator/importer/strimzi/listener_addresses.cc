#include "operator/importer/strimzi/listener_addresses.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <nlohmann/json.hpp>
#include <optional>

#include "operator/importer/strimzi/metadata.h"
#include "operator/kube/json_text.h"

namespace millrace::kube_operator::strimzi {
namespace {

using nlohmann::json;

constexpr std::string_view kNoExternalIps = "the Services get no external IPs";

// Evaluates an advertisedPortTemplate: numbers, {nodeId}, +, -, * and parentheses.
class PortFormula {
 public:
    static std::optional<std::int64_t> port(std::string text, std::int64_t node_id) {
        constexpr std::size_t kLengthMax = 256;  // bounds the recursion
        std::erase(text, ' ');
        PortFormula formula(text, node_id);
        const double value = text.size() <= kLengthMax ? formula.sum() : 0;
        const bool is_port =
            formula.x_is_valid && formula.x_rest.empty() && value >= 1 && value <= 65535;
        return is_port ? std::optional(static_cast<std::int64_t>(value)) : std::nullopt;
    }

 private:
    PortFormula(std::string_view text, std::int64_t node_id) : x_rest(text), x_node_id(node_id) {}

    bool skip(std::string_view token) {
        const bool is_next = x_rest.starts_with(token);
        x_rest.remove_prefix(is_next ? token.size() : 0);
        return is_next;
    }

    double sum() {
        double value = product();
        for (bool adds = false; (adds = skip("+")) || skip("-");) {
            value += adds ? product() : -product();
        }
        return value;
    }

    double product() {
        double value = factor();
        while (skip("*")) {
            value *= factor();
        }
        return value;
    }

    double factor() {
        if (skip("{nodeId}")) {
            return static_cast<double>(x_node_id);
        }
        if (skip("(")) {
            const double value = sum();
            x_is_valid = skip(")") && x_is_valid;
            return value;
        }
        std::uint32_t number = 0;
        const auto read = std::from_chars(x_rest.data(), x_rest.data() + x_rest.size(), number);
        x_is_valid = x_is_valid && read.ec == std::errc();
        x_rest.remove_prefix(static_cast<std::size_t>(read.ptr - x_rest.data()));
        return number;
    }

    std::string_view x_rest;
    std::int64_t x_node_id;
    bool x_is_valid = true;
};

// The entry of a broker in our listener, which is added if there is none.
json& entry_for(const json& id, json& listener) {
    json& entries = listener["brokers"];
    const auto found = std::find_if(entries.begin(), entries.end(), [&id](const json& entry) {
        return kube::value_at(entry, {"id"}) == id;
    });
    return found == entries.end() ? entries.emplace_back(json{{"id", id}}) : *found;
}

void import_port_template(const Source& formula, const Brokers& brokers, json& listener) {
    const std::string text = formula.take_text();
    if (text.empty()) {
        return;
    }
    const auto base = PortFormula::port(text, 0);
    const auto grows_by = [&](std::int64_t step) {
        return base && std::ranges::all_of(std::array{1, 2, 3}, [&](int id) {
                   return PortFormula::port(text, id) == *base + step * id;
               });
    };
    if (grows_by(0) || grows_by(1)) {
        listener["advertised"]["portTemplate"] =
            fmt::format("{}{}", *base, grows_by(1) ? " + {nodeId}" : "");
        return;
    }
    bool is_complete = !brokers.ids.empty();
    for (const auto& [old_id, id] : brokers.ids) {
        const auto port = PortFormula::port(text, old_id);
        is_complete = is_complete && port;
        entry_for(id, listener).emplace("port", port.value_or(1));
    }
    if (is_complete) {
        formula.note("became a port in brokers for each broker; add one for each new broker");
    } else {
        formula.refuse("it does not give a port for each broker; write it as 9100 + {nodeId}");
    }
}

// Our listeners have one host for each broker, which is advertised and also routed.
std::string take_host(const Source& advertised, const Source& routed, const Brokers& brokers) {
    const Source chosen = advertised.text().empty() ? routed : advertised;
    if (routed.exists() && routed.take_text() != chosen.text()) {
        routed.drop_with_loss(conversion::LossKind::addresses,
                              "the route gets the advertised host");
    }
    advertised.take_text();
    const std::string host = take_name_template(chosen, brokers);
    if (host.contains(brokers.cluster + "-kafka") &&
        (host.contains(".svc") || !host.contains('.'))) {
        chosen.lose(conversion::LossKind::addresses,
                    "it names a Service of Strimzi; remove it, or name one of the new cluster");
    }
    return host;
}

void import_broker(const Source& source, const Source& configuration, const Brokers& brokers,
                   json& listener) {
    json id;
    source["broker"].move_to(id, {});
    if (!id.is_number_integer()) {
        source["broker"].refuse("set it to the ID of a broker");
        return;
    }
    if (const auto found = brokers.ids.find(id.get<std::int64_t>()); found != brokers.ids.end()) {
        id = found->second;
    } else if (std::ranges::any_of(brokers.ids, [&id](auto ids) { return id == ids.second; })) {
        source.drop("no broker has this ID in Strimzi");
        return;
    } else if (!brokers.ids.empty()) {
        source["broker"].note(fmt::format("no broker has the ID {}", id.dump()));
    }
    json& entry = entry_for(id, listener);
    const bool is_routed =
        has_routes(listener) && !configuration["advertisedHostTemplate"].exists();
    const std::string host =
        take_host(source["advertisedHost"], source[is_routed ? "host" : "advertisedHost"], brokers);
    if (!host.empty()) {
        entry["host"] = host;
    }
    source["advertisedPort"].move_to(entry, {"port"});
    if (listener["type"] == "nodeport" || listener["type"] == "loadbalancer") {
        source.move_fields({"nodePort"}, entry);
    }
    if (listener["type"] == "loadbalancer") {
        source.move_fields({"loadBalancerIP"}, entry);
    }
    source["externalIPs"].drop_with_loss(conversion::LossKind::addresses, kNoExternalIps);
    if (listener["type"] != "internal") {
        import_metadata(source, entry, {});
    }
}

}  // namespace

bool has_routes(const json& listener) {
    const std::string type = kube::text_at(listener, {"type"});
    return type == "ingress" || type == "route" || type == "tlsroute";
}

std::string take_name_template(const Source& text, const Brokers& brokers) {
    constexpr std::string_view kPodName = "{nodePodName}";
    std::string name = text.take_text();
    const std::string old_pod = brokers.cluster + "-kafka-{nodeId}";
    for (std::size_t at = name.find(kPodName); !brokers.has_pools && at != std::string::npos;
         at = name.find(kPodName, at + old_pod.size())) {
        name.replace(at, kPodName.size(), old_pod);
        text.note(fmt::format("{} became {}, the names of Strimzi's pods", kPodName, old_pod));
    }
    return name;
}

void import_addresses(const Source& configuration, const Brokers& brokers, json& listener) {
    const Source bootstrap = configuration["bootstrap"];
    if (has_routes(listener)) {
        bootstrap["host"].move_to(listener, {"routes", "bootstrapHost"});
    }
    bootstrap["externalIPs"].drop_with_loss(conversion::LossKind::addresses, kNoExternalIps);
    bootstrap.move_fields({"alternativeNames"}, listener);
    if (!listener.contains("alternativeNames") && !bootstrap["address"].text().empty()) {
        listener["alternativeNames"].push_back(bootstrap["address"].take_text());  // before 0.20
    }
    const Source advertised = configuration["advertisedHostTemplate"];
    const std::string host = take_host(
        advertised, has_routes(listener) ? configuration["hostTemplate"] : advertised, brokers);
    if (!host.empty()) {
        listener["advertised"]["hostTemplate"] = host;
    }
    if (listener["type"] == "internal" || listener["type"] == "cluster-ip") {
        configuration.move_fields({"useServiceDnsDomain"}, listener, {"advertised"});
    }
    for (const Source& broker : configuration["brokers"].items()) {
        import_broker(broker, configuration, brokers, listener);
    }
    import_port_template(configuration["advertisedPortTemplate"], brokers, listener);
}

}  // namespace millrace::kube_operator::strimzi
