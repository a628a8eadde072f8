#include "console/console.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>

#include "console/admin/admin_reader.h"
#include "console/assets/assets.h"
#include "console/audit.h"
#include "console/backup_views.h"
#include "console/changes.h"
#include "console/ensemble.h"
#include "console/group_views.h"
#include "console/link_views.h"
#include "console/load_views.h"
#include "console/records/record_reader.h"
#include "console/sampler.h"
#include "console/schemas/subjects.h"
#include "console/settings.h"
#include "console/timeline.h"
#include "console/views.h"
#include "console/znodes.h"
#include "lib/base/log.h"
#include "lib/http/http_server.h"
#include "lib/runtime/version.h"

namespace millrace::console {
namespace {

constexpr long kCallsMax = 128;
constexpr std::string_view kApiPrefix = "/api/";
constexpr const char* kJsonType = "application/json";

constexpr auto kViews =
    std::to_array<std::pair<std::string_view, void (*)(Call&, const ClusterState&)>>({
        {"brokers", show_brokers},
        {"broker", show_broker},
        {"load", show_load},
        {"hot-partitions", show_hot_partitions},
        {"partitions", show_partitions},
        {"topics", show_topics},
        {"topic", show_topic},
        {"groups", show_groups},
        {"group", show_group},
        {"members", show_members},
        {"links", show_links},
        {"link", show_link},
        {"link-partitions", show_link_partitions},
        {"backup", show_backup},
    });

constexpr auto kAdminRoutes =
    std::to_array<std::pair<std::string_view, void (AdminReader::*)(const CallPtr&)>>({
        {"acls", &AdminReader::read_acls},
        {"users", &AdminReader::read_users},
        {"quotas", &AdminReader::read_quotas},
        {"transactions", &AdminReader::read_transactions},
    });

struct ChangeRoute {
    std::string_view name;
    std::string_view fields;
    void (Changes::*make)(const CallPtr&, const Changes::ChangePtr&);
    std::string (*describe)(const ChangeRequest&);
};

constexpr auto kChanges = std::to_array<ChangeRoute>({
    {"send-record", kRecordFields, &Changes::send_record, describe_record},
    {"create-topic", kTopicFields, &Changes::create_topic, describe_topic},
    {"change-setting", kSettingFields, &Changes::change_setting, describe_setting},
    {"reset-offsets", kResetFields, &Changes::reset_offsets, describe_reset},
    {"delete-topic", kTopicDeletionFields, &Changes::delete_topic, describe_topic_deletion},
    {"delete-group", kGroupDeletionFields, &Changes::delete_group, describe_group_deletion},
    {"delete-offsets", kOffsetsDeletionFields, &Changes::delete_offsets, describe_offsets_deletion},
});

// Every response has these headers, also a refusal.
runtime::HttpHeaders headers_for(std::string_view type) {
    return {
        {"content-type", std::string(type)},
        {"content-security-policy",
         "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; "
         "base-uri 'none'; form-action 'none'; frame-ancestors 'none'"},
        {"x-content-type-options", "nosniff"},
        {"referrer-policy", "same-origin"},
        {"cross-origin-resource-policy", "same-origin"},
        {"cache-control", "no-store"}};
}

class Server final : public Console {
 public:
    Server(runtime::Loop& loop, const Networks& networks, Options options)
        : x_loop(loop),
          x_name(std::move(options.name)),
          x_access(std::move(options.access)),
          x_refusals(loop),
          x_sampler_link(loop, networks.kafka, options.bootstrap, options.kafka),
          x_settings_link(loop, networks.kafka, options.bootstrap, options.kafka),
          x_link(loop, networks.kafka, options.bootstrap, options.kafka),
          x_sampler(loop, x_sampler_link, x_settings_link),
          x_operator(options.kubernetes
                         ? std::make_unique<OperatorView>(loop, std::move(*options.kubernetes))
                         : nullptr),
          x_records(loop, networks.registry, x_link, options.registry),
          x_admin(loop, x_link, x_sampler),
          x_timeline(loop, networks.kafka, options.bootstrap, options.kafka),
          x_changes(loop, x_link, x_sampler, x_operator.get(),
                    {x_link.bootstrap(), options.command_config}),
          x_http(runtime::make_http_server(loop, networks.browsers,
                                           {.connections_max = 128, .body_bytes_max = 256 << 10})) {
        if (options.zookeeper) {
            x_ensemble.emplace(loop, networks.zookeeper, options.zookeeper->servers.servers,
                               "srvr");
            x_znodes.emplace(loop, networks.zookeeper, std::move(*options.zookeeper));
        }
        if (options.registry) {
            x_subjects.emplace(loop, networks.registry, std::move(*options.registry));
        }
    }

