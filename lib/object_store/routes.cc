#include "lib/object_store/routes.h"

#include "lib/http/proxy_tunnel.h"
#include "lib/object_store/credential_source.h"
#include "lib/tls/network.h"

namespace millrace::object_store {
namespace {

constexpr Duration kAuthoritiesReadPeriod = 60s;

Result<std::shared_ptr<tls::ReloadingContext>> load_authorities(runtime::Runtime runtime,
                                                                const std::string& path) {
    auto loaded = tls::Context::load(runtime.files, {.trust_store = {.path = path}});
    if (!loaded) {
        return fail(loaded.error().code == Errc::sealed ? Errc::sealed : Errc::invalid_argument,
                    "millrace.bucket.ssl.ca.location: " + loaded.error().message);
    }
    auto context = std::make_shared<tls::ReloadingContext>("bucket", std::move(*loaded));
    if (!path.empty()) {
        context->watch(runtime, kAuthoritiesReadPeriod);
    }
    return context;
}

runtime::ProxyLogin login_from(runtime::Runtime runtime, const SecretFile& file) {
    if (file.path.empty()) {
        return nullptr;
    }
    const auto source = std::make_shared<CredentialSource>(
        runtime, runtime.network, runtime.disk.new_group("bucket-proxy", 1), file);
    return [source](Store::Done<std::string> done) {
        source->renew([done = std::move(done)](const Result<Credentials>& read) mutable {
            done(read ? Result<std::string>(read->secret_access_key) : fail(read.error()));
        });
    };
}

}  // namespace

Result<Routes> open_routes(runtime::Runtime runtime, const HttpConfiguration& configuration) {
    Routes routes;
    const auto keep = [&routes](std::unique_ptr<runtime::Network> layer) {
        return routes.layers.emplace_back(std::move(layer)).get();
    };
    runtime::Network* outward = &runtime.network;
    if (configuration.proxy) {
        outward =
            keep(runtime::make_proxy_network(runtime.loop, runtime.network, *configuration.proxy,
                                             login_from(runtime, configuration.proxy_login)));
    }
    std::shared_ptr<tls::ReloadingContext> context;
    if (configuration.uses_tls()) {
        context = TRY(load_authorities(runtime, configuration.ca_path));
    }
    const auto route_to = [&](const runtime::ServerUrl& server, runtime::Network* plain) {
        return server.has_tls ? keep(tls::make_network(runtime.loop, *plain, context)) : plain;
    };
    routes.to_store = route_to(configuration.server, outward);
    routes.to_credentials = &runtime.network;
    if (const auto* const service = std::get_if<TokenService>(&configuration.credentials)) {
        routes.to_credentials =
            route_to(service->server, service->is_local() ? &runtime.network : outward);
    }
    return routes;
}

}  // namespace millrace::object_store
