// millrace-operator: looks after coordinators, brokers and topics in Kubernetes, or on one machine with --local.
#include <fmt/format.h>
#include <jemalloc/jemalloc.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cstdio>
#include <nlohmann/json.hpp>

#include "lib/base/collections.h"
#include "lib/base/log.h"
#include "lib/http/url_client.h"
#include "lib/runtime/posix_runtime.h"
#include "lib/runtime/program.h"
#include "lib/runtime/version.h"
#include "operator/api/kinds.h"
#include "operator/api/names.h"
#include "operator/importer/import_command.h"
#include "operator/kube/json_text.h"
#include "operator/kube/lease.h"
#include "operator/kube/yaml.h"
#include "operator/local/local_cluster.h"
#include "operator/server/manifest_files.h"
#include "operator/server/node.h"
#include "operator/server/resource_wait.h"

// Read by jemalloc at start. The operator allocates little and seldom, from a dozen threads that mostly wait: caches for each of them
// would take more memory than everything they hold. Free pages are returned at once, because jemalloc returns
// them only during later allocations, which an idle operator does not make.
const char* malloc_conf = "narenas:1,tcache:false,dirty_decay_ms:0";
#pragma weak mallctl  // Only the release build links jemalloc.

namespace millrace::kube_operator {
namespace {

constexpr std::string_view kBinary = "millrace-operator";
constexpr runtime::Program kProgram{kBinary};
constexpr const char* kDefaultNamespace = "default";
constexpr std::size_t kNamespacesMax = 32;  // each has a watch, with a thread, for each kind

enum ExitCode : int {
    exit_ok = 0,
    exit_usage = 2,
    exit_start = 3,
    exit_disk = 4,
    exit_lease = 5,
};

constexpr std::string_view kFooter = R"(
Examples:
  millrace-operator
      in a pod: with the service account's credentials, electing one leader by a Lease
  millrace-operator --server http://127.0.0.1:8001 --namespace kafka
      against "kubectl proxy", for one namespace; it waits while the operator of the cluster leads
  millrace-operator --local ./cluster --apply examples/quickstart.yaml
      a cluster of processes on this machine; then:
      kubectl --kubeconfig ./cluster/kubeconfig get millrace
  millrace-operator --print-crds | kubectl apply --server-side -f -

TERM and INT finish the passes under way and end the operator with 0. With --local the brokers are
stopped first, then the coordinators; the next start with the same directory runs them again.

Exit codes: 0 ended as asked; 2 wrong usage or a file that cannot be applied; 3 cannot start (port
or directory in use, not in a cluster), or not ready (--probe, --wait-for); 4 disk failure; 5 lost
the Lease to another operator.)";

struct Arguments {
    std::string server;
    std::string local_directory;
    std::vector<std::string> apply;
    std::uint16_t port = 0;
    std::vector<std::string> forwarded;
    std::string image;
    std::string admin;
    std::vector<std::string> namespaces;
    std::string lease{kBinary};
    std::string definitions;
    bool no_secrets = false;
    bool no_dns = false;
    bool platform_user_ids = false;
    std::string cluster_domain = reconcile::NetworkOptions().cluster_domain;
    bool no_network_policies = false;
    bool print_crds = false;
    std::string probe;
    std::vector<std::string> listed_files;
    std::vector<std::string> awaited;
    importer::ImportArguments import;

    bool is_local() const { return !local_directory.empty(); }
};

int exit_code_of(const Error& error) {
    const bool is_disk = error.code == Errc::io_error || error.code == Errc::disk_full ||
                         error.code == Errc::malformed;
    return error.code == Errc::invalid_argument ? exit_usage : is_disk ? exit_disk : exit_start;
}

Result<kube::ApiServerAddress> parse_server(std::string_view url) {
    if (!url.starts_with("http://")) {
        return fail(Errc::invalid_argument,
                    fmt::format("--server: '{}' does not begin with http://", url));
    }
    const runtime::Endpoint at = TRY(runtime::ServerUrl::parse(url)).address;
    return kube::ApiServerAddress{
        .host = at.host, .port = at.port, .tls = false, .ca_file = "", .token_file = ""};
}

void add_network_options(CLI::App& app, Arguments& arguments, CLI::Option* local) {
    app.add_option("--cluster-domain", arguments.cluster_domain,
                   "the DNS domain of the Kubernetes cluster; default cluster.local")
        ->check([](const std::string& domain) {
            return api::is_host_name(domain) ? "" : "must be a DNS name such as cluster.local";
        })
        ->excludes(local);
    app.add_flag("--no-network-policies", arguments.no_network_policies,
                 "create no NetworkPolicies, and delete those that were created before");
}

// Everything of one run; parts are made in the order of the members and end in the opposite one.
class Process {
 public:
    Process(runtime::PosixRuntime& posix, Arguments arguments)
        : x_posix(posix),
          x_runtime(posix.get()),
          x_arguments(std::move(arguments)),
          x_environment(runtime::read_environment()),
          x_metrics(std::string(kBinary)) {}