    Result<runtime::Endpoint> listen(const runtime::Endpoint& at) override {
        TRY(x_http->start(at, [this](const runtime::HttpRequest& request,
                                     const Responder& responder) { serve(request, responder); }));
        return x_http->local();
    }

 private:
    using Responder = std::shared_ptr<runtime::HttpResponder>;

    void refuse(runtime::HttpResponder& responder, const Refusal& refusal) const {
        runtime::HttpHeaders headers = headers_for(kJsonType);
        if (refusal.status == 401) {
            headers["www-authenticate"] =
                x_access.needs_login() ? R"(Basic realm="Millrace", charset="UTF-8")" : "Bearer";
        }
        const Trouble::Kind kind = refusal.status == 404 ? Trouble::not_found : Trouble::denied;
        responder.send(refusal.status, std::move(headers),
                       trouble_body({kind, std::string(refusal.message)}));
    }

    Visitor visitor_of(const runtime::HttpRequest& request, const Responder& responder) const {
        const auto forwarded = request.headers.find("x-forwarded-for");
        return {x_access.user_of(request), responder->peer().host,
                forwarded == request.headers.end() ? "" : forwarded->second};
    }

    void log_refusal(const runtime::HttpRequest& request, const Responder& responder,
                     const Refusal& refusal) {
        if (refusal.is_of_login) {
            x_refusals.add("login", visitor_of(request, responder),
                           refusal.status == 429    ? "there were too many wrong passwords"
                           : x_access.needs_login() ? "the user or the password is wrong"
                                                    : "the token is wrong");
        } else if (request.method == "POST" && x_access.is_authenticated(request)) {
            x_refusals.add("change", visitor_of(request, responder), refusal.message);
        }
    }

    void serve(const runtime::HttpRequest& request, const Responder& responder) {
        if (const auto refusal = x_access.check(request, responder->peer().host, x_loop.now())) {
            log_refusal(request, responder, *refusal);
            return refuse(*responder, *refusal);
        }
        const bool is_known = request.path.starts_with(kApiPrefix)
                                  ? serve_api(request, responder)
                                  : serve_asset(request.path, *responder);
        if (!is_known) {
            refuse(*responder, {404, "The console has nothing at this address."});
        }
    }

    static bool serve_asset(std::string_view path, runtime::HttpResponder& responder) {
        const std::span<const Asset> all = assets();
        const auto asset = std::ranges::find(all, path == "/" ? "/index.html" : path, &Asset::path);
        if (asset == all.end()) {
            return false;
        }
        runtime::HttpHeaders headers = headers_for(asset->content_type);
        if (asset->is_gzip) {
            headers["content-encoding"] = "gzip";
        }
        responder.send(200, std::move(headers), std::string(asset->bytes));
        return true;
    }

    bool serve_api(const runtime::HttpRequest& request, const Responder& responder) {
        const std::string_view route = std::string_view(request.path).substr(kApiPrefix.size());
        const auto call =
            std::make_shared<Call>(request.query, [responder, counted = x_calls](std::string body) {
                responder->send(200, headers_for(kJsonType), std::move(body));
            });
        if (const Trouble trouble = call->check()) {
            call->fail(trouble);
        } else if (x_calls.use_count() > kCallsMax) {
            call->fail(Trouble::busy, "Too many requests are waiting for the cluster. Try again.");
        } else if (request.method == "POST") {
            return change(route, call, request.body, visitor_of(request, responder));
        } else if (route == "access") {
            const bool is_known = x_access.is_authenticated(request);
            if (!is_known && request.headers.contains("authorization")) {
                log_refusal(request, responder, {.is_of_login = true});
            }
            call->answer({{"needs", x_access.needs_login() ? "login" : "token"}, {"ok", is_known}});
        } else {
            return show_kafka(route, call) || show_zookeeper(route, call) ||
                   show_operator(route, call) || show_registry(route, call);
        }
        return true;
    }

    bool change(std::string_view route, const CallPtr& call, std::string_view body,
                const Visitor& visitor) {
        if (route == "test-schema" && x_subjects) {
            x_subjects->test_version(call,
                                     parse_change(body, "name value").value_or(ChangeRequest()));
            return true;
        }
        for (const auto& [name, fields, make, describe] : kChanges) {
            if (name != route) {
                continue;
            }
            if (auto parsed = parse_change(body, fields)) {
                if (parsed->applies) {
                    call->subject().text = describe(*parsed);
                    call->report_to([visitor](const Subject& subject, const Trouble& trouble) {
                        write_log(trouble ? LogLevel::warning : LogLevel::info, kAuditComponent,
                                  change_line(visitor, subject, trouble));
                    });
                }
                const auto go = [this, call, make](ChangeRequest ready) {
                    (x_changes.*make)(call,
                                      std::make_shared<const ChangeRequest>(std::move(ready)));
                };
                const bool encodes = name == "send-record" && x_subjects && !parsed->is_plain;
                encodes ? x_subjects->encode(call, *parsed, go) : go(std::move(*parsed));
            } else {
                call->fail(Trouble::invalid,
                           "The change cannot be read: " + parsed.error().message + ".");
            }
            return true;
        }
        return false;
    }

