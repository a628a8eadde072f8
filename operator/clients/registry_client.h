// The operator's client of the schema registries that it runs.
#pragma once

#include "lib/http/url_client.h"
#include "operator/reconcile/topics/plan_schema.h"
#include "operator/state/caches.h"

namespace millrace::kube_operator::server {

class RegistryClient {
 public:
    struct Target {
        std::string url;
        std::string server_name;  // that the certificate must have
        std::string trusted;      // PEM; empty: plain HTTP
        std::string login;        // "user:password"; empty: none

        bool operator==(const Target&) const = default;
    };

    // A replica of the cluster's registry that serves; none: there is none.
    static std::optional<Target> find_target(const Caches& caches, const kube::ObjectName& cluster);

    RegistryClient(runtime::Loop& loop, runtime::Network& network, Target target);

    const Target& target() const { return x_target; }
    // Whether so many requests are open that no further pass should begin. A registry that hangs
    // must not take all the room that the passes of topics and users share.
    bool is_busy() const;
    void send(reconcile::SchemaRequest request, const api::KafkaSchema& schema,
              std::function<void(reconcile::SchemaAnswer)> then);

 private:
    using Then = std::function<void(reconcile::SchemaAnswer)>;

    void call(runtime::HttpRequest request, Then then);
    void find_missing_reference(std::vector<api::SchemaReference> references,
                                reconcile::SchemaAnswer refusal, Then then);

    Target x_target;
    runtime::UrlClient x_http;
    std::size_t x_open = 0;
};

}  // namespace millrace::kube_operator::server