    int run() {
        auto manifests =
            server::read_manifests(x_runtime.files, x_arguments.apply, x_arguments.is_local());
        if (!manifests) {
            return kProgram.report(manifests.error(), exit_usage);
        }
        x_manifests = std::move(*manifests);
        if (const Status connected = connect(); !connected) {
            return kProgram.report(connected.error(), exit_code_of(connected.error()));
        }
        make_config_check();
        make_node();
        if (const Status opened = open_admin(); !opened) {
            return kProgram.report(opened.error(), exit_start);
        }
        x_posix.on_terminate([this] { stop(); });
        if (x_election) {
            x_election->start([this](bool leading) { take_lead(leading); });
        } else {
            x_node->start();
            apply_when_serving();
        }
        return x_posix.run();
    }

 private:
    Status connect() {
        kube::ApiServerAddress address;
        if (x_arguments.is_local()) {
            x_local = std::make_unique<server::LocalCluster>(
                x_runtime,
                server::LocalOptions{x_arguments.local_directory, x_arguments.port,
                                     runtime::program_directory(), TRY(forwarded_ports())});
            TRY(x_local->start());
            address = x_local->address();
        } else if (!x_arguments.server.empty()) {
            address = TRY(parse_server(x_arguments.server));
        } else {
            address = TRY(kube::address_in_cluster(x_environment, x_runtime.files));
        }
        x_client = kube::make_api_client(x_runtime, address, {});
        kube::ClientOptions applying;
        applying.field_manager = "millrace-operator-apply";
        x_apply_client = kube::make_api_client(x_runtime, address, applying);
        if (!x_arguments.is_local()) {
            make_election(address);
        }
        return {};
    }

    Result<std::vector<local::ForwardedPort>> forwarded_ports() const {
        std::vector<local::ForwardedPort> ports;
        for (const std::string& text : x_arguments.forwarded) {
            const auto port = local::ForwardedPort::parse(text);
            if (!port) {
                return fail(Errc::invalid_argument,
                            fmt::format("--forward: '{}' is not of the form [LOCAL:]PORT", text));
            }
            ports.push_back(*port);
        }
        return ports;
    }

    void make_election(const kube::ApiServerAddress& address) {
        // Requests of its own, and time for a second one before the leader has to stop: a server that is slow with everything else does
        // not end it.
        const kube::LeaseTimes times;
        kube::ClientOptions options;
        options.request_timeout = times.renew_deadline / 2;
        x_lease_client = kube::make_api_client(x_runtime, address, options);
        std::string identity = value_or(x_environment, "POD_NAME", "");
        if (identity.empty()) {
            identity = value_or(x_environment, "HOSTNAME", "");
        }
        x_election = std::make_unique<kube::LeaderElection>(
            x_runtime.loop, *x_lease_client, own_name(),
            fmt::format("{}_{:016x}", identity, x_runtime.loop.random().next()), times);
    }

    // Of the Lease and of the Secret with the key.
    kube::ObjectName own_name() const {
        const std::string name_space = value_or(x_environment, "POD_NAMESPACE", "");
        return {name_space.empty() ? kDefaultNamespace : name_space, x_arguments.lease};
    }

    void make_config_check() {
        const std::string directory = value_or(x_environment, "TMPDIR", "");
        const std::string scratch =
            x_arguments.is_local()
                ? x_arguments.local_directory + "/checks"
                : fmt::format("{}/millrace-operator-{}", directory.empty() ? "/tmp" : directory,
                              ::getpid());
        x_runner = runtime::make_process_runner(x_runtime.loop);
        x_config_check = std::make_unique<server::ConfigCheck>(
            x_runtime, *x_runner,
            server::ConfigCheckOptions{runtime::program_directory(), scratch});
    }

