#include "operator/local/kubelet/pod_run.h"

#include <csignal>
#include <nlohmann/json.hpp>

#include "lib/base/log.h"
#include "operator/api/node_templates.h"
#include "operator/kube/json_text.h"
#include "operator/local/apiserver/object_meta.h"
#include "operator/local/kubelet/log_reader.h"
#include "operator/local/kubelet/pod_container.h"
#include "operator/local/kubelet/pod_status.h"

namespace millrace::kube_operator::local {
namespace {

using Json = nlohmann::json;

RestartPolicy policy_of(const Json& pod) {
    const std::string policy = text_at(pod, {"spec", "restartPolicy"});
    return policy == "Never"       ? RestartPolicy::never
           : policy == "OnFailure" ? RestartPolicy::on_failure
                                   : RestartPolicy::always;
}

ContainerEnd end_of(const runtime::ProcessEnd& end, WallTime now) {
    constexpr int kSignalBase = 128;
    ContainerEnd out;
    out.finished = now;
    if (!end.known) {
        // Only the parent hears how a process ended, and that was an earlier run of this program.
        out.exit_code = kSignalBase + SIGKILL;
        out.reason = "ContainerStatusUnknown";
        return out;
    }
    out.signal = end.signal;
    out.exit_code = end.signal != 0 ? kSignalBase + end.signal : end.exit_code;
    out.reason = out.exit_code == 0 ? "Completed" : "Error";
    return out;
}

}  // namespace

std::string pod_directory(const PodContext& context, const ObjectKey& pod) {
    return fmt::format("{}/pods/{}_{}", context.directory, pod.name_space, pod.name);
}

std::string log_path(const PodContext& context, const ObjectKey& pod, const std::string& container,
                     bool previous) {
    return fmt::format("{}/logs/{}_{}_{}{}.log", context.directory, pod.name_space, pod.name,
                       container, previous ? ".previous" : "");
}

void remove_directory(runtime::FileSystem& files, const std::string& directory) {
    if (const Status removed = files.exists(directory) ? files.remove_tree(directory) : Status();
        !removed) {
        log_warning("pods", "{} could not be removed: {}", directory, removed.error().to_string());
    }
}

PodRun::PodRun(PodContext& context, ObjectKey key, JsonPtr pod, std::function<void()> on_over)
    : x_context(context),
      x_key(std::move(key)),
      x_pod(std::move(pod)),
      x_uid(text_at(*x_pod, {"metadata", "uid"})),
      x_on_over(std::move(on_over)),
      x_address(context.addresses.address_of(x_key.name_space, x_key.name)),
      x_started(context.runtime.loop.wall_now()) {
    add_containers();
}

PodRun::~PodRun() {
    x_context.runtime.loop.cancel(x_timer);
    for (const std::unique_ptr<Container>& container : x_all) {
        x_context.runtime.loop.cancel(container->kill_timer);
    }
}

// Sidecars and init containers are written for their own images, and could harm this machine.
bool PodRun::runs_only_server() const {
    const Json& metadata = value_at(*x_pod, {"metadata"});
    return text_at(metadata, {"labels", "app.kubernetes.io/managed-by"}) == "millrace-operator" &&
           value_at(metadata, {"annotations"}).contains(api::kAnnotationDefaultContainer);
}

void PodRun::add_containers() {
    const RestartPolicy policy = policy_of(*x_pod);
    const RestartPolicy init =
        policy == RestartPolicy::never ? RestartPolicy::never : RestartPolicy::on_failure;
    for (const Json& spec : value_at(*x_pod, {"spec", "initContainers"})) {
        x_all.push_back(std::make_unique<Container>(text_at(spec, {"name"}), init,
                                                    std::make_shared<const Json>(spec)));
    }
    if (runs_only_server()) {
        x_all.clear();
    }
    const std::size_t init_count = x_all.size();
    for (const Json& spec : value_at(*x_pod, {"spec", "containers"})) {
        x_all.push_back(std::make_unique<Container>(text_at(spec, {"name"}), policy,
                                                    std::make_shared<const Json>(spec)));
        if (runs_only_server()) {
            break;
        }
    }
    x_init = std::span(x_all).first(init_count);
    x_containers = std::span(x_all).subspan(init_count);
}

PodRun::Container* PodRun::find(const std::string& name) {
    for (const std::unique_ptr<Container>& container : x_all) {
        if (container->machine.name() == name) {
            return container.get();
        }
    }
    return nullptr;
}

bool PodRun::running(const std::string& container) const {
    return std::ranges::any_of(x_containers, [&container](const auto& one) {
        return one->machine.name() == container &&
               one->machine.phase() == ContainerMachine::Phase::running;
    });
}

bool PodRun::has_begun() const {
    return std::ranges::any_of(x_containers, [](const auto& one) { return one->run > 0; });
}

PodView PodRun::view() const {
    PodView out;
    out.address = x_address;
    out.resolve = [this](const std::string& name_space, const std::string& pod) {
        return x_context.addresses.address_of(name_space, pod);
    };
    return out;
}

void PodRun::start() {
    for (const std::unique_ptr<Container>& container : x_containers) {
        adopt(*container);
    }
    if (text_at(*x_pod, {"spec", "nodeName"}).empty()) {
        const WriteRequest request =
            x_context.core.own_write(x_key, x_context.runtime.loop.wall_now());
        const Json binding = {{"spec", {{"nodeName", x_context.node_name}}}};
        if (!x_context.core.writer().patch(request, PatchKind::merge, binding)) {
            log_debug("pods", "{} went away before it was started", x_key.to_string());
        }
    }
    advance();
}

void PodRun::adopt(Container& container) {
    runtime::Loop& loop = x_context.runtime.loop;
    const std::string& name = container.machine.name();
    const auto survivor = x_context.survivors.extract({x_uid, name});
    if (!survivor.empty()) {
        const auto& [process, mark] = survivor.mapped();
        if (x_context.processes.adopt(process, begin_run(container))) {
            container.process = process;
            container.machine.on_adopted(mark.restarts, loop.now(), mark.started);
            // Its files may have changed meanwhile, and commands of probes want its environment.
            if (const Status prepared = prepare(container, container.command); !prepared) {
                log_warning("pods", "{}/{} goes on with the files it has: {}", x_key.to_string(),
                            name, prepared.error().to_string());
            }
            begin_probes(container);
            log_info("pods", "{}/{} is running since an earlier start, pid {}", x_key.to_string(),
                     name, process.pid);
            return;
        }
    }
    const std::optional<EarlierRun> earlier = earlier_run(value_at(*x_pod, {"status"}), name);
    if (earlier) {
        ++container.run;
        container.machine.on_adopted(earlier->restarts, loop.now(), earlier->started);
        container.machine.on_ended(end_of({.known = false}, loop.wall_now()), loop.now());
    }
}

void PodRun::update(JsonPtr pod) {
    const bool has_new_annotations = value_at(*pod, {"metadata", "annotations"}) !=
                                     value_at(*x_pod, {"metadata", "annotations"});
    x_pod = std::move(pod);
    if (!is_being_deleted(*x_pod)) {
        if (has_new_annotations) {
            for (const std::unique_ptr<Container>& container : x_all) {
                container->machine.on_pod_changed(x_context.runtime.loop.now());
            }
            advance();
        }
        return;
    }
    const std::int64_t grace =
        kube::number_at(*x_pod, {"metadata", "deletionGracePeriodSeconds"}, 30);
    if (!x_stopping) {
        log_info("pods", "{} is being deleted, grace {} s", x_key.to_string(), grace);
        tell("Normal", "Killing", "Stopping the containers of pod " + x_key.name);
    }
    x_stopping = true;
    stop_all(std::chrono::seconds(grace));
    advance();
}

void PodRun::abandon() {
    x_abandoned = true;
    x_stopping = true;
    stop_all(Duration{});
    advance();
}

void PodRun::shut_down(std::function<void()> then) {
    x_on_shut_down = std::move(then);
    x_abandoned = true;
    x_stopping = true;
    stop_all(std::chrono::seconds(
        kube::number_at(*x_pod, {"spec", "terminationGracePeriodSeconds"}, 30)));
    end_if_over();
}

void PodRun::stop_all(Duration grace) {
    for (const std::unique_ptr<Container>& container : x_all) {
        container->machine.stop();
        stop(*container, grace);
    }
}

void PodRun::stop(Container& container, Duration grace) {
    if (!container.process) {
        return;
    }
    const runtime::ProcessId process = *container.process;
    if (!std::exchange(container.stopping, true) && grace > Duration{}) {
        [[maybe_unused]] const Status sent = x_context.processes.signal(process, SIGTERM);
    }
    x_context.runtime.loop.cancel(container.kill_timer);
    if (grace <= Duration{}) {
        [[maybe_unused]] const Status sent = x_context.processes.signal(process, SIGKILL);
        return;
    }
    container.kill_timer = kill_after(grace, process);
}

runtime::TimerId PodRun::kill_after(Duration delay, runtime::ProcessId process) {
    return x_context.runtime.loop.run_after(delay, [self = weak_from_this(), process] {
        if (auto pod = self.lock()) {
            [[maybe_unused]] const Status sent = pod->x_context.processes.signal(process, SIGKILL);
        }
    });
}

std::function<void(const runtime::ProcessEnd&)> PodRun::begin_run(Container& container) {
    return [self = weak_from_this(), name = container.machine.name(),
            run = ++container.run](const runtime::ProcessEnd& end) {
        if (auto pod = self.lock()) {
            pod->on_end(name, run, end);
        }
    };
}

void PodRun::on_end(const std::string& name, std::uint64_t run, const runtime::ProcessEnd& end) {
    Container* container = find(name);
    if (container == nullptr || container->run != run) {
        return;
    }
    log_info("pods", "{}/{} ended: {}", x_key.to_string(), name, end.to_string());
    x_context.runtime.loop.cancel(container->kill_timer);
    container->process.reset();
    container->stopping = false;
    container->startup.reset();
    container->readiness.reset();
    container->liveness.reset();
    ContainerEnd ended = end_of(end, x_context.runtime.loop.wall_now());
    const bool shows_log =
        text_at(*container->spec, {"terminationMessagePolicy"}) == "FallbackToLogsOnError";
    if (ended.exit_code != 0 && shows_log) {
        ended.message =
            last_words(x_context.runtime.files, log_path(x_context, x_key, name, false));
    }
    container->machine.on_ended(std::move(ended), x_context.runtime.loop.now());
    const std::optional<Instant> next = container->machine.next_start();
    if (next && *next > x_context.runtime.loop.now()) {
        tell("Warning", "BackOff",
             fmt::format("Back-off restarting failed container {} in pod {}", name, x_key.name));
    }
    advance();
}

PodRun::Container* PodRun::next_init() {
    for (const std::unique_ptr<Container>& one : x_init) {
        const bool finished = one->machine.phase() == ContainerMachine::Phase::ended &&
                              one->machine.last_end() && one->machine.last_end()->exit_code == 0;
        if (!finished) {
            return one.get();
        }
    }
    return nullptr;
}

void PodRun::start_due() {
    const Instant now = x_context.runtime.loop.now();
    // A pod whose containers run already, since an earlier start of this program, has been initialized.
    Container* init = has_begun() ? nullptr : next_init();
    if (init != nullptr) {
        if (init->machine.wants_start(now)) {
            launch(*init);
        }
        return;
    }
    for (const std::unique_ptr<Container>& container : x_containers) {
        if (container->machine.wants_start(now)) {
            launch(*container);
        }
    }
}

void PodRun::advance() {
    if (x_over) {
        return;
    }
    if (!x_stopping) {
        start_due();
    }
    for (const std::unique_ptr<Container>& container : x_containers) {
        run_probes(*container);
    }
    if (!x_abandoned) {
        publish();
    }
    plan_next();
    end_if_over();
}

void PodRun::publish() {
    PodState state;
    for (const std::unique_ptr<Container>& one : x_init) {
        state.init_containers.push_back(&one->machine);
    }
    for (const std::unique_ptr<Container>& one : x_containers) {
        state.containers.push_back(&one->machine);
    }
    state.initialized = next_init() == nullptr || has_begun();
    state.address = x_address;
    const Json& before = value_at(*x_pod, {"status"});
    const std::string started = text_at(before, {"startTime"});
    state.started = x_started;
    Json status = pod_status(*x_pod, state, before, x_context.runtime.loop.wall_now());
    if (!started.empty()) {
        status["startTime"] = started;
    }
    std::string text = kube::to_text(status);
    if (text == x_published) {
        return;
    }
    x_published = std::move(text);
    const WriteRequest request =
        x_context.core.own_write(x_key, x_context.runtime.loop.wall_now(), "status");
    const ApiResult<JsonPtr> stored = x_context.core.writer().patch(
        request, PatchKind::merge, Json{{"status", std::move(status)}});
    if (stored && text_at(**stored, {"metadata", "uid"}) == x_uid) {
        x_pod = *stored;
    }
}

void PodRun::tell(const char* type, const char* reason, const std::string& message) {
    const WallTime now = x_context.runtime.loop.wall_now();
    const std::string name =
        fmt::format("{}.{:016x}", x_key.name, std::hash<std::string>()(x_uid + reason + message));
    const WriteRequest request = x_context.core.own_write({"events", x_key.name_space, name}, now);
    if (const JsonPtr before = x_context.core.store().find(request.key())) {
        const Json again = {{"count", kube::number_at(*before, {"count"}) + 1},
                            {"lastTimestamp", to_iso8601(now)}};
        [[maybe_unused]] const ApiResult<JsonPtr> counted =
            x_context.core.writer().patch(request, PatchKind::merge, again);
        return;
    }
    Json event = {{"type", type},
                  {"reason", reason},
                  {"message", message},
                  {"count", 1},
                  {"firstTimestamp", to_iso8601(now)},
                  {"lastTimestamp", to_iso8601(now)},
                  {"reportingComponent", "millrace-local"}};
    event["metadata"] = {{"name", name}, {"namespace", x_key.name_space}};
    event["source"] = {{"component", "millrace-local"}, {"host", x_context.node_name}};
    event["involvedObject"] = {{"apiVersion", "v1"},
                               {"kind", "Pod"},
                               {"name", x_key.name},
                               {"namespace", x_key.name_space},
                               {"uid", x_uid}};
    // A namespace that is being deleted takes no Events, which is as good.
    [[maybe_unused]] const ApiResult<JsonPtr> made =
        x_context.core.writer().create(request, std::move(event));
}

void PodRun::plan_next() {
    std::optional<Instant> next;
    auto consider = [&next](std::optional<Instant> when) {
        if (when && (!next || *when < *next)) {
            next = when;
        }
    };
    for (const std::unique_ptr<Container>& container : x_all) {
        if (!x_stopping) {
            consider(container->machine.next_start());
        }
        for (const std::optional<ProbeMachine>* one :
             {&container->startup, &container->readiness, &container->liveness}) {
            consider(*one ? (*one)->next() : std::nullopt);
        }
    }
    x_context.runtime.loop.cancel(x_timer);
    x_timer = runtime::TimerId::none;
    if (next) {
        // A container that waits for its turn behind an init container is looked at again a little later.
        const Instant earliest = x_context.runtime.loop.now() + 100ms;
        x_timer = x_context.runtime.loop.run_at(std::max(*next, earliest), [this] { advance(); });
    }
}

void PodRun::end_if_over() {
    const auto runs = [](const auto& one) { return one->process.has_value(); };
    if (x_over || !x_stopping || std::ranges::any_of(x_all, runs)) {
        return;
    }
    x_over = true;
    x_context.runtime.loop.cancel(x_timer);
    if (x_on_shut_down) {
        x_context.runtime.loop.post(std::exchange(x_on_shut_down, nullptr));
        return;
    }
    if (!x_abandoned) {
        const WriteRequest request =
            x_context.core.own_write(x_key, x_context.runtime.loop.wall_now());
        if (!x_context.core.writer().remove(request, {.uid = x_uid, .grace_seconds = 0})) {
            log_debug("pods", "{} was removed by somebody else", x_key.to_string());
        }
    }
    remove_directory(x_context.runtime.files, pod_directory(x_context, x_key));
    x_context.runtime.loop.post(x_on_over);
}

}  // namespace millrace::kube_operator::local
