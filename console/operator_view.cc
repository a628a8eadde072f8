#include "console/operator_view.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "lib/base/json.h"
#include "lib/base/json_path.h"
#include "lib/runtime/count_down.h"

namespace millrace::console {
namespace {

using nlohmann::json;

// A number in a part of a status is unknown until the operator has written that part.
std::int64_t count_if_reported(bool is_reported, const json& root, JsonKeys path) {
    return is_reported ? number_at(root, path) : kUnknown;
}

void warn_if_unobserved(Call& call, const json& resource) {
    if (number_at(resource, {"status", "observedGeneration"}) <
        number_at(resource, {"metadata", "generation"})) {
        call.warn(fmt::format("The status of {} does not reflect its latest spec yet.",
                              view_at(resource, {"metadata", "name"})));
    }
}

json conditions_of(const json& resource) {
    json list = json::array();
    for (const json& one : value_at(resource, {"status", "conditions"})) {
        list.push_back(object({{"type", view_at(one, {"type"})},
                               {"status", view_at(one, {"status"})},
                               {"reason", view_at(one, {"reason"})},
                               {"message", view_at(one, {"message"})},
                               {"since", view_at(one, {"lastTransitionTime"})}}));
    }
    return list;
}

json rollout_of(const json& resource) {
    const json& roll = value_at(resource, {"status", "rollout"});
    return object({{"phase", view_at(roll, {"phase"})},
                   {"reason", view_at(roll, {"reason"})},
                   {"done", number_at(roll, {"done"})},
                   {"total", number_at(roll, {"total"})},
                   {"waiting_for", view_at(roll, {"waitingFor"})},
                   {"last_progress", view_at(roll, {"lastProgress"})}});
}

json node_json(const Row& row) {
    const auto& node = row.as<json>();
    return object({{"name", row.name},
                   {"role", view_at(node, {"spec", "role"})},
                   {"id", number_at(node, {"spec", "nodeId"})},
                   {"pool", view_at(node, {"spec", "pool"})},
                   {"phase", view_at(node, {"status", "phase"})},
                   {"rack", view_at(node, {"status", "rack"})},
                   {"version", view_at(node, {"status", "version"})},
                   {"restarts", count_if_reported(!view_at(node, {"status", "phase"}).empty(), node,
                                                  {"status", "restarts"})},
                   {"last_restart_reason", view_at(node, {"status", "lastRestartReason"})},
                   {"conditions", conditions_of(node)}});
}

json rebalance_json(const json& one) {
    const json& proposal = value_at(one, {"status", "proposal"});
    const json& progress = value_at(one, {"status", "progress"});
    return object({{"name", view_at(one, {"metadata", "name"})},
                   {"mode", view_at(one, {"spec", "mode"})},
                   {"reason", view_at(one, {"spec", "reason"})},
                   {"load", view_at(proposal, {"load"})},
                   {"phase", view_at(one, {"status", "phase"})},
                   {"moves", view_at(progress, {"moves"})},
                   {"bytes", count_if_reported(number_at(proposal, {"revision"}) > 0 ||
                                                   number_at(proposal, {"bytes"}) > 0,
                                               proposal, {"bytes"})},
                   {"bytes_left", count_if_reported(!view_at(progress, {"moves"}).empty(), progress,
                                                    {"bytesLeft"})},
                   {"seconds_left", value_at(progress, {"secondsLeft"})},
                   {"before", view_at(proposal, {"before"})},
                   {"after", view_at(proposal, {"after"})},
                   {"blocked", view_at(proposal, {"blocked"})},
                   {"conditions", conditions_of(one)}});
}

Trouble api_trouble(const Result<runtime::HttpResponse>& response, const json& body) {
    if (!response) {
        return {Trouble::unreachable,
                fmt::format("The Kubernetes API does not answer: {}.", response.error().message)};
    }
    if (response->ok() && body.is_object()) {
        return {};
    }
    const int status = response->status;
    return {status == 401 || status == 403 ? Trouble::denied
            : status == 404                ? Trouble::not_found
                                           : Trouble::failed,
            fmt::format("The Kubernetes API answers with status {}. {}", status,
                        view_at(body, {"message"}))};
}

runtime::HttpClientOptions api_options(runtime::HttpClientOptions options) {
    options.read_timeout = 10s;
    options.response_bytes_max = 8 << 20;
    options.threads = 2;
    return options;
}

}  // namespace

void show_resources(Call& call, const json& resources) {
    const json& cluster = value_at(resources, {"cluster"});
    const json& ensemble = value_at(resources, {"ensemble"});
    const std::string_view name = view_at(cluster, {"metadata", "name"});
    const std::string_view ensemble_name = view_at(cluster, {"spec", "ensembleRef", "name"});
    std::vector<Row> nodes;
    for (const json& node : value_at(resources, {"nodes", "items"})) {
        // A cluster and an ensemble that do not belong together may have the same name.
        const bool is_broker = view_at(node, {"spec", "role"}) == "broker";
        if (view_at(node, {"spec", "clusterRef", "name"}) == (is_broker ? name : ensemble_name)) {
            const double rank = static_cast<double>(number_at(node, {"spec", "nodeId"})) +
                                (is_broker ? 0 : INT32_MAX);
            nodes.push_back({view_at(node, {"metadata", "name"}), &node, -1, rank});
        }
    }
    json rebalances = json::array();
    for (const json& one : value_at(resources, {"rebalances", "items"})) {
        if (view_at(one, {"spec", "clusterRef", "name"}) == name) {
            rebalances.push_back(rebalance_json(one));
        }
    }
    warn_if_unobserved(call, cluster);
    warn_if_unobserved(call, ensemble);
    call.answer({{"namespace", view_at(cluster, {"metadata", "namespace"})},
                 {"name", name},
                 {"conditions", conditions_of(cluster)},
                 {"rollout", rollout_of(cluster)},
                 {"ensemble", ensemble.is_null() ? json()
                                                 : object({{"name", ensemble_name},
                                                           {"conditions", conditions_of(ensemble)},
                                                           {"rollout", rollout_of(ensemble)}})},
                 {"nodes", call.page(std::move(nodes), node_json)},
                 {"knows_nodes", !value_at(resources, {"nodes"}).is_null()},
                 {"rebalances", rebalances},
                 {"knows_rebalances", !value_at(resources, {"rebalances"}).is_null()}});
}

std::string managed_topic_warning(const json& resources, const OperatorOptions& cluster,
                                  std::string_view topic) {
    for (const json& one : value_at(resources, {"items"})) {
        const auto text_or = [&one](JsonKeys path, std::string_view otherwise) {
            return view_at(one, path).empty() ? otherwise : view_at(one, path);
        };
        const std::string_view name = view_at(one, {"metadata", "name"});
        const std::string_view home = view_at(one, {"metadata", "namespace"});
        if (text_or({"spec", "topicName"}, name) == topic &&
            view_at(one, {"spec", "clusterRef", "name"}) == cluster.cluster &&
            text_or({"spec", "clusterRef", "namespace"}, home) == cluster.namespace_name &&
            text_or({"spec", "managementPolicy"}, "Managed") == "Managed") {
            return fmt::format(
                "The KafkaTopic {}/{} manages this topic, so the operator will create it again, empty. Delete that resource first. If the topic then stays, delete it here.",
                home, name);
        }
    }
    return "";
}

OperatorView::OperatorView(runtime::Loop& loop, OperatorOptions options)
    : x_options(std::move(options)),
      x_client(runtime::make_http_client(loop, api_options(x_options.api))) {}

void OperatorView::get(const std::string& resource, const std::string& selector,
                       std::function<void(json, const Trouble&)> then) {
    const std::string scope =
        resource.starts_with('/') ? "" : "/namespaces/" + x_options.namespace_name + "/";
    runtime::HttpRequest request{.path = "/apis/millrace.dev/v1alpha1" + scope + resource};
    if (!selector.empty()) {
        request.query["labelSelector"] = selector;
    }
    x_client->request(std::move(request),
                      [then = std::move(then)](const Result<runtime::HttpResponse>& response) {
                          json body = response ? json_or_null(response->body) : json();
                          const Trouble trouble = api_trouble(response, body);
                          then(trouble ? json() : std::move(body), trouble);
                      });
}

void OperatorView::show_operator(const CallPtr& call) {
    get("kafkaclusters/" + x_options.cluster, "",
        [this, call](json cluster, const Trouble& trouble) {
            if (trouble) {
                return call->fail(trouble);
            }
            const std::string ensemble(view_at(cluster, {"spec", "ensembleRef", "name"}));
            const auto resources = std::make_shared<json>();
            (*resources)["cluster"] = std::move(cluster);
            runtime::CountDown open;
            const auto add = [&](const char* field, const std::string& resource,
                                 const std::string& selector) {
                get(resource, selector,
                    [call, resources, field, done = open.add()](json value, const Trouble& why) {
                        (*resources)[field] = std::move(value);
                        call->warn(why.message);
                        done();
                    });
            };
            add("nodes", "clusternodes",
                fmt::format("millrace.dev/cluster in ({},{})", x_options.cluster,
                            ensemble.empty() ? x_options.cluster : ensemble));
            add("rebalances", "rebalances", "");
            if (!ensemble.empty()) {
                add("ensemble", "coordinatorensembles/" + ensemble, "");
            }
            std::move(open).wait([call, resources] { show_resources(*call, *resources); });
        });
}

void OperatorView::show_rebalance(const CallPtr& call) {
    const std::string& name = call->text("name");
    const Trouble missing{Trouble::not_found,
                          fmt::format("The cluster has no Rebalance {}.", name)};
    // The name becomes part of a path, where it must not lead to another resource.
    if (name.empty() || name.starts_with('.') ||
        name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-.") != std::string::npos) {
        return call->fail(missing);
    }
    get("rebalances/" + name, "",
        [this, call, missing](const json& rebalance, const Trouble& trouble) {
            if (trouble ||
                view_at(rebalance, {"spec", "clusterRef", "name"}) != x_options.cluster) {
                return call->fail(trouble && trouble.kind != Trouble::not_found ? trouble
                                                                                : missing);
            }
            const json& proposal = value_at(rebalance, {"status", "proposal"});
            std::vector<Row> rows;
            for (const json& move : value_at(proposal, {"moves"})) {
                rows.push_back({view_at(move, {"topic"}), &move});
            }
            call->answer({{"before", value_at(proposal, {"brokersBefore"})},
                          {"after", value_at(proposal, {"brokersAfter"})},
                          {"moves", call->page(std::move(rows), [](const Row& row) {
                               const auto& move = row.as<json>();
                               return object({{"topic", row.name},
                                              {"partition", number_at(move, {"partition"})},
                                              {"from", value_at(move, {"from"})},
                                              {"to", value_at(move, {"to"})}});
                           })}});
        });
}

void OperatorView::warn_if_managed(const CallPtr& call, const std::string& topic,
                                   const std::function<void()>& done) {
    get("/kafkatopics", "", [=, this](const json& all, const Trouble& trouble) {
        if (!trouble) {
            call->warn(managed_topic_warning(all, x_options, topic));
            return done();
        }
        // The console may have rights in the cluster's namespace only.
        get("kafkatopics", "", [=, this](const json& near, const Trouble& why) {
            const std::string warning = managed_topic_warning(near, x_options, topic);
            call->warn(
                !warning.empty() ? warning
                : why
                    ? "It is not known whether a KafkaTopic manages this topic. " + why.message
                    : "It is not known whether a KafkaTopic in another namespace manages this topic.");
            done();
        });
    });
}

}  // namespace millrace::console