    void make_node() {
        server::NodeOptions options;
        options.namespaces = {x_arguments.namespaces.begin(), x_arguments.namespaces.end()};
        options.namespaces.erase("");
        options.watches_secrets = !x_arguments.no_secrets;
        if (x_local) {
            options.pod_address = [this](const auto& pod) { return x_local->pod_address(pod); };
        }
        options.addressing = x_arguments.is_local() || x_arguments.no_dns
                                 ? reconcile::Addressing::pod_ip
                                 : reconcile::Addressing::dns;
        options.has_default_bucket = x_arguments.is_local();
        options.default_image = x_arguments.image;
        options.platform_user_ids = x_arguments.platform_user_ids;
        options.network = {x_arguments.cluster_domain, !x_arguments.no_network_policies};
        // Beside another operator, an older one would take fields away from the definitions.
        const bool applies = x_arguments.definitions.empty() ? x_arguments.is_local()
                                                             : x_arguments.definitions == "apply";
        options.definitions = applies ? server::DefinitionPolicy::apply
                              : x_arguments.definitions == "assume"
                                  ? server::DefinitionPolicy::assume
                                  : server::DefinitionPolicy::expect;
        options.config_check = x_config_check.get();
        options.key = own_name();
        options.may_act = [this] { return !x_election || x_election->leading(); };
        x_node =
            std::make_unique<server::Node>(x_runtime, *x_client, x_metrics, std::move(options));
    }

    Status open_admin() {
        const std::string fallback = x_arguments.is_local() ? "127.0.0.1:0" : "0.0.0.0:8081";
        const runtime::Endpoint at =
            TRY(runtime::Endpoint::parse(x_arguments.admin.empty() ? fallback : x_arguments.admin));
        const auto ready = [this]() -> Status {
            // Standing by for the leader is what a second operator is for.
            return x_election && !x_leads ? Status() : x_node->ready();
        };
        x_admin = runtime::make_admin_http(x_runtime.loop, std::string(kBinary), ready);
        // A namespace that cannot be read is named, but does not hold up a rollout of the operator.
        x_admin->route("GET", "/readyz", [this, ready](const runtime::AdminRequest&) {
            const Status status = ready();
            return runtime::AdminResponse{
                .status = status ? 200 : 503,
                .body = fmt::format("{}\n{}", status ? "ok" : status.error().message,
                                    x_node->namespace_problems())};
        });
        x_metrics.gauge_callback("millrace_operator_leading", "1 while this process acts.", {},
                                 [this] { return x_election && !x_leads ? 0.0 : 1.0; });
        runtime::add_metrics_route(*x_admin, x_metrics);
        TRY(x_admin->start(at));
        log_info("admin", "listening on {}", x_admin->local().to_string());
        return {};
    }

    void take_lead(bool leading) {
        if (leading && !x_leads) {
            x_leads = true;
            log_info("operator", "this process leads");
            x_node->start();
            apply_when_serving();
        } else if (!leading && x_leads) {
            // Another process may act from now on: nothing more may leave this one.
            log_error("operator", "the Lease was lost; exiting");
            x_posix.stop(exit_lease);
        }
    }

    // The kinds of the files have to be served first.
    void apply_when_serving() {
        if (x_manifests.empty()) {
            return;
        }
        if (!x_node->ready()) {
            x_runtime.loop.run_after(20ms, [this] { apply_when_serving(); });
            return;
        }
        server::apply_manifests(*x_apply_client, std::exchange(x_manifests, {}),
                                [this](const Status& applied) {
                                    if (!applied) {
                                        x_stop_code = kProgram.report(applied.error(), exit_usage);
                                        stop();
                                    }
                                });
    }

    void stop() {
        if (std::exchange(x_is_stopping, true)) {
            return;
        }
        log_info("operator", "finishing what is under way");
        x_node->stop([this] {
            if (x_election) {
                x_leads = false;  // a Lease that is given back is not lost
                x_election->stop([this] { x_posix.stop(x_stop_code); });
            } else if (x_local) {
                x_local->stop([this](const Status& stopped) {
                    x_posix.stop(stopped ? x_stop_code
                                         : kProgram.report(stopped.error(), exit_disk));
                });
            } else {
                x_posix.stop(x_stop_code);
            }
        });
    }

