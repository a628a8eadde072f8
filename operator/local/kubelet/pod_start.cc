// Starting the processes of a pod and probing them.
#include <nlohmann/json.hpp>

#include "lib/base/log.h"
#include "lib/tls/https.h"
#include "operator/kube/json_text.h"
#include "operator/local/kubelet/pod_container.h"

namespace millrace::kube_operator::local {

namespace {

using Json = nlohmann::json;

// A process that has just been started is asked more often than its probes say, until it answers: nobody waits a second for what
// takes a tenth.
constexpr Duration kEagerly = 100ms;

}  // namespace

// The first word names a program: by its last part among the operator's own, else as a path, else in PATH.
std::string PodRun::program_of(const std::string& word) const {
    const std::size_t slash = word.rfind('/');
    const std::string base = slash == std::string::npos ? word : word.substr(slash + 1);
    const std::string own = runtime::join_path(x_context.programs, base);
    if (!x_context.programs.empty() && x_context.runtime.files.exists(own)) {
        return own;
    }
    return slash != std::string::npos && !x_context.runtime.files.exists(word) ? base : word;
}

Status PodRun::prepare(Container& container, ContainerCommand& command) {
    const VolumePlaces places{pod_directory(x_context, x_key), x_context.directory + "/volumes"};
    x_directories = TRY(volume_directories(*x_pod, places, x_context.core.store()));
    PodView of_files = view();
    for (const std::unique_ptr<Container>& one : x_all) {
        of_files.mounts.merge(container_mounts(*one->spec, x_directories));
    }
    const PodSources sources = sources_of(x_context.core.store(), x_key.name_space);
    TRY(fill_volumes(x_context.runtime.files, *x_pod, x_directories, of_files, sources));
    PodView own = view();
    own.mounts = container_mounts(*container.spec, x_directories);
    Json shown = *x_pod;
    shown["status"]["podIP"] = x_address;
    shown["status"]["hostIP"] = "127.0.0.1";
    shown["spec"]["nodeName"] = x_context.node_name;
    CommandResult result = container_command(shown, *container.spec, own, sources);
    if (!result.missing.empty()) {
        return fail(Errc::not_found, result.missing);
    }
    command = std::move(result.command);
    command.argv[0] = program_of(command.argv[0]);
    if (x_context.complete_command) {
        TRY(x_context.complete_command(*x_pod, command.argv));
    }
    command.environment.emplace("HOME", places.pod_directory);
    command.environment.emplace("TMPDIR", places.pod_directory);
    TRY(x_context.runtime.files.make_directories(places.pod_directory));
    return x_context.runtime.files.make_directories(x_context.directory + "/logs");
}

void PodRun::launch(Container& container) {
    runtime::Loop& loop = x_context.runtime.loop;
    const std::string& name = container.machine.name();
    if (const Status prepared = prepare(container, container.command); !prepared) {
        tell("Warning", "Failed", "Error: " + prepared.error().message);
        container.machine.on_blocked("CreateContainerConfigError", prepared.error().message,
                                     loop.now());
        return;
    }
    const std::string log = log_path(x_context, x_key, name, false);
    if (x_context.runtime.files.exists(log)) {
        const std::string previous = log_path(x_context, x_key, name, true);
        if (x_context.runtime.files.rename(log, previous)) {
            x_context.marks.rename(log, previous);
        }
    }
    runtime::ProcessOptions options;
    options.argv = container.command.argv;
    options.environment = container.command.environment;
    const WallTime started = loop.wall_now();
    options.environment[kContainerMark] = to_text(ContainerMark{
        x_context.directory, x_uid, name, container.machine.restarts_of_next(), started});
    options.directory = pod_directory(x_context, x_key);
    options.output_path = log;
    const Result<runtime::ProcessId> process =
        x_context.processes.spawn(options, begin_run(container));
    if (!process) {
        log_warning("pods", "{}/{} could not be started: {}", x_key.to_string(), name,
                    process.error().to_string());
        tell("Warning", "Failed", "Error: " + process.error().message);
        container.machine.on_blocked("RunContainerError", process.error().message, loop.now());
        return;
    }
    container.process = *process;
    container.machine.on_started(loop.now(), started);
    log_info("pods", "{}/{} started, pid {}, address {}", x_key.to_string(), name, process->pid,
             x_address);
    tell("Normal", "Started", "Started container " + name);
    if (runs_only_server()) {
        tell("Warning", "ContainersSkipped",
             "The local mode has no images, so it runs no sidecars or init containers");
    }
    begin_probes(container);
}

void PodRun::refresh_files() {
    if (x_directories.empty() || x_stopping) {
        return;
    }
    PodView of_files = view();
    for (const std::unique_ptr<Container>& one : x_containers) {
        of_files.mounts.merge(container_mounts(*one->spec, x_directories));
    }
    const PodSources sources = sources_of(x_context.core.store(), x_key.name_space);
    if (const Status filled =
            fill_volumes(x_context.runtime.files, *x_pod, x_directories, of_files, sources);
        !filled) {
        log_warning("pods", "the files of {} keep their content: {}", x_key.to_string(),
                    filled.error().to_string());
    }
}

void PodRun::begin_probes(Container& container) {
    const Instant now = x_context.runtime.loop.now();
    auto make = [&](const char* field, bool eager) -> std::optional<ProbeMachine> {
        const std::optional<ProbeSpec> spec = read_probe(*container.spec, field);
        return spec ? std::optional(ProbeMachine(*spec, now, eager ? kEagerly : Duration{}))
                    : std::nullopt;
    };
    container.startup = make("startupProbe", true);
    container.readiness = make("readinessProbe", true);
    container.liveness = make("livenessProbe", false);
    container.machine.set_started(!container.startup);
    container.machine.set_ready(!container.startup && !container.readiness);
}

void PodRun::run_probes(Container& container) {
    if (!container.process || container.stopping) {
        return;
    }
    const Instant now = x_context.runtime.loop.now();
    const bool starting = container.startup && !container.machine.started();
    for (ProbeKind kind : {ProbeKind::startup, ProbeKind::readiness, ProbeKind::liveness}) {
        const bool its_time = (kind == ProbeKind::startup) == starting;
        std::optional<ProbeMachine>& one = container.probe(kind);
        if (its_time && one && one->take_turn(now)) {
            ask(container, kind);
        }
    }
}

void PodRun::ask(Container& container, ProbeKind kind) {
    const ProbeSpec& spec = container.probe(kind)->spec();
    auto answer = [self = weak_from_this(), name = container.machine.name(), run = container.run,
                   kind](bool good) {
        if (auto pod = self.lock()) {
            pod->take_answer(name, run, kind, good);
        }
    };
    const runtime::Endpoint at{spec.host.empty() ? x_address : spec.host, spec.port};
    if (spec.kind == ProbeSpec::Kind::exec) {
        ask_exec(container, spec, answer);
    } else if (spec.kind == ProbeSpec::Kind::tcp) {
        x_context.runtime.network.connect(
            at, spec.timeout, [answer](const Result<std::unique_ptr<runtime::Stream>>& stream) {
                answer(stream.has_value());
            });
    } else {
        ask_http(at, spec, answer);
    }
}

// As a kubelet, it opens a connection for each probe, does not ask who the server is, and ignores a long body.
void PodRun::ask_http(const runtime::Endpoint& at, const ProbeSpec& spec,
                      std::function<void(bool)> answer) {
    const std::string url = (spec.tls ? "https://" : "http://") + at.to_string();
    std::unique_ptr<runtime::UrlClient>& client = x_clients[{url, spec.timeout}];
    if (!client) {
        const runtime::UrlClientOptions options{
            .base_url = url,
            .tls = spec.tls ? tls::https_layer({.accepts_any_server = true}) : nullptr,
            .pool = {.connections_max = 4, .connect_timeout = spec.timeout, .idle_max = 0s},
            .silence_max = spec.timeout,
            .time_max = spec.timeout,
            .response_bytes_max = 10 << 10};
        client = std::make_unique<runtime::UrlClient>(x_context.runtime.loop,
                                                      x_context.runtime.network, options);
    }
    const std::string target = (spec.path.starts_with('/') ? "" : "/") +
                               runtime::percent_encode(spec.path, "/?%:@!$&'()*+,;=");
    client->request({.headers = {{":path", target},
                                 {"user-agent", "kube-probe/1.30"},
                                 {"connection", "close"}}},
                    [answer = std::move(answer)](const Result<runtime::HttpResponse>& response) {
                        const int status = response ? response->status : response.error().peer_code;
                        answer(status >= 200 && status < 400);
                    });
}

void PodRun::ask_exec(Container& container, const ProbeSpec& spec,
                      std::function<void(bool)> answer) {
    runtime::ProcessOptions options;
    PodView own = view();
    own.mounts = container_mounts(*container.spec, x_directories);
    for (const std::string& word : spec.command) {
        options.argv.push_back(
            localized(expand_variables(word, container.command.environment), own));
    }
    if (options.argv.empty()) {
        answer(false);
        return;
    }
    options.argv[0] = program_of(options.argv[0]);
    options.environment = container.command.environment;
    options.directory = pod_directory(x_context, x_key);
    auto timer = std::make_shared<runtime::TimerId>(runtime::TimerId::none);
    runtime::Loop& loop = x_context.runtime.loop;
    const Result<runtime::ProcessId> process =
        x_context.processes.spawn(options, [answer, timer, &loop](const runtime::ProcessEnd& end) {
            loop.cancel(*timer);
            answer(end.known && end.signal == 0 && end.exit_code == 0);
        });
    if (!process) {
        answer(false);
        return;
    }
    *timer = kill_after(spec.timeout, *process);
}

void PodRun::take_answer(const std::string& name, std::uint64_t run, ProbeKind kind, bool good) {
    Container* container = find(name);
    if (container == nullptr || container->run != run || !container->process) {
        return;
    }
    std::optional<ProbeMachine>& one = container->probe(kind);
    if (!one) {
        return;
    }
    const ProbeMachine::Verdict verdict = one->on_answer(good, x_context.runtime.loop.now());
    if (!good && one->counted()) {
        const char* which = kind == ProbeKind::startup     ? "Startup"
                            : kind == ProbeKind::readiness ? "Readiness"
                                                           : "Liveness";
        tell("Warning", "Unhealthy", fmt::format("{} probe of container {} failed", which, name));
    }
    if (kind == ProbeKind::readiness && verdict != ProbeMachine::Verdict::undecided) {
        container->machine.set_ready(verdict == ProbeMachine::Verdict::passing);
    } else if (kind == ProbeKind::startup && verdict == ProbeMachine::Verdict::passing) {
        container->machine.set_started(true);
        container->machine.set_ready(!container->readiness);
    } else if (kind != ProbeKind::readiness && verdict == ProbeMachine::Verdict::failing &&
               !container->stopping) {
        log_warning("pods", "{}/{} fails its {} probe and is restarted", x_key.to_string(), name,
                    kind == ProbeKind::startup ? "startup" : "liveness");
        stop(*container, std::chrono::seconds(kube::number_at(
                             *x_pod, {"spec", "terminationGracePeriodSeconds"}, 30)));
    }
    advance();
}

}  // namespace millrace::kube_operator::local
