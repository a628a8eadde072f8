#include "operator/importer/strimzi/pods.h"

#include <nlohmann/json.hpp>

#include "lib/base/text.h"
#include "operator/api/node_templates.h"
#include "operator/importer/strimzi/metadata.h"
#include "operator/kube/json_text.h"
#include "operator/resources/pod_template.h"

namespace millrace::kube_operator::strimzi {
namespace {

using nlohmann::json;

void import_security_context(const Source& context, json& spec) {
    context.move_to(spec, {"podTemplate", "securityContext"});
    if (!context.value().is_object() || context.value().empty()) {
        return;
    }
    if (!context["runAsUser"].exists()) {
        context.note(
            "it is merged with the default, which runs as user 10001; on OpenShift, set "
            "podTemplate.userIds to Platform");
    } else if (context["runAsUser"].value() == 0 && !context["runAsNonRoot"].exists()) {
        spec["podTemplate"]["securityContext"]["runAsNonRoot"] = false;
        context["runAsUser"].note("runAsNonRoot: false was added, so that the pods run as root");
    }
}

// Carries over the variables, volumes or mounts that the operator would accept.
void import_screened(const Source& list, const std::string& field, json& spec) {
    for (const Source& item : list.items()) {
        api::PodTemplate trial;
        if (const json& volumes = kube::value_at(spec, {"podTemplate", "volumes"});
            field == "volumeMounts" && !volumes.is_null()) {
            trial.spec["volumes"] = kube::to_text(volumes);
        }
        trial.spec[field] = kube::to_text(json::array({item.value()}));
        if (const std::string why = resources::screen_template(trial, ""); !why.empty()) {
            item.drop(why);
        } else if (!item.value().empty()) {
            item.move_to(spec["podTemplate"][field].emplace_back(), {});
        }
    }
}

void import_log_level(const Source& logging, json& spec) {
    if (logging["type"].text() != "inline") {
        logging.drop("there is no Log4j; set podTemplate.logLevel");
        return;
    }
    logging["type"].take_text();
    for (const char* root : {"kafka.root.logger.level", "zookeeper.root.logger", "rootLogger.level",
                             "log4j.rootLogger"}) {
        const Source logger = logging["loggers"][root];
        const std::string level = upper_case(split_text(logger.text(), ',').front());
        if (level == "DEBUG" || level == "INFO" || level == "WARN" || level == "ERROR") {
            logger.take_text();
            spec["podTemplate"]["logLevel"] = level;
        }
    }
    for (const std::string& name : logging["loggers"].keys()) {
        logging["loggers"][name].drop_if_unused("servers have one level, podTemplate.logLevel");
    }
}

void import_container(const PodSources& sources, const PodGroup& pods, json& spec) {
    const bool is_zookeeper =
        pods.role == resources::Role::coordinator && sources.section("zookeeperContainer").exists();
    const Source container =
        sources.section(is_zookeeper ? "zookeeperContainer" : "kafkaContainer");
    import_screened(container["env"], "env", spec);
    import_screened(sources.section("pod")["volumes"], "volumes", spec);
    import_screened(container["volumeMounts"], "volumeMounts", spec);
    container["securityContext"].drop(
        "containers always meet the restricted Pod Security Standard; set user and group IDs in "
        "podTemplate.securityContext");
    sources.own["resources"].or_else(sources.shared["resources"]).move_to(spec, {"resources"});
    for (const char* probe : {"livenessProbe", "readinessProbe"}) {
        sources.shared[probe].move_fields({"initialDelaySeconds", "periodSeconds", "timeoutSeconds",
                                           "failureThreshold", "successThreshold"},
                                          spec, {"podTemplate", probe});
    }
    import_log_level(sources.shared["logging"], spec);
    for (const Source& source : {sources.own, sources.shared}) {
        source["jvmOptions"].drop("there is no JVM");
        source["jmxOptions"].drop("there is no JMX; every node serves /metrics");
        source["metricsConfig"].drop(
            "every node serves /metrics; see the chart's monitoring values");
        source["metrics"].drop("every node serves /metrics; see the chart's monitoring values");
        source["image"].drop("it is an image of Strimzi");
    }
}

}  // namespace

void import_placement(const PodSources& sources, json& spec) {
    const Source pod = sources.section("pod");
    import_entries(pod["metadata"]["annotations"], spec, {"podTemplate", "annotations"});
    pod.move_fields({"priorityClassName", "imagePullSecrets", "schedulerName", "hostAliases",
                     "dnsPolicy", "dnsConfig", "hostUsers"},
                    spec, {"podTemplate"});
    sources.pod_field("tolerations").move_to(spec, {"podTemplate", "tolerations"});
    sources.pod_field("affinity")["nodeAffinity"].move_to(
        spec, {"podTemplate", "affinity", "nodeAffinity"});
    import_security_context(pod["securityContext"], spec);
    import_metadata(sources.section("persistentVolumeClaim")["metadata"], spec, {"claimTemplate"});
}

void import_pods(const PodSources& sources, const PodGroup& pods, json& spec) {
    import_placement(sources, spec);
    const Source pod = sources.section("pod");
    import_entries(pod["metadata"]["labels"], spec, {"podTemplate", "labels"});
    for (const char* field : {"affinity", "topologySpreadConstraints"}) {
        json copy;
        sources.pod_field(field).move_to(copy, {});
        if (!copy.is_null()) {
            translate_selectors(sources.pod_field(field), pods, copy);
            spec["podTemplate"][field] = std::move(copy);
        }
    }
    if (const Source grace = pod["terminationGracePeriodSeconds"]; grace.value() == 0) {
        grace.drop("servers need time to shut down cleanly");
    } else {
        grace.move_to(spec, {"podTemplate", "terminationGracePeriodSeconds"});
    }
    import_container(sources, pods, spec);
}

}  // namespace millrace::kube_operator::strimzi
