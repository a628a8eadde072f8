#include "operator/reconcile/topics/plan_schema.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/collections.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/restore_wait.h"
#include "operator/reconcile/model/stop_state.h"

namespace millrace::kube_operator::reconcile {
namespace {

constexpr std::int64_t kNoSubject = 40401;
constexpr std::int64_t kSubjectDeleted = 40404;
constexpr std::int64_t kNoSubjectConfig = 40408;
constexpr std::int64_t kIncompatibleSchema = 40901;
constexpr std::int64_t kRegistryReadOnly = 42205;
constexpr std::int64_t kStillReferenced = 42206;

api::Condition schema_failure(const SchemaAnswer& answer) {
    if (const auto& missing = answer.missing_reference) {
        const std::string version =
            missing->version ? fmt::format("version {}", *missing->version) : "the latest version";
        return not_ready(
            "ReferenceMissing",
            fmt::format(
                "Invalid schema: the reference {:.900} names {} of the subject '{:.900}', which does not exist",
                missing->name, version, missing->subject));
    }
    const std::int64_t code = answer.error_code;
    const char* reason = "RegistryUnreachable";
    if (code == kIncompatibleSchema || code == 409) {
        reason = "Incompatible";
    } else if (code == kRegistryReadOnly) {
        reason = "RegistryReadOnly";
    } else if (code == kStillReferenced) {
        reason = "StillReferenced";
    } else if (code / 100 == 422 || code == 413) {
        reason = "SchemaRefused";
    }
    return not_ready(reason, fmt::format("{:.2000}", answer.message));
}

// Why the resource may not act on its subject. It can then be deleted without a trace.
std::optional<api::Condition> schema_denial(const SchemaInput& input) {
    const api::KafkaSchema& schema = input.schema;
    if (!input.cluster || input.cluster->metadata.deleting()) {
        return not_ready("ClusterMissing",
                         fmt::format("there is no {} in a namespace that this operator watches",
                                     cluster_title(schema)));
    }
    if (!input.access.refusal.empty()) {
        return not_ready("NotAllowed", input.access.refusal);
    }
    if (!input.access.owner.empty()) {
        return not_ready("SubjectOwned",
                         fmt::format("subject {} belongs to KafkaSchema {}; choose another "
                                     "spec.subject, or delete one of the two resources",
                                     schema.subject(), input.access.owner));
    }
    if (!input.cluster->spec.registry.is_wanted()) {
        return not_ready("RegistryMissing",
                         cluster_title(schema) + " has no registry; set its spec.registry");
    }
    return restore_wait(*input.cluster);
}

// Each step returns the condition Ready if the pass ends with it, and nothing if it goes on.
class SchemaSteps {
 public:
    using End = std::optional<api::Condition>;

    SchemaSteps(const SchemaInput& input, SchemaPlan& plan)
        : x_input(input), x_schema(input.schema), x_plan(plan) {}

    api::Condition run(const api::KafkaCluster& cluster) {
        if (const End end = wait_for(cluster)) {
            return *end;
        }
        if (const End end = check_subject()) {
            return *end;
        }
        if (x_schema.metadata.deleting()) {
            return remove();
        }
        if (const std::string refusal = reference_refusal(cluster, x_schema); !refusal.empty()) {
            return not_ready("NotAllowed", refusal);
        }
        // IDs that were given out here would name other schemas than those of the mirrored records.
        if (!x_input.expected_from.empty()) {
            return not_ready(
                "WaitingForLink",
                fmt::format(
                    "link {} has not brought the topic {} yet; if its source has "
                    "none, set the link's spec.schemas to false, and keep it out of spec.topics",
                    x_input.expected_from, api::kSchemasTopic));
        }
        x_plan.status.subject = x_schema.subject();
        const End end = set_level();
        return end ? *end : add_version();
    }

 private:
    // Goes on if the request has succeeded, or has failed with one of the codes.
    End ask(SchemaRequest request, std::initializer_list<std::int64_t> harmless = {}) {
        const SchemaAnswer* answer = find_value(x_input.answers, request);
        if (answer == nullptr) {
            x_plan.request = request;
            return not_ready("WaitingForRegistry", "the registry has not answered yet");
        }
        const bool goes_on =
            answer->error_code == 0 || std::ranges::count(harmless, answer->error_code) > 0;
        return goes_on ? End() : schema_failure(*answer);
    }

    End wait_for(const api::KafkaCluster& cluster) const {
        if (cluster.spec.paused) {
            return not_ready("Paused", cluster_title(x_schema) + " is paused");
        }
        if (End wait = stop_wait(cluster); wait || x_input.is_registry_serving) {
            return wait;
        }
        return not_ready("WaitingForRegistry",
                         fmt::format("the registry or the brokers do not serve; see {}",
                                     cluster_title(x_schema)));
    }

