#include "cli/registry/registry_service.h"

#include "cli/frame/command.h"
#include "cli/frame/input_file.h"
#include "cli/registry/local_registry.h"
#include "lib/base/log_levels.h"
#include "lib/runtime/posix/posix_file_system.h"
#include "lib/tls/network.h"
#include "registry/server/server.h"

namespace millrace::cli {
namespace {

constexpr Duration kRenewalPause = 30s;

// The TLS context of a registry. It is replaced only when the content of its stores changes.
class RegistryCertificate {
 public:
    Status renew(const RegistryPlan& plan) {
        const tls::Settings settings = TRY(plan.read_tls());
        std::string content;
        for (const tls::Store* const store : {&settings.key_store, &settings.trust_store}) {
            content += store->path.empty() ? store->text : TRY(read_text_file(store->path));
        }
        if (x_context && content == x_content) {
            return {};
        }
        const auto loaded = TRY(tls::Context::load(*runtime::make_posix_file_system(), settings));
        if (x_context) {
            x_context->replace(loaded);
        } else {
            x_context = std::make_shared<tls::ReloadingContext>("registry", loaded);
        }
        x_content = std::move(content);
        return {};
    }
    const std::shared_ptr<tls::ReloadingContext>& context() const { return x_context; }

    registry::Certified peer_of(const runtime::Stream& stream, const RegistryPlan& plan) const {
        const tls::Session* const session = tls::session_of(stream);
        if (session == nullptr || !session->peer) {
            return {};
        }
        tls::Certificate own = x_context->current()->certificates().front();
        own.not_after = session->peer->not_after;  // the replicas see a renewal at different times
        return {*session->peer.*plan.user_name, own == *session->peer};
    }

 private:
    std::string x_content;
    std::shared_ptr<tls::ReloadingContext> x_context;
};

}  // namespace

Status serve_registry(RegistryPlan plan) {
    EventRunner runner;
    runner.take_signals();
    set_log_thresholds({.by_component = {{std::string(registry::kLogComponent), LogLevel::info}},
                        .others = LogLevel::error});
    RegistryCertificate certificate;
    std::unique_ptr<runtime::Network> secure;
    if (plan.read_tls) {
        TRY(certificate.renew(plan));
        secure = tls::make_network(runner.loop(), runner.network(), certificate.context());
    }
    const auto network_of = [&](const RegistryListener& listener) -> runtime::Network& {
        return listener.has_tls ? *secure : runner.network();
    };
    plan.options.has_tls = plan.listeners.front().has_tls;
    if (plan.user_name != nullptr) {
        plan.options.read_certificate = [&](auto& of) { return certificate.peer_of(of, plan); };
    }
    const auto server = make_registry(runner, network_of(plan.listeners.front()), plan.options);
    for (const RegistryListener& listener : plan.listeners) {
        const auto local =
            TRY(listen_for_callers(*server, network_of(listener), listener.at, plan.port_option));
        print_flushed("Registry: {}://{}\n", listener.has_tls ? "https" : "http",
                      local.to_string());
    }
    if (!plan.announcement.empty()) {
        runner.run_until([&] { return server->is_ready() || runner.interrupted() != 0; },
                         EventRunner::kForever);
        print_flushed("{}", server->is_ready() ? plan.announcement : "");
    }
    while (!runner.run_until([&runner] { return runner.interrupted() != 0; },
                             secure ? kRenewalPause : EventRunner::kForever)) {
        if (const Status renewed = secure ? certificate.renew(plan) : Status(); !renewed) {
            log_warning(registry::kLogComponent, "The earlier certificate stays in use: {}",
                        renewed.error().message);
        }
    }
    stop_registry(runner, *server);
    return {};
}

}  // namespace millrace::cli
