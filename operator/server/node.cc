#include "operator/server/node.h"

#include <nlohmann/json.hpp>

#include "lib/base/check.h"
#include "lib/base/log.h"
#include "operator/kube/acting_client.h"
#include "operator/kube/json_text.h"
#include "operator/server/touched_keys.h"

namespace millrace::kube_operator::server {
namespace {

constexpr const char* kComponent = "millrace-operator";
constexpr Duration kAfterTopicChange = 200ms;  // for brokers to learn of it, and more to come

}  // namespace

Node::Node(runtime::Runtime runtime, kube::Client& client, runtime::Metrics& metrics,
           NodeOptions options)
    : x_runtime(runtime),
      x_metrics(metrics),
      x_options(std::move(options)),
      x_client(make_acting_client(runtime.loop, client, metrics, x_options.may_act,
                                  [this] { ++x_requests; })),
      x_definitions(runtime.loop, *x_client, x_options.definitions),
      x_caches(runtime.loop, *x_client, x_options.namespaces, x_options.watches_secrets),
      x_events(runtime.loop, *x_client, kComponent),
      x_applier(*x_client, x_caches, x_events),
      x_probe(runtime.loop, runtime.network),
      x_links(runtime),
      x_key(runtime.loop, *x_client, x_options.key),
      x_watches(runtime,
                [this](const kube::ObjectName& cluster) {
                    x_topic_queue.add_at(WorkKey{Subject::drift, cluster}.to_string(),
                                         x_runtime.loop.now() + kAfterTopicChange);
                    pump_soon();
                }),
      x_machines(runtime.loop, *x_client),
      x_world{{runtime.loop, *x_client, x_caches, x_probe, x_events, x_options.addressing,
               x_options.pod_address},
              x_applier,
              x_links,
              runtime,
              x_key,
              x_rolls,
              x_options.default_image,
              x_options.config_check,
              x_options.may_act,
              x_options.key.name_space,
              x_watches,
              x_machines},
      x_alive(std::make_shared<int>(0)) {
    x_world.key_secret = x_options.key.name;
    x_world.platform_user_ids = x_options.platform_user_ids;
    x_world.has_default_bucket = x_options.has_default_bucket;
    x_world.network = x_options.network;
    x_world.key_lane = runtime.disk.new_lane();
    x_world.planners = runtime.disk.new_group("planner", 2);
    x_world.alive = x_alive;
    register_metrics();
}

Node::~Node() {
    x_runtime.loop.cancel(x_timer);
}

void Node::start() {
    // Only ensembles need the key: brokers and topics are looked after without it.
    x_definitions.start([this] {
        x_key.load([this] { pump_soon(); });
        x_caches.start(std::bind_front(&Node::changed, this), [this] { take_synced(); });
    });
}

void Node::take_synced() {
    if (x_caches.unread().empty()) {
        log_info("operator", "all kinds are read; looking after the resources");
    }
    for (const WorkKey& key : std::exchange(x_parked, {})) {
        queue_of(key).add(key.to_string());
    }
    pump_soon();
}

void Node::stop(runtime::Task then) {
    x_stopping = true;
    x_on_stopped = std::move(then);
    pump_soon();
}

Status Node::ready() const {
    if (x_stopping) {
        return fail(Errc::shutting_down, "the operator is stopping");
    }
    if (!x_key.loaded()) {
        return fail(Errc::busy, "the operator's key has not been loaded yet: Secret " +
                                    x_options.key.to_string());
    }
    const std::vector<Caches::Namespace> all = x_caches.namespaces();
    for (const Caches::Namespace& one : all) {
        if (!one.unread_kinds.empty() &&
            (one.problem.empty() || x_caches.unread().size() == all.size())) {
            return fail(Errc::busy, fmt::format("not read yet{}: {}",
                                                one.name.empty() ? "" : " in namespace " + one.name,
                                                one.unread_kinds));
        }
    }
    return {};
}

std::string Node::namespace_problems() const {
    std::string lines;
    for (const Caches::Namespace& one : x_caches.namespaces()) {
        if (!one.problem.empty()) {
            lines += fmt::format("{} cannot be read: {}\n",
                                 one.name.empty() ? "the cluster" : "namespace " + one.name,
                                 one.problem);
        }
    }
    return lines;
}

void Node::changed(const kube::JsonPtr& before, const kube::JsonPtr& after) {
    const std::string kind = kube::text_at(after ? *after : *before, {"kind"});
    x_resource_metrics.take_change(before, after);
    if (!after) {
        x_applier.forget({kind, kube::name_of(*before)});
    }
    if (kind == "Rebalance" && !after) {
        // A run that somebody has deleted must not come back from the last advice.
        for (auto& [cluster, watch] : x_world.loads) {
            if (kube::name_of(*before) == kube::ObjectName{cluster.name_space, watch.advice.run}) {
                watch.advice.run.clear();
            }
        }
    }
    if (kind == "Pod") {
        // What brokers said before a restart must not count as said after it.
        x_probe.outdate();
    }
    if (kind != "KafkaTopic" && kind != "KafkaUser" && kind != "ClusterLink" &&
        kind != "KafkaSchema") {
        x_world.cluster_views.clear();
        x_world.idle.wake(kube::name_of(after ? *after : *before).name_space);
    }
    for (const WorkKey& key : touched_keys(x_caches, before, after)) {
        queue_of(key).add(key.to_string());
    }
    pump_soon();
}

void Node::pump_soon() {
    if (x_pump_posted) {
        return;
    }
    x_pump_posted = true;
    x_runtime.loop.post([this, alive = std::weak_ptr<int>(x_alive)] {
        if (!alive.expired()) {
            x_pump_posted = false;
            pump();
        }
    });
}

void Node::pump() {
    if (x_stopping) {
        if (x_queue.in_work() + x_topic_queue.in_work() == 0 && x_on_stopped) {
            std::exchange(x_on_stopped, nullptr)();
        }
        return;
    }
    for (kube::WorkQueue* queue : {&x_queue, &x_topic_queue}) {
        while (has_room(*queue)) {
            const std::optional<std::string> key = queue->take(x_runtime.loop.now());
            if (!key) {
                break;
            }
            run(*key);
        }
    }
    set_timer();
}

kube::WorkQueue& Node::queue_of(const WorkKey& key) {
    return key.subject == Subject::ensemble || key.subject == Subject::cluster ? x_queue
                                                                               : x_topic_queue;
}

bool Node::has_room(const kube::WorkQueue& queue) const {
    return queue.in_work() < (&queue == &x_queue ? kPassesMax : kTopicPassesMax);
}

void Node::set_timer() {
    x_runtime.loop.cancel(x_timer);
    x_timer = runtime::TimerId::none;
    std::optional<Instant> next;
    for (const kube::WorkQueue* queue : {&x_queue, &x_topic_queue}) {
        const std::optional<Instant> due = queue->next_due();
        if (due && has_room(*queue)) {
            next = std::min(next.value_or(*due), *due);
        }
    }
    if (next) {
        x_timer = x_runtime.loop.run_at(*next, [this] { pump(); });
    }
}

// Gives a key back if its pass cannot begin now.
bool Node::postpone(const WorkKey& key) {
    const Duration pause = x_client->retry_after(key.name.name_space);
    const bool is_parked = awaits_lists(x_caches, key);
    if (!is_parked && pause == Duration()) {
        return false;
    }
    queue_of(key).done(key.to_string());
    if (is_parked) {
        x_parked.insert(key);
    } else {
        queue_of(key).add_at(key.to_string(), x_runtime.loop.now() + pause);
    }
    return true;
}

void Node::run(const std::string& text) {
    const std::optional<WorkKey> key = WorkKey::parse(text);
    CHECK(key.has_value(), "only keys of resources enter the queue");
    if (postpone(*key)) {
        return;
    }
    PassDone done = [this, text, started = x_runtime.loop.now(),
                     alive = std::weak_ptr<int>(x_alive)](PassEnd end) {
        if (!alive.expired()) {
            take_end(text, started, end);
        }
    };
    const auto question = x_world.idle.next_question(*key, x_runtime.loop.now());
    if (!question) {
        run_pass(*key, std::move(done));
        return;
    }
    x_probe.ask({*question}, [this, key = *key,
                              done = std::move(done)](const NodeProbe::Answers& answers) mutable {
        // All checks share one moment, which costs less than waking up for each.
        const Duration late = x_runtime.loop.now().since_start % reconcile::kWhileSettled;
        x_world.idle.is_unchanged(key, answers) ? done({{}, reconcile::kWhileSettled - late})
                                                : run_pass(key, std::move(done));
    });
}

void Node::run_pass(const WorkKey& key, PassDone done) {
    if (key.subject == Subject::ensemble || key.subject == Subject::cluster) {
        x_world.idle.begin_pass(key, x_requests);
        done = [this, key, alive = std::weak_ptr<int>(x_alive),
                done = std::move(done)](PassEnd end) mutable {
            if (!alive.expired()) {
                const bool is_settled = end.status && end.again == reconcile::kWhileSettled;
                const char* kind =
                    key.subject == Subject::cluster ? "KafkaCluster" : "CoordinatorEnsemble";
                x_world.idle.end_pass(key, is_settled ? x_caches.find(kind, key.name) : nullptr,
                                      x_requests, x_runtime.loop.now());
                done(std::move(end));
            }
        };
    }
    // In the order of Subject.
    constexpr std::array kPasses{run_ensemble_pass,  run_cluster_pass, run_topic_pass,
                                 run_user_pass,      run_link_pass,    run_schema_pass,
                                 run_rebalance_pass, run_load_pass,    run_drift_pass};
    static_assert(kPasses.size() == static_cast<std::size_t>(Subject::drift) + 1);
    kPasses.at(static_cast<std::size_t>(key.subject))(x_world, key.name, std::move(done));
}

void Node::take_end(const std::string& text, Instant started, const PassEnd& end) {
    const WorkKey key = *WorkKey::parse(text);
    const std::string kind(name_of(key.subject));
    kube::WorkQueue& queue = queue_of(key);
    x_metrics
        .counter("millrace_operator_reconcile_total", "Passes over resources.",
                 {{"kind", kind}, {"result", end.status ? "ok" : "error"}})
        .add();
    x_metrics
        .histogram("millrace_operator_reconcile_duration_seconds", "How long passes took.",
                   {0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 15, 60}, {{"kind", kind}})
        .observe(x_runtime.loop.now() - started);
    for (const WorkKey& other : end.enqueue) {
        queue_of(other).add(other.to_string());
    }
    if (end.status) {
        queue.done(text);
        if (end.again > Duration{}) {
            queue.add_at(text, x_runtime.loop.now() + end.again);
        }
    } else {
        // A conflict only means that the cache was behind, unless it keeps coming.
        constexpr std::uint32_t kUsualConflicts = 3;
        const Error& error = end.status.error();
        if (error.code == Errc::conflict && queue.failures(text) < kUsualConflicts) {
            log_info("operator", "{}: {}; it is tried again", text, error.message);
        } else {
            log_warning("operator", "{}: {}; it is tried again", text, error.message);
        }
        queue.failed(text, x_runtime.loop.now());
    }
    pump_soon();
}

void Node::register_metrics() {
    const auto depth = [this](const char* state, std::size_t (kube::WorkQueue::*read)() const) {
        x_metrics.gauge_callback(
            "millrace_operator_queue_keys", "Resources in the work queue, by what they wait for.",
            {{"state", state}}, [this, read] {
                return static_cast<double>((x_queue.*read)() + (x_topic_queue.*read)());
            });
    };
    depth("ready", &kube::WorkQueue::ready);
    depth("waiting", &kube::WorkQueue::waiting);
    depth("in_work", &kube::WorkQueue::in_work);
    x_metrics.family_callback(
        runtime::MetricKind::gauge, "millrace_operator_namespace_ready",
        "1 if the operator can read a watched namespace; * stands for all namespaces.", [this] {
            std::vector<runtime::MetricSample> samples;
            for (const Caches::Namespace& one : x_caches.namespaces()) {
                // An operator that stands by has not tried, and says nothing.
                if (one.unread_kinds.empty() || !one.problem.empty()) {
                    samples.push_back({{{"watched_namespace", one.name.empty() ? "*" : one.name}},
                                       one.problem.empty() ? 1.0 : 0.0});
                }
            }
            return samples;
        });
    x_metrics.counter_callback("millrace_operator_events_total", "Events written.", {},
                               [this] { return static_cast<double>(x_events.written()); });
    x_metrics.counter_callback("millrace_operator_events_dropped_total",
                               "Events left out because there were too many.", {},
                               [this] { return static_cast<double>(x_events.dropped()); });
}

}  // namespace millrace::kube_operator::server