    End check_subject() {
        if (!x_input.access.unread.empty()) {
            if (End end = ask(SchemaRequest::find_subject, {kNoSubject})) {
                return end;
            }
            if (x_input.answers.at(SchemaRequest::find_subject).error_code == 0) {
                return not_ready("NamespaceUnread", unread_message("subject " + x_schema.subject(),
                                                                   x_input.access.unread));
            }
        }
        if (End end = ask(SchemaRequest::read_config, {kNoSubject, kNoSubjectConfig})) {
            return end;
        }
        // The operator has all rights, and an alias could lead it to the subject of another team.
        if (const std::string& alias = x_input.answers.at(SchemaRequest::read_config).alias;
            !alias.empty()) {
            if (x_schema.metadata.deleting()) {
                x_plan.finalizer = false;
            }
            return not_ready(
                "NotAllowed",
                fmt::format("the subject is an alias of {:.1024}; declare that one", alias));
        }
        return {};
    }

    api::Condition remove() {
        if (const End end = ask(SchemaRequest::delete_subject, {kNoSubject, kSubjectDeleted})) {
            return *end;
        }
        x_plan.finalizer = false;
        return {};
    }

    // A level that somebody else has set stays, unless the spec has one.
    End set_level() {
        const std::string& wanted = x_schema.spec.compatibility;
        const std::string& present = x_input.answers.at(SchemaRequest::read_config).level;
        if (wanted != present && (!wanted.empty() || present == x_schema.status.compatibility)) {
            if (End end =
                    ask(wanted.empty() ? SchemaRequest::clear_config : SchemaRequest::set_level)) {
                return end;
            }
        }
        x_plan.status.compatibility = wanted;
        return {};
    }

    api::Condition add_version() {
        if (const End end = ask(SchemaRequest::add_version)) {
            return *end;
        }
        const SchemaAnswer& own = x_input.answers.at(SchemaRequest::add_version);
        x_plan.status.id = own.id;
        x_plan.status.version = own.version;
        if (const End end = ask(SchemaRequest::read_latest)) {
            return *end;
        }
        const std::int64_t latest =
            std::max(own.version, x_input.answers.at(SchemaRequest::read_latest).version);
        x_plan.status.latest_version = latest;
        if (latest != own.version) {
            return not_ready(
                "NotLatest",
                fmt::format("the text is version {} of the subject, but clients that ask for the "
                            "latest get version {}; declare that text or a new one, or soft-delete "
                            "the later versions",
                            own.version, latest));
        }
        return condition("Ready", true, "Registered",
                         fmt::format("version {} has the id {}", own.version, own.id));
    }

    const SchemaInput& x_input;
    const api::KafkaSchema& x_schema;
    SchemaPlan& x_plan;
};

}  // namespace

SchemaPlan plan_schema(const SchemaInput& input) {
    const api::KafkaSchema& schema = input.schema;
    const api::Metadata& metadata = schema.metadata;
    SchemaPlan plan{.status = schema.status};
    const std::optional<api::Condition> denial = schema_denial(input);
    // A resource whose text was never accepted deletes nothing.
    const bool deletes = schema.spec.deletion_policy == "Delete" && !denial &&
                         (!metadata.deleting() || schema.status.id.has_value());
    const bool is_held = std::ranges::count(metadata.finalizers, kSchemaFinalizer) > 0;
    if (metadata.deleting() && !is_held) {
        return plan;
    }
    if (deletes != is_held) {
        plan.finalizer = deletes;
        return plan;
    }
    if (!input.access.owner.empty()) {
        plan.status = {.conditions = schema.status.conditions};
    }
    api::Condition ready = input.cluster && !denial ? SchemaSteps(input, plan).run(*input.cluster)
                                                    : denial.value_or(api::Condition());
    if (metadata.deleting()) {
        ready.message += "; to keep the subject, set spec.deletionPolicy to Retain";
    }
    // No watch shows what happens in the registry.
    const bool ends_soon =
        ready.reason == "ReferenceMissing" || ready.reason == "StillReferenced" ||
        ready.reason == "RegistryUnreachable" || ready.reason == "WaitingForRegistry" ||
        ready.reason == "WaitingForLink" || ready.reason == "RegistryReadOnly";
    plan.again = ends_soon ? 3s : 60s;
    plan.status.observed_generation = metadata.generation;
    stamp(plan.status.conditions, ready, metadata.generation, input.now);
    return plan;
}

}  // namespace millrace::kube_operator::reconcile