    runtime::PosixRuntime& x_posix;
    runtime::Runtime x_runtime;
    Arguments x_arguments;
    std::map<std::string, std::string> x_environment;
    runtime::Metrics x_metrics;
    std::vector<server::ManifestObject> x_manifests;
    std::unique_ptr<server::LocalCluster> x_local;
    std::unique_ptr<kube::Client> x_client;
    std::unique_ptr<kube::Client> x_apply_client;
    std::unique_ptr<kube::Client> x_lease_client;
    std::unique_ptr<kube::LeaderElection> x_election;
    std::unique_ptr<runtime::ProcessRunner> x_runner;
    std::unique_ptr<server::ConfigCheck> x_config_check;
    std::unique_ptr<server::Node> x_node;
    std::unique_ptr<runtime::AdminHttp> x_admin;
    bool x_leads = false;
    bool x_is_stopping = false;
    int x_stop_code = exit_ok;
};

int print_crds() {
    for (const api::Kind& kind : api::all_kinds()) {
        const Result<nlohmann::json> definition = kube::parse_json(api::crd_json(kind));
        fmt::print("---\n{}", kube::to_yaml(*definition));
    }
    return exit_ok;
}

int list_resources(const std::vector<std::string>& paths) {
    const auto posix = runtime::make_posix_runtime({});
    const auto manifests = server::read_manifests(posix->get().files, paths, false);
    if (!manifests) {
        return kProgram.report(manifests.error(), exit_usage);
    }
    for (const server::ManifestObject& manifest : *manifests) {
        fmt::print("{} {}\n", manifest.type.kind, kube::name_of(*manifest.object).name);
    }
    return exit_ok;
}

int import_files(const importer::ImportArguments& arguments) {
    const Status done = importer::run_import(arguments);
    return done ? exit_ok
                : kProgram.report(done.error(),
                                  done.error().code == Errc::io_error ? exit_disk : exit_usage);
}

// For images without a shell: asks an admin port whether its process is ready, and prints what it says.
int probe(const std::string& address) {
    const auto posix = runtime::make_posix_runtime({});
    const runtime::Runtime runtime = posix->get();
    runtime::UrlClient client(runtime.loop, runtime.network, {.base_url = "http://" + address});
    client.request({.path = "/readyz"}, [&](const Result<runtime::HttpResponse>& answer) {
        if (!answer) {
            posix->stop(kProgram.report(answer.error(), exit_start));
            return;
        }
        fmt::print("{}\n", answer->body);
        posix->stop(answer->ok() ? exit_ok : exit_start);
    });
    return posix->run();
}

int wait_for(const Arguments& arguments) {
    const auto posix = runtime::make_posix_runtime({});
    runtime::Runtime runtime = posix->get();
    const auto environment = runtime::read_environment();
    const auto address = arguments.server.empty()
                             ? kube::address_in_cluster(environment, runtime.files)
                             : parse_server(arguments.server);
    if (!address) {
        return kProgram.report(address.error(), exit_code_of(address.error()));
    }
    const auto client = kube::make_api_client(runtime, *address, {});
    const std::string name_space = value_or(environment, "POD_NAMESPACE", "");
    posix->on_terminate([&] { posix->stop(exit_start); });
    server::wait_for_resources(
        runtime.loop, *client, name_space.empty() ? kDefaultNamespace : name_space,
        arguments.awaited, [&](const Status& end) {
            posix->stop(end ? exit_ok : kProgram.report(end.error(), exit_code_of(end.error())));
        });
    return posix->run();
}

void declare_import(CLI::App& app, importer::ImportArguments& import) {
    app.add_option(
           "--import-strimzi", import.strimzi_files,
           "convert Strimzi resources to Millrace resources and exit, like `millrace import strimzi`")
        ->type_name("FILE");
    app.add_option("--import-bitnami", import.bitnami_files,
                   "convert a release of a Bitnami chart and exit, like `millrace import bitnami`")
        ->type_name("FILE")
        ->excludes("--import-strimzi");
    app.add_option("--import-namespace", import.namespace_name,
                   "namespace of the imported resources; default: that of the input");
    app.add_flag("--import-take-over", import.takes_over,
                 "the imported resources start on the claims of the old cluster");
    app.add_option("--import-accept-loss", import.accepted_losses,
                   "kinds of loss that the take-over may cause, separated by commas")
        ->type_name("KINDS")
        ->allow_extra_args(false);
}

void declare(CLI::App& app, Arguments& arguments) {
    app.footer(std::string(kFooter));
    CLI::Option* remote = app.add_option(
        "--server", arguments.server, "API server, http://HOST:PORT; default: the pod's cluster");
    CLI::Option* local =
        app.add_option("--local", arguments.local_directory,
                       "run an API server and all pods on this machine, with data in DIR")
            ->type_name("DIR")
            ->excludes(remote);
    app.add_option("--apply", arguments.apply, "resources to apply at start, YAML; repeatable")
        ->type_name("FILE")
        ->allow_extra_args(false);
    app.add_option("--port", arguments.port, "port of the local API server; 0: any free one")
        ->needs(local);
    app.add_option("--forward", arguments.forwarded,
                   "port of 127.0.0.1 that leads to the pods that declare PORT; repeatable")
        ->type_name("[LOCAL:]PORT")
        ->allow_extra_args(false)
        ->needs(local);
    app.add_option("--image", arguments.image,
                   "image for resources that do not set spec.image; default: $MILLRACE_IMAGE");
    app.add_option("--admin", arguments.admin,
                   "HOST:PORT of /livez /readyz /metrics /version; default 0.0.0.0:8081, with "
                   "--local 127.0.0.1:0");
    app.add_option("--namespace", arguments.namespaces,
                   "namespace to watch; repeatable; default: all")
        ->allow_extra_args(false);
    app.add_option("--crds", arguments.definitions,
                   "apply: put the CustomResourceDefinitions into the API (default with --local); "
                   "expect: wait for them (default otherwise); assume: do not read them, which "
                   "needs no cluster-wide right")
        ->check(CLI::IsMember({"apply", "expect", "assume"}));
    app.add_option("--lease", arguments.lease,
                   "name of the Lease that operators of one installation compete for, and of the "
                   "Secret with their key")
        ->capture_default_str();
    app.add_flag("--no-secrets", arguments.no_secrets,
                 "start without the right to list Secrets, which TLS and authentication need");
    app.add_flag(
           "--no-dns", arguments.no_dns,
           "the server is an embedded one, whose pods have stable addresses and no DNS names; "
           "its clusters cannot use TLS or authentication")
        ->needs(remote);
    app.add_flag("--platform-user-ids", arguments.platform_user_ids,
                 "by default, leave the user and group IDs of pods to the platform (OpenShift)");
    add_network_options(app, arguments, local);
    app.add_flag("--print-crds", arguments.print_crds,
                 "print the CustomResourceDefinitions as YAML and exit");
    app.add_option("--list-resources", arguments.listed_files,
                   "print the kind and name of each resource that --apply would apply, and exit")
        ->type_name("FILE");
    declare_import(app, arguments.import);
    app.add_option("--probe", arguments.probe,
                   "ask the operator, broker or coordinator at HOST:PORT whether it is ready, and "
                   "exit with status 0 if it is, or 3 if not")
        ->type_name("HOST:PORT");
    app.add_option("--wait-for", arguments.awaited,
                   "wait until this resource in $POD_NAMESPACE is ready and reconciled, and exit "
                   "with status 0, or with 3 if it is stalled; repeatable")
        ->type_name("KIND/NAME")
        ->excludes(local);
    app.set_version_flag("--version", runtime::version_line(kBinary));
}

int parse_and_run(int argc, char** argv) {
    Arguments arguments;
    CLI::App app("Manages Kafka and ZooKeeper clusters in Kubernetes.", std::string(kBinary));
    declare(app, arguments);
    try {
        app.parse(argc, argv);
    } catch (const CLI::ParseError& error) {
        return app.exit(error) == 0 ? exit_ok : exit_usage;
    }
    if (arguments.namespaces.size() > kNamespacesMax) {
        return kProgram.report(
            {Errc::invalid_argument,
             fmt::format("--namespace: at most {}; omit the option to watch all namespaces",
                         kNamespacesMax)},
            exit_usage);
    }
    if (arguments.print_crds) {
        return print_crds();
    }
    if (!arguments.import.strimzi_files.empty() || !arguments.import.bitnami_files.empty()) {
        return import_files(arguments.import);
    }
    if (!arguments.listed_files.empty()) {
        return list_resources(arguments.listed_files);
    }
    if (!arguments.awaited.empty()) {
        return wait_for(arguments);
    }
    if (!arguments.probe.empty()) {
        return probe(arguments.probe);
    }
    if (arguments.image.empty()) {
        arguments.image = value_or(runtime::read_environment(), "MILLRACE_IMAGE", "");
    }
    if (arguments.image.empty()) {
        arguments.image = fmt::format("ghcr.io/millrace/millrace:{}", runtime::version());
    }
    const auto posix = runtime::make_posix_runtime({});
    return Process(*posix, std::move(arguments)).run();
}

}  // namespace
}  // namespace millrace::kube_operator

int main(int argc, char** argv) {
    using namespace millrace::kube_operator;
    // This thread runs the event loop, which makes most allocations, so it gets a cache after all.
    bool has_cache = true;
    if (&mallctl != nullptr) {
        mallctl("thread.tcache.enabled", nullptr, nullptr, &has_cache, sizeof has_cache);
    }
    return kProgram.run(parse_and_run, argc, argv);
}
