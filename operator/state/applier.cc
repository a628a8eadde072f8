#include "operator/state/applier.h"

#include <algorithm>
#include <deque>
#include <map>
#include <nlohmann/json.hpp>
#include <tuple>

#include "lib/base/check.h"
#include "lib/base/log.h"
#include "operator/kube/json_text.h"
#include "operator/state/origin_reader.h"
#include "operator/state/resource_reader.h"
#include "operator/state/resource_types.h"

namespace millrace::kube_operator::server {
namespace {

using kube::JsonPtr;
using nlohmann::json;

constexpr std::size_t kMessageMax = 1000;  // the API may repeat the whole object
constexpr std::size_t kNodesAtOnce = 4;

std::string_view node_of(const reconcile::Action& action) {
    if (const auto* pod = std::get_if<reconcile::DeletePod>(&action)) {
        return pod->after.empty() ? pod->name : pod->after;
    }
    if (const auto* resized = std::get_if<reconcile::ResizePod>(&action)) {
        return resized->name;
    }
    if (const auto* patch = std::get_if<reconcile::PatchMetadata>(&action)) {
        return patch->node;
    }
    if (const auto* deleted = std::get_if<reconcile::DeleteObject>(&action)) {
        return deleted->node;
    }
    const auto* object = std::get_if<reconcile::ApplyObject>(&action);
    return object != nullptr ? object->node : std::get<reconcile::Announce>(action).node;
}

// Whether an object was made by an operator for the same cluster or ensemble as the wanted one.
bool is_own(const json& present, const json& wanted) {
    const std::string owner = kube::text_at(controller_of(wanted), {"uid"});
    const auto same_label = [&](std::string_view name) {
        return kube::text_at(present, {"metadata", "labels", name}) ==
               kube::text_at(wanted, {"metadata", "labels", name});
    };
    return (!owner.empty() && kube::text_at(controller_of(present), {"uid"}) == owner) ||
           std::ranges::all_of(std::array{resources::kLabelManagedBy, resources::kLabelCluster,
                                          resources::kLabelRole},
                               same_label);
}

// Whether the API refused only the question: a quota has room once the present pod is gone, and some webhooks answer no dry run.
bool concerns_trial(const std::string& refusal) {
    return refusal.find("exceeded quota") != std::string::npos ||
           refusal.find("support dry run") != std::string::npos;
}

json planned_json(const std::string& text) {
    Result<json> parsed = kube::parse_json(text);
    CHECK(parsed.has_value(), "plans write well-formed JSON");
    return std::move(*parsed);
}

ObjectId id_of(const json& object) {
    return {kube::text_at(object, {"kind"}), kube::name_of(object)};
}

const kube::ResourceType& type_of_object(const json& object) {
    return type_of(kube::text_at(object, {"kind"}), kube::text_at(object, {"apiVersion"}));
}

}  // namespace

struct Applier::Plan {
    JsonPtr about;
    Performed done;
    std::deque<std::vector<reconcile::Action>> waiting;  // by node
    std::size_t under_way = 0;
    std::vector<reconcile::Refusal> refusals;
    Status failure;
};

// The actions of one node, or those that belong to none.
struct Applier::Run {
    JsonPtr about;
    std::vector<reconcile::Action> actions;
    Performed done;
    std::size_t next = 0;
    std::vector<reconcile::Refusal> refusals;
    bool refused_object = false;
    bool missed_pod = false;  // one that was to be deleted had gone or been replaced