    bool show_kafka(std::string_view route, const CallPtr& call) {
        for (const auto& [name, view] : kViews) {
            if (name == route) {
                x_sampler.with_state(
                    call, [call, view](const ClusterState& state) { view(*call, state); });
                return true;
            }
        }
        for (const auto& [name, read] : kAdminRoutes) {
            if (name == route) {
                (x_admin.*read)(call);
                return true;
            }
        }
        if (route == "session") {
            call->answer({{"version", runtime::version()},
                          {"name", x_name},
                          {"allow_changes", x_access.allows_changes()},
                          {"bootstrap", x_link.bootstrap()},
                          {"has_zookeeper", x_znodes.has_value()},
                          {"has_operator", x_operator != nullptr},
                          {"registry", x_subjects ? x_subjects->urls() : ""}});
        } else if (route == "overview") {
            x_ensemble ? x_ensemble->refresh([this, call] { overview(call); }) : overview(call);
        } else if (route == "events") {
            x_sampler.with_state(
                call, [this, call](const ClusterState& state) { x_timeline.read(call, state); });
        } else if (route == "settings") {
            show_settings(x_link, call);
        } else if (route == "records" || route == "record") {
            x_records.read(call, route == "record");
        } else {
            return false;
        }
        return true;
    }

    void overview(const CallPtr& call) {
        x_sampler.with_state(call, [this, call](const ClusterState& state) {
            std::vector<Problem> problems = problems_of(state);
            for (Problem& problem :
                 x_ensemble ? ensemble_problems(x_ensemble->servers()) : std::vector<Problem>()) {
                problems.push_back(std::move(problem));
            }
            show_overview(*call, state, problems);
        });
    }

    bool show_zookeeper(std::string_view route, const CallPtr& call) {
        if (route != "ensemble" && route != "znodes" && route != "znode") {
            return false;
        }
        if (!x_znodes) {
            call->fail(Trouble::not_configured,
                       "Start the console with --zookeeper to see the ensemble and its znodes.");
        } else if (route == "ensemble") {
            x_ensemble->refresh([this, call] { show_ensemble(*call, x_ensemble->servers()); });
        } else {
            route == "znodes" ? x_znodes->show_children(call) : x_znodes->show_znode(call);
        }
        return true;
    }

    bool show_operator(std::string_view route, const CallPtr& call) {
        if (route != "operator" && route != "rebalance") {
            return false;
        }
        if (!x_operator) {
            call->fail(
                Trouble::not_configured,
                "Start the console with --kubernetes-cluster to see what the operator does.");
        } else {
            route == "operator" ? x_operator->show_operator(call)
                                : x_operator->show_rebalance(call);
        }
        return true;
    }

    bool show_registry(std::string_view route, const CallPtr& call) {
        if (route != "subjects" && route != "subject" && route != "schema") {
            return false;
        }
        if (!x_subjects) {
            call->fail(
                Trouble::not_configured,
                "Start the console with --registry to see schemas and to decode records by them.");
        } else if (route == "schema") {
            x_subjects->show_schema(call);
        } else {
            route == "subjects" ? x_subjects->show_subjects(call) : x_subjects->show_subject(call);
        }
        return true;
    }

    runtime::Loop& x_loop;
    std::string x_name;
    Access x_access;
    RefusalLog x_refusals;
    // A broker answers the requests of one connection in order, so sampling has its own.
    KafkaClient x_sampler_link;
    KafkaClient x_settings_link;
    KafkaClient x_link;
    Sampler x_sampler;
    std::unique_ptr<OperatorView> x_operator;
    RecordReader x_records;
    AdminReader x_admin;
    Timeline x_timeline;
    Changes x_changes;
    std::optional<EnsemblePoll> x_ensemble;
    std::optional<Znodes> x_znodes;
    std::optional<Subjects> x_subjects;
    std::shared_ptr<bool> x_calls = std::make_shared<bool>();  // every open call holds a copy
    std::unique_ptr<runtime::HttpServer> x_http;
};

}  // namespace

std::unique_ptr<Console> make_console(runtime::Loop& loop, const Networks& networks,
                                      Options options) {
    return std::make_unique<Server>(loop, networks, std::move(options));
}

}  // namespace millrace::console
