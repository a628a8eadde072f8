#include "operator/clients/registry_client.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "lib/base/base64.h"
#include "lib/base/ip_address.h"
#include "lib/base/json.h"
#include "lib/base/text.h"
#include "lib/tls/https.h"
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

// A reference that names no context, such as ":.staging:", is in that of the schema's subject.
std::vector<api::SchemaReference> qualified_references(const api::KafkaSchema& schema) {
    const std::string context = schema.subject().substr(0, schema.subject().rfind(':') + 1);
    std::vector<api::SchemaReference> references = schema.spec.references;
    for (api::SchemaReference& reference : references) {
        reference.subject.insert(0, reference.subject.starts_with(':') ? "" : context);
    }
    return references;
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

RegistryClient::RegistryClient(runtime::Loop& loop, runtime::Network& network, Target target)
    : x_target(std::move(target)),
      x_http(loop, network,
             {.base_url = x_target.url,
              .tls = x_target.server_name.empty()
                         ? nullptr
                         : tls::https_layer({.trust_store = {.text = x_target.trusted},
                                             .server_name = x_target.server_name}),
              .pool = {.connections_max = 4, .connect_timeout = 2s},
              .response_bytes_max = 4 << 20}) {}

bool RegistryClient::is_busy() const {
    constexpr std::size_t kOpenMax = 32;
    return x_open >= kOpenMax;
}

void RegistryClient::send(SchemaRequest request, const api::KafkaSchema& schema,
                          std::function<void(SchemaAnswer)> then) {
    call(registry_request(request, schema), [this, references = qualified_references(schema),
                                             then = std::move(then)](SchemaAnswer answer) {
        if (answer.error_code == SchemaAnswer::kInvalidSchema) {
            find_missing_reference(references, std::move(answer), then);
        } else {
            then(std::move(answer));
        }
    });
}

// The API has one code for all invalid schemas, so the registry is asked for each reference.
void RegistryClient::find_missing_reference(std::vector<api::SchemaReference> references,
                                            SchemaAnswer refusal, Then then) {
    if (references.empty()) {
        then(std::move(refusal));
        return;
    }
    const api::SchemaReference next = references.front();
    references.erase(references.begin());
    call({.path =
              fmt::format("/subjects/{}/versions/{}", runtime::percent_encode(next.subject),
                          next.version ? fmt::format("{}?deleted=true", *next.version) : "latest")},
         [this, next, references = std::move(references), refusal = std::move(refusal),
          then = std::move(then)](const SchemaAnswer& found) mutable {
             if (found.error_code == 0) {
                 find_missing_reference(references, refusal, then);
             } else if (found.error_code / 100 == 404) {
                 refusal.missing_reference = next;
                 then(refusal);
             } else {
                 then(found);
             }
         });
}

void RegistryClient::call(runtime::HttpRequest request, Then then) {
    request.headers[":path"] = request.path;
    request.headers["content-type"] = "application/json";
    if (!x_target.login.empty()) {
        request.headers["authorization"] = "Basic " + to_base64(x_target.login);
    }
    ++x_open;
    x_http.request(std::move(request),
                   [this, then = std::move(then)](const Result<runtime::HttpResponse>& response) {
                       --x_open;
                       then(schema_answer(response));
                   });
}

}  // namespace millrace::kube_operator::server
