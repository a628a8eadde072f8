#include "operator/clients/registry_client.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "lib/base/base64.h"
#include "lib/base/ip_address.h"
#include "lib/base/json.h"
#include "lib/base/text.h"
#include "operator/kube/json_text.h"
#include "operator/pki/secrets.h"
#include "operator/reconcile/cluster/listeners.h"
#include "operator/reconcile/nodes/nodes.h"
#include "operator/resources/registry.h"
#include "operator/state/registry_reader.h"

namespace millrace::kube_operator::server {
namespace {

using reconcile::SchemaAnswer;
using reconcile::SchemaRequest;

std::string schema_body(const api::KafkaSchemaSpec& spec) {
    nlohmann::json body;
    body["schemaType"] = upper_case(spec.type);
    body["schema"] = spec.text;
    for (const api::SchemaReference& reference : spec.references) {
        nlohmann::json& one = body["references"].emplace_back();
        one["name"] = reference.name;
        one["subject"] = reference.subject;
        one["version"] = reference.version.value_or(-1);
    }
    return kube::to_text(body);
}

// The path of the result is still percent-encoded.
runtime::HttpRequest registry_request(SchemaRequest request, const api::KafkaSchema& schema) {
    const std::string subject = runtime::percent_encode(schema.subject());
    switch (request) {
        case SchemaRequest::read_config:
            return {.path = "/config/" + subject};
        case SchemaRequest::set_level:
            return {.method = "PUT",
                    .path = "/config/" + subject,
                    .body = kube::to_text({{"compatibility", schema.spec.compatibility}})};
        case SchemaRequest::clear_config:
            return {.method = "DELETE", .path = "/config/" + subject};
        case SchemaRequest::add_version:
            return {.method = "POST",
                    .path = "/subjects/" + subject + "/versions",
                    .body = schema_body(schema.spec)};
        case SchemaRequest::delete_subject:
            return {.method = "DELETE", .path = "/subjects/" + subject};
        case SchemaRequest::find_subject:
        case SchemaRequest::read_latest:
            break;
    }
    return {.path = "/subjects/" + subject + "/versions/latest"};
}

SchemaAnswer schema_answer(const Result<runtime::HttpResponse>& response) {
    if (!response) {
        return {SchemaAnswer::kUnreachable,
                "the registry does not answer: " + response.error().message};
    }
    const nlohmann::json body = json_or_null(response->body);
    if (!response->ok() || body.is_null()) {
        const std::string message = kube::text_at(body, {"message"});
        return {kube::number_at(body, {"error_code"}, response->status),
                message.empty()
                    ? fmt::format("the registry answers with the status {}", response->status)
                    : message};
    }
    return {.id = kube::number_at(body, {"id"}),
            .version = kube::number_at(body, {"version"}),
            .level = kube::text_at(body, {"compatibilityLevel"}),
            .alias = kube::text_at(body, {"alias"})};
}

}  // namespace

std::optional<RegistryClient::Target> RegistryClient::find_target(const Caches& caches,
                                                                  const kube::ObjectName& cluster) {
    reconcile::RegistryView view;
    const kube::JsonPtr object =
        caches.find("Secret", {cluster.name_space, resources::registry_secret_name(cluster.name)});
    for (const reconcile::PodView& pod : read_registry(caches, cluster, view)) {
        if (!reconcile::serves(pod) || pod.ip.empty()) {
            continue;
        }
        const std::string address = host_and_port(pod.ip, resources::kRegistryPort);
        if (!view.access[pod.name].starts_with("https")) {
            return Target{.url = "http://" + address};
        }
        if (object) {
            const Secret secret = read_secret(*object);
            return Target{"https://" + address,
                          resources::registry_pod_host(pod.name, cluster.name, cluster.name_space),
                          secret.entry(reconcile::kClusterCaEntry),
                          secret.entry(resources::kOperatorLoginEntry)};
        }
    }
    return std::nullopt;
}

RegistryClient::RegistryClient(runtime::Loop& loop, Target target)
    : x_loop(loop),
      x_target(std::move(target)),
      x_http(runtime::make_http_client(
          loop, {.base_url = x_target.url,
                 .stores = {.trusted = x_target.trusted, .server_name = x_target.server_name},
                 .connect_timeout = 2s,
                 .response_bytes_max = 4 << 20})) {}

bool RegistryClient::is_busy() const {
    constexpr std::size_t kOpenMax = 32;
    return x_open >= kOpenMax;
}

void RegistryClient::send(SchemaRequest request, const api::KafkaSchema& schema,
                          std::function<void(SchemaAnswer)> then) {
    runtime::HttpRequest http = registry_request(request, schema);
    if (schema.subject().contains('/')) {
        http.headers[":path"] = http.path;
    }
    http.path = runtime::percent_decode(http.path).value_or("/");
    http.headers["content-type"] = "application/json";
    if (!x_target.login.empty()) {
        http.headers["authorization"] = "Basic " + to_base64(x_target.login);
    }
    ++x_open;
    x_http->request(std::move(http), [this, then = std::move(then)](
                                         const Result<runtime::HttpResponse>& response) mutable {
        // The link may end with the pass, which therefore leaves the client's callback first.
        x_loop.post(
            [self = shared_from_this(), then = std::move(then), answer = schema_answer(response)] {
                --self->x_open;
                then(answer);
            });
    });
}

}  // namespace millrace::kube_operator::server