    // What comes behind an object may need it. A restart that is refused leaves out only what tells of it.
    bool leaves_out(const reconcile::Action& action) const {
        const bool has_refused = !node_of(action).empty() && !refusals.empty();
        if (missed_pod && std::holds_alternative<reconcile::DeletePod>(action)) {
            return true;
        }
        return has_refused &&
               (refused_object || !std::holds_alternative<reconcile::ApplyObject>(action));
    }
};

struct Applier::StatusRun {
    std::vector<StatusWrite> writes;
    Done done;
    std::size_t next = 0;
};

void Applier::perform(JsonPtr about, std::vector<reconcile::Action> actions, Performed done) {
    auto plan = std::make_shared<Plan>();
    plan->about = std::move(about);
    plan->done = std::move(done);
    std::map<std::string, std::size_t, std::less<>> places;
    for (reconcile::Action& action : actions) {
        const auto [place, is_new] =
            places.emplace(std::string(node_of(action)), plan->waiting.size());
        if (is_new) {
            plan->waiting.emplace_back();
        }
        plan->waiting[place->second].push_back(std::move(action));
    }
    plan->under_way = 1;  // held until all that may begin have begun
    for (std::size_t i = 0; i < kNodesAtOnce; ++i) {
        start_next(plan);
    }
    finish_run(*plan, std::vector<reconcile::Refusal>());
}

// Takes the end of one run; the last one ends the plan.
void Applier::finish_run(Plan& plan, Result<std::vector<reconcile::Refusal>> ended) {
    if (ended) {
        std::ranges::move(*ended, std::back_inserter(plan.refusals));
    } else {
        plan.failure = fail(ended.error());
    }
    if (--plan.under_way > 0) {
        return;
    }
    if (!plan.failure) {
        plan.done(fail(plan.failure.error()));
        return;
    }
    // Runs end in any order, and what is said of them must not change with it.
    std::ranges::sort(plan.refusals, {}, [](const reconcile::Refusal& refusal) {
        return std::tie(refusal.node, refusal.message);
    });
    plan.done(std::move(plan.refusals));
}

void Applier::start_next(const PlanPtr& plan) {
    if (plan->waiting.empty() || !plan->failure) {
        return;
    }
    auto run = std::make_shared<Run>();
    run->about = plan->about;
    run->actions = std::move(plan->waiting.front());
    plan->waiting.pop_front();
    run->done = [this, plan](Result<std::vector<reconcile::Refusal>> ended) {
        if (!ended) {
            plan->failure = fail(ended.error());
        }
        start_next(plan);
        finish_run(*plan, std::move(ended));
    };
    ++plan->under_way;
    step(run);
}

void Applier::refused(const RunPtr& run, const std::string& node, const Error& error) {
    if (error.code == Errc::connection_lost || error.code == Errc::timed_out ||
        error.code == Errc::shutting_down || kube::is_overload(error)) {
        run->done(fail(error));
        return;
    }
    log_warning("apply", "{}: {}", node.empty() ? kube::name_of(*run->about).to_string() : node,
                error.message);
    const bool taken = error.code == Errc::already_exists;
    run->refusals.push_back(
        {node, taken ? "NameTaken" : "ActionFailed", error.message.substr(0, kMessageMax)});
    step(run);
}

// Returns a reply that continues the run. An object that is gone or replaced is not a refusal.
std::function<void(const Result<JsonPtr>&)> Applier::step_after(const RunPtr& run,
                                                                const std::string& node,
                                                                const std::string& failure) {
    return [this, run, node, failure](const Result<JsonPtr>& answer) {
        if (answer || answer.error().code == Errc::not_found ||
            answer.error().code == Errc::conflict) {
            step(run);
        } else {
            refused(run, node, {answer.error().code, failure + ": " + answer.error().message});
        }
    };
}

void Applier::step(const RunPtr& run) {
    while (run->next < run->actions.size()) {
        const reconcile::Action& action = run->actions[run->next++];
        if (run->leaves_out(action)) {
            continue;
        }
        if (const auto* announce = std::get_if<reconcile::Announce>(&action)) {
            const kube::ObjectName pool{kube::name_of(*run->about).name_space, announce->pool};
            const JsonPtr found =
                announce->pool.empty() ? nullptr : x_caches.find("BrokerPool", pool);
            x_events.record(
                found ? *found : *run->about,
                announce->warning ? kube::EventSeverity::warning : kube::EventSeverity::normal,
                announce->reason, announce->message);
        } else if (const auto* object = std::get_if<reconcile::ApplyObject>(&action)) {
            if (apply(run, *object)) {
                return;
            }
        } else if (const auto* deleted = std::get_if<reconcile::DeleteObject>(&action)) {
            delete_object(run, *deleted);
            return;
        } else if (const auto* patch = std::get_if<reconcile::PatchMetadata>(&action)) {
            patch->owner ? adopt(run, *patch) : patch_metadata(run, *patch);
            return;
        } else if (const auto* resized = std::get_if<reconcile::ResizePod>(&action)) {
            resize_pod(run, *resized);
            return;
        } else {
            replace_pod(run, std::get<reconcile::DeletePod>(action));
            return;
        }
    }
    run->done(std::move(run->refusals));
}

bool Applier::is_applied(const std::string& text, const std::vector<JsonPtr>& present) const {
    const json wanted = planned_json(text);
    const ObjectId id = id_of(wanted);
    return std::ranges::any_of(present, [&](const JsonPtr& object) {
        return id_of(*object) == id && x_memory.holds(id, wanted, object.get());
    });
}

// False when there was nothing to send.
bool Applier::apply(const RunPtr& run, const reconcile::ApplyObject& action) {
    const auto wanted = std::make_shared<const json>(planned_json(action.json));
    const ObjectId id = id_of(*wanted);
    const JsonPtr cached = x_caches.find(id.kind, id.name);
    if (x_memory.holds(id, *wanted, cached.get())) {
        return false;
    }
    kube::Client::Reply take = [this, run, wanted, id,
                                node = action.node](const Result<JsonPtr>& stored) {
        if (!stored) {
            run->refused_object = true;
            refused(
                run, node,
                {stored.error().code, fmt::format("{} {} could not be applied: {}", id.kind,
                                                  id.name.to_string(), stored.error().message)});
            return;
        }
        x_memory.applied(id, *wanted, **stored);
        x_caches.assume(*stored);
        step(run);
    };
    if (cached && is_own(*cached, *wanted)) {
        apply_own(wanted, std::move(take));
        return true;
    }
    check_owner(wanted, [this, wanted, take = std::move(take)](const Status& own) mutable {
        own ? apply_own(wanted, std::move(take)) : take(fail(own.error()));
    });
    return true;
}

// The caches hold only what carries our labels: the API is asked whether the name is free. Errors: already_exists, when the object
// was made for something else.
void Applier::check_owner(const JsonPtr& wanted, Done then) {
    x_client.get(type_of_object(*wanted), kube::name_of(*wanted),
                 [wanted, then = std::move(then)](const Result<JsonPtr>& found) mutable {
                     if (found && !is_own(**found, *wanted)) {
                         then(fail(Errc::already_exists,
                                   "there is one already that belongs to something else, and is "
                                   "left as it is; remove it, or choose another name"));
                     } else if (!found && found.error().code != Errc::not_found) {
                         then(fail(found.error()));
                     } else {
                         then({});
                     }
                 });
}

void Applier::apply_own(const JsonPtr& wanted, kube::Client::Reply reply) {
    const kube::ResourceType& type = type_of_object(*wanted);
    x_client.apply(type, wanted, {kube::Subresource::none, false},
                   [this, &type, wanted, reply = std::move(reply)](Result<JsonPtr> stored) mutable {
                       if (stored || stored.error().code != Errc::conflict) {
                           reply(std::move(stored));
                           return;
                       }
                       // It may have been made anew by somebody else in between.
                       check_owner(wanted, [this, &type, wanted, why = stored.error().message,
                                            reply = std::move(reply)](const Status& own) mutable {
                           if (!own) {
                               reply(fail(own.error()));
                               return;
                           }
                           log_warning("apply", "{} {}: taking back fields that others changed: {}",
                                       type.kind, kube::name_of(*wanted).to_string(), why);
                           x_client.apply(type, wanted, {kube::Subresource::none, true},
                                          std::move(reply));
                       });
                   });
}

// Deletes a pod unless the API would refuse the one that is to take its place.
void Applier::replace_pod(const RunPtr& run, const reconcile::DeletePod& pod) {
    if (pod.next.empty()) {
        delete_pod(run, pod);
        return;
    }
    json trial = planned_json(pod.next);
    trial["metadata"]["name"] = pod.name + "-trial";  // pods that are there cannot be changed
    x_client.apply(type_of("Pod"), std::make_shared<const json>(std::move(trial)),
                   {.subresource = kube::Subresource::none, .force = false, .dry_run = true},
                   [this, run, pod](const Result<JsonPtr>& answer) {
                       if (answer || concerns_trial(answer.error().message)) {
                           delete_pod(run, pod);
                           return;
                       }
                       refused(run, pod.name,
                               {answer.error().code,
                                fmt::format("Pod {} is not restarted, since the API would refuse "
                                            "the next one: {}",
                                            pod.name, answer.error().message)});
                   });
}

void Applier::delete_pod(const RunPtr& run, const reconcile::DeletePod& pod) {
    const kube::ObjectName name{kube::name_of(*run->about).name_space, pod.name};
    kube::Client::Reply take = [this, run, name, pod](const Result<JsonPtr>& answer) {
        const bool is_gone = answer || answer.error().code == Errc::not_found;
        // Another of the same name is as good.
        if (!is_gone && answer.error().code != Errc::conflict) {
            refused(run, name.name,
                    {answer.error().code,
                     fmt::format("Pod {} could not be {}: {}", name.to_string(),
                                 pod.evict ? "evicted" : "deleted", answer.error().message)});
            return;
        }
        // Pods that were to go with this one rely on its eviction.
        run->missed_pod = run->missed_pod || !answer;
        if (is_gone && x_caches.find("Pod", name)) {
            x_caches.mark_deleted(pod.uid);
        }
        step(run);
    };
    if (pod.evict) {
        x_client.evict(name, pod.uid, std::move(take));
        return;
    }
    kube::DeleteOptions options;
    options.uid = pod.uid;
    if (pod.force) {
        options.grace_period_seconds = 0;
    }
    x_client.remove(type_of("Pod"), name, options, std::move(take));
}

// The pod's annotations say afterwards what it has, or that it cannot be resized: the API is too old for it, or refuses this change.
void Applier::resize_pod(const RunPtr& run, const reconcile::ResizePod& pod) {
    json resized = planned_json(pod.json);
    resized["metadata"]["uid"] = pod.uid;
    const kube::ObjectName name = kube::name_of(resized);
    const auto finish =
        step_after(run, name.name, fmt::format("Pod {} could not be resized", name.to_string()));
    auto annotate = [this, run, name, pod, finish](const Result<JsonPtr>& answer) {
        json annotations = {{resources::kAnnotationResources, nullptr}};
        if (answer) {
            annotations = {{resources::kAnnotationResources, pod.resources},
                           {resources::kAnnotationHash, pod.settings_hash}};
            x_events.record(*run->about, kube::EventSeverity::normal, "NodeResized",
                            pod.name + " gets its new resources without a restart.");
        } else if (answer.error().code == Errc::not_found ||
                   answer.error().code == Errc::invalid_argument) {
            x_events.record(*run->about, kube::EventSeverity::normal, "ResizeRefused",
                            fmt::format("{} needs a restart for its new resources: {}", pod.name,
                                        answer.error().message.substr(0, kMessageMax)));
        } else {
            finish(answer);
            return;
        }
        const json patch = {
            {"metadata", {{"uid", pod.uid}, {"annotations", std::move(annotations)}}}};
        x_client.merge_patch(type_of("Pod"), name, std::make_shared<const json>(patch),
                             kube::Subresource::none, finish);
    };
    x_client.apply(type_of("Pod"), std::make_shared<const json>(std::move(resized)),
                   {kube::Subresource::resize, true}, std::move(annotate));
}

// The cache may not show yet that the owner is being deleted with --cascade=orphan. An object that
// was adopted in that moment would be deleted with it.
void Applier::adopt(const RunPtr& run, const reconcile::PatchMetadata& patch) {
    const resources::Owner& owner = *patch.owner;
    const auto skip =
        step_after(run, patch.node, fmt::format("{} {} could not be read", owner.kind, owner.name));
    x_client.get(type_of(owner.kind), {kube::name_of(*run->about).name_space, owner.name},
                 [this, run, patch, skip](const Result<JsonPtr>& found) {
                     const bool stays =
                         found && kube::text_at(**found, {"metadata", "uid"}) == patch.owner->uid &&
                         kube::text_at(**found, {"metadata", "deletionTimestamp"}).empty();
                     stays ? patch_metadata(run, patch) : skip(found);
                 });
}

void Applier::patch_metadata(const RunPtr& run, const reconcile::PatchMetadata& patch) {
    const auto finish = step_after(
        run, patch.node, fmt::format("{} {} could not be changed", patch.kind, patch.name));
    x_client.merge_patch(type_of(patch.kind), {kube::name_of(*run->about).name_space, patch.name},
                         merge_patch_of(patch), kube::Subresource::none,
                         [run, finish](const Result<JsonPtr>& answer) {
                             run->refused_object = run->refused_object || !answer;
                             finish(answer);
                         });
}

void Applier::delete_object(const RunPtr& run, const reconcile::DeleteObject& object) {
    const kube::ObjectName name{kube::name_of(*run->about).name_space, object.name};
    x_client.remove(
        type_of(object.kind, object.api_version), name, {.uid = object.uid},
        step_after(run, object.node,
                   fmt::format("{} {} could not be deleted", object.kind, object.name)));
}

void Applier::write_statuses(std::vector<StatusWrite> writes, Done done) {
    next_status(std::make_shared<StatusRun>(std::move(writes), std::move(done)));
}

void Applier::next_status(const std::shared_ptr<StatusRun>& run) {
    if (run->next == run->writes.size()) {
        run->done({});
        return;
    }
    const StatusWrite& write = run->writes[run->next];
    const ObjectId id = id_of(*write.object);
    const std::string version = kube::text_at(*write.object, {"metadata", "resourceVersion"});
    json object = {
        {"apiVersion", kube::text_at(*write.object, {"apiVersion"})},
        {"kind", id.kind},
        {"metadata",
         {{"name", id.name.name}, {"namespace", id.name.name_space}, {"resourceVersion", version}}},
        {"status", planned_json(write.status)}};
    // Nobody else writes statuses: whatever another manager holds of them is a leftover.
    x_client.apply(
        type_of(id.kind), std::make_shared<const json>(std::move(object)),
        {kube::Subresource::status, true}, [this, run, id](const Result<JsonPtr>& stored) {
            if (stored) {
                x_caches.assume_status(*stored);
            }
            if (stored || stored.error().code == Errc::not_found) {
                ++run->next;
                next_status(run);
            } else if (stored.error().code == Errc::conflict) {
                look_again(run, id);
            } else {
                run->done(fail(stored.error().code,
                               fmt::format("status of {} {}: {}", id.kind, id.name.to_string(),
                                           stored.error().message)));
            }
        });
}

// The object is another one than its watch has shown. The status is for it all the same, unless it only has the name of the former one.
void Applier::look_again(const std::shared_ptr<StatusRun>& run, const ObjectId& id) {
    x_client.get(type_of(id.kind), id.name, [this, run](const Result<JsonPtr>& found) {
        JsonPtr& object = run->writes[run->next].object;
        const auto uid = [](const json& of) { return kube::text_at(of, {"metadata", "uid"}); };
        if (!found && found.error().code != Errc::not_found) {
            run->done(fail(found.error()));
            return;
        }
        if (found && uid(**found) == uid(*object)) {
            object = *found;
        } else {
            ++run->next;
        }
        next_status(run);
    });
}

}  // namespace millrace::kube_operator::server
