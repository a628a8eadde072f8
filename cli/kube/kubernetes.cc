// `kubectl millrace` reaches the API server through kubectl, so every kubeconfig and login works.
// `millrace import strimzi` leaves the work to the operator, which knows the resources and YAML.
#include <fmt/format.h>
#include <unistd.h>

#include <array>
#include <cstring>
#include <nlohmann/json.hpp>

#include "cli/frame/command.h"
#include "cli/frame/event_runner.h"
#include "cli/frame/server_process.h"
#include "cli/frame/shell_words.h"
#include "cli/kube/kubectl.h"
#include "cli/kube/local_mode.h"
#include "cli/kube/resource_report.h"
#include "lib/base/json.h"
#include "lib/rebalance/planner.h"

namespace millrace::cli {
namespace {

using nlohmann::json;

constexpr std::array kPluginOptions{
    Option{.name = "namespace", .value = "name", .doc = "As for kubectl.", .letter = 'n'},
    Option{"context", "name", "As for kubectl."},
    Option{"kubeconfig", "file", "As for kubectl."},
    Option{"undo", "", "With drain: allow partitions on the broker again."},
    Option{"leaders", "", "With rebalance: balance only leadership, and move no data."},
    Option{"approve", "revision", "With rebalance: execute this revision of the proposal."},
    Option{"stop", "", "With rebalance: cancel the moves in progress."},
    lettered('o', {"output", "file", "With bundle: the archive to write."}),
};
constexpr Usage kPluginUsage{
    .program = "kubectl millrace",
    .summary =
        "Inspects and operates the clusters in a namespace.\n\n"
        "  status [NAME]      show ensembles and clusters with their nodes and addresses\n"
        "  why [NAME]         explain what is not ready; exits with status 1 if there is anything\n"
        "  roll NAME          safely restart a node, or all nodes of a pool, cluster or ensemble\n"
        "  drain BROKER       move all partitions off a broker, which keeps running\n"
        "  rebalance CLUSTER  propose moves that balance the brokers\n"
        "  bundle             collect resources and logs for a bug report\n\n"
        "NAME may be KIND/NAME.",
    .options = kPluginOptions,
    .operands = "COMMAND [NAME]",
    .examples =
        "  kubectl millrace why kafkatopic/orders -n shop\n"
        "  kubectl millrace roll brokerpool/main\n"
        "  kubectl millrace rebalance demo --approve 1\n",
};

constexpr std::string_view kAnnotationRestart = "millrace.dev/restart";
constexpr Duration kProposalTime = 60s;
constexpr Duration kProposalPause = 500ms;

// Replaces this process with the program.
int become(const Invocation& invocation, std::vector<std::string>& words) {
    ::execv(words.front().c_str(), pointers_to(words).data());
    return failure(invocation,
                   fmt::format("{} cannot be started: {}", words.front(), std::strerror(errno)));
}

class Plugin {
 public:
    Plugin(const Invocation& invocation, const Options& options)
        : x_invocation(invocation), x_options(options) {}

    Result<int> bundle(const std::string& name) {
        if (!name.empty()) {
            return usage_error(x_invocation,
                               "bundle collects the whole namespace and takes no name");
        }
        std::vector<std::string> words{x_invocation.bin_directory + "/millrace", "bundle",
                                       "--kubernetes"};
        for (const char* option : {"namespace", "context", "kubeconfig", "output"}) {
            if (const auto value = x_options.text(option)) {
                words.push_back(fmt::format("--{}={}", option, *value));
            }
        }
        return become(x_invocation, words);
    }

    Result<int> status(const std::string& name) {
        fmt::print("{}", status_text(x_list, with_dependencies(x_list, TRY(find(name)))));
        return exit_ok;
    }

    Result<int> why(const std::string& name) {
        const Resources concerned = with_dependencies(x_list, TRY(find(name)));
        // Not everybody may read Events.
        const std::string text =
            trouble_text(concerned, kubectl({"get", "events"}).value_or(json()));
        fmt::print("{}", text.empty() ? "Everything is ready, and nothing waits.\n" : text);
        return text.empty() ? exit_ok : exit_failed;
    }

    Result<int> roll(const std::string& name) {
        const json& resource = *TRY(
            find_one(name, {"ClusterNode", "BrokerPool", "KafkaCluster", "CoordinatorEnsemble"}));
        const json patch = {
            {"metadata",
             {{"annotations",
               {{kAnnotationRestart, std::to_string(x_runner.loop().wall_now().millis)}}}}}};
        const bool is_node = field_text(resource, "/kind") == "ClusterNode";
        TRY(kubectl({"patch", is_node ? "pod" : type_of(resource),
                     field_text(resource, "/metadata/name"), "--type=merge", "--patch",
                     patch.dump()}));
        fmt::print(
            "{} is restarted as soon as that is safe. Follow it with: kubectl millrace status\n",
            title_of(resource));
        return exit_ok;
    }

    Result<int> drain(const std::string& name) {
        const json& node = *TRY(find_one(name, {"ClusterNode"}));
        if (field_text(node, "/spec/role") != "broker") {
            return fail(Errc::invalid_argument,
                        name + " is a coordinator; only brokers have partitions");
        }
        const json& pool = *TRY(find_one(field_text(node, "/spec/pool"), {"BrokerPool"}));
        const json& id = node["spec"]["nodeId"];
        std::vector<json> ids = pool["spec"].value("drainNodeIds", json::array());
        std::erase(ids, id);
        if (!x_options.has("undo")) {
            ids.push_back(id);
        }
        // The generation guards what others have put into the list meanwhile; the resource version changes with the status too.
        const json steps = {{{"op", "test"},
                             {"path", "/metadata/generation"},
                             {"value", pool["metadata"]["generation"]}},
                            {{"op", "add"}, {"path", "/spec/drainNodeIds"}, {"value", ids}}};
        TRY(patch(pool, steps));
        fmt::print("Broker {} {}. Follow it with: kubectl millrace status\n", id.dump(),
                   x_options.has("undo") ? "may get partitions again" : "is drained");
        return exit_ok;
    }

    Result<int> rebalance(const std::string& name) {
        const std::string cluster =
            field_text(*TRY(find_one(name, {"KafkaCluster"})), "/metadata/name");
        const std::string own = cluster + "-manual";
        const Result<Resources> found = find_resources(x_list, "rebalance/" + own);
        if (x_options.has("approve") || x_options.has("stop")) {
            return found ? steer(*found->front()) : fail(found.error());
        }
        const bool executes = found && field_text(*found->front(), "/status/phase") == "Executing";
        if (found && !executes) {
            TRY(run_kubectl(x_options, {"delete", type_of(*found->front()), own}));
        }
        if (!executes) {
            const json made = {{"apiVersion", "millrace.dev/v1alpha1"},
                               {"kind", "Rebalance"},
                               {"metadata", {{"name", own}}},
                               {"spec",
                                {{"clusterRef", {{"name", cluster}}},
                                 {"mode", x_options.has("leaders") ? "Leaders" : "Full"}}}};
            TRY(run_kubectl(x_options, {"create", "--filename=-"},
                            "printf %s " + quoted_for_shell(made.dump()) + " |"));
        }
        return show_proposal(cluster, own);
    }

 private:
    Result<json> kubectl(std::vector<std::string> words) const {
        words.emplace_back("--output=json");
        json answer = json_or_null(TRY(run_kubectl(x_options, words)));
        if (!answer.is_object()) {
            return fail(Errc::malformed, "kubectl printed no JSON object");
        }
        return answer;
    }

    // With its group: Strimzi has kinds of the same names.
    static std::string type_of(const json& resource) {
        const std::string title = title_of(resource);
        return title.substr(0, title.find('/')) + "s.millrace.dev";
    }

    // change: a merge patch, or the list of a JSON patch.
    Result<json> patch(const json& resource, const json& change) const {
        return kubectl({"patch", type_of(resource), field_text(resource, "/metadata/name"),
                        change.is_array() ? "--type=json" : "--type=merge", "--patch",
                        change.dump()});
    }

    Result<Resources> find(const std::string& name) {
        if (x_list.is_null()) {
            x_list = TRY(kubectl({"get", "millrace"}));
        }
        return find_resources(x_list, name);
    }

    Result<const json*> find_one(const std::string& name, std::vector<std::string_view> kinds) {
        Resources found = TRY(find(name));
        std::erase_if(found, [&kinds](const json* one) {
            return std::ranges::find(kinds, field_text(*one, "/kind")) == kinds.end();
        });
        if (found.size() == 1) {
            return found.front();
        }
        return fail(Errc::invalid_argument,
                    found.empty() ? fmt::format("{} is no {}", name, fmt::join(kinds, " or "))
                                  : fmt::format("say which is meant: {} or {}", title_of(*found[0]),
                                                title_of(*found[1])));
    }

    Result<int> steer(const json& resource) const {
        const auto revision = TRY(x_options.number("approve", 1, INT32_MAX));
        const std::string present = field_text(resource, "/status/proposal/revision");
        if (revision && std::to_string(*revision) != present) {
            return fail(Errc::conflict,
                        fmt::format("the proposal has revision {}; see kubectl get {} -o yaml",
                                    present, title_of(resource)));
        }
        TRY(patch(resource,
                  {{"spec", revision ? json{{"action", "Run"}, {"approvedRevision", *revision}}
                                     : json{{"action", "Stop"}}}}));
        fmt::print("{} is {}. Follow it with: kubectl millrace status\n", title_of(resource),
                   revision ? "carried out" : "stopped");
        return exit_ok;
    }

    Result<int> show_proposal(const std::string& cluster, const std::string& name) {
        const Instant end = x_runner.loop().now() + kProposalTime;
        json resource;
        std::string phase;
        while (true) {
            resource = TRY(kubectl({"get", "rebalances.millrace.dev", name}));
            phase = field_text(resource, "/status/phase");
            if ((!phase.empty() && phase != "Planning") || x_runner.loop().now() > end) {
                break;
            }
            x_runner.run_until([] { return false; }, kProposalPause);
        }
        if (phase != "Proposed") {
            const std::string trouble = trouble_text({&resource}, json());
            fmt::print("{}", trouble.empty() ? "There is nothing to move.\n" : trouble);
            return phase == "Completed" || phase == "Executing" ? exit_ok : exit_failed;
        }
        json& proposal = resource["status"]["proposal"];
        fmt::print(
            "{} partitions change, {} are copied.\nbefore: {}\nafter:  {}\n"
            "To carry it out: kubectl millrace rebalance {} --approve {}\n",
            proposal["moves"].size(),
            rebalance::bytes_text(proposal.value("bytes", std::int64_t{0})),
            field_text(proposal, "/before"), field_text(proposal, "/after"), cluster,
            field_text(proposal, "/revision"));
        return exit_ok;
    }

    const Invocation& x_invocation;
    const Options& x_options;
    EventRunner x_runner;
    json x_list;  // all resources of the namespace, read once
};

struct Verb {
    std::string_view name;
    Result<int> (Plugin::*run)(const std::string&);
    bool needs_name = true;
};
constexpr std::array kVerbs{Verb{"status", &Plugin::status, false},
                            Verb{"why", &Plugin::why, false},
                            Verb{"roll", &Plugin::roll},
                            Verb{"drain", &Plugin::drain},
                            Verb{"rebalance", &Plugin::rebalance},
                            Verb{"bundle", &Plugin::bundle, false}};

// What is wrong with the line; empty: nothing.
std::string misuse_of(const Options& options, const Verb* verb) {
    const std::vector<std::string>& words = options.operands();
    if (verb == kVerbs.end()) {
        return "name one of status, why, roll, drain, rebalance and bundle";
    }
    if (words.size() > 2 || (verb->needs_name && (words.size() < 2 || words[1].empty()))) {
        return fmt::format("{} takes one name", verb->name);
    }
    for (const auto& [option, owner] : {std::pair("undo", "drain"),
                                        {"leaders", "rebalance"},
                                        {"approve", "rebalance"},
                                        {"stop", "rebalance"},
                                        {"output", "bundle"}}) {
        if (options.has(option) && verb->name != owner) {
            return fmt::format("--{} belongs to {}", option, owner);
        }
    }
    const int actions = options.has("leaders") + options.has("approve") + options.has("stop");
    return actions > 1 ? "--leaders, --approve and --stop exclude each other" : "";
}

constexpr std::array kImportOptions{
    Option{.name = "namespace",
           .value = "name",
           .doc = "The namespace of the new cluster; default that of the input.",
           .letter = 'n'},
    Option{.name = "take-over", .doc = "Start on the claims of the old cluster, with its data."},
    Option{
        .name = "accept-loss",
        .value = "kinds",
        .doc = "Take over despite these kinds of loss, separated by commas. The errors name them.",
        .repeatable = true},
};
constexpr Usage kImportUsage{
    .program = "millrace import",
    .summary =
        "Prints Strimzi's Kafka, KafkaNodePool, KafkaTopic and KafkaUser resources, or a release "
        "of\nBitnami's kafka or zookeeper chart, as resources of Millrace.\nStandard error lists every field that was changed or left out. Nothing is "
        "applied.",
    .options = kImportOptions,
    .operands = "strimzi|bitnami FILE...",
    .examples =
        "  millrace import strimzi kafka.yaml topics.yaml >millrace.yaml\n"
        "  kubectl get strimzi -o yaml | millrace import strimzi --namespace streams -\n"
        "  helm get manifest my-kafka | millrace import bitnami --take-over -\n",
};

}  // namespace

Result<std::string> run_kubectl(const Options& options, const std::vector<std::string>& words,
                                std::string_view before) {
    std::string line = fmt::format("{} kubectl", before);
    for (const char* option : {"namespace", "context", "kubeconfig"}) {
        if (const auto value = options.text(option)) {
            line += " " + quoted_for_shell(fmt::format("--{}={}", option, *value));
        }
    }
    for (const std::string& word : words) {
        line += " " + quoted_for_shell(word);
    }
    const auto output = run_shell_line(line);
    if (!output) {
        return fail(Errc::io_error,
                    fmt::format("kubectl cannot be started: {}", std::strerror(errno)));
    }
    if (!output->succeeded) {
        return fail(Errc::io_error, fmt::format("kubectl {} {} failed", words[0], words[1]));
    }
    return output->text;
}

Result<int> kubectl_plugin(const Invocation& invocation) {
    const auto options = read_options(kPluginUsage, invocation);
    if (!options) {
        return options.error();
    }
    const std::vector<std::string>& words = options->operands();
    const Verb* verb = std::ranges::find(kVerbs, words.empty() ? "" : words.front(), &Verb::name);
    if (const std::string misuse = misuse_of(*options, verb); !misuse.empty()) {
        return usage_error(invocation, misuse);
    }
    Plugin plugin(invocation, *options);
    return (plugin.*verb->run)(words.size() > 1 ? words[1] : "");
}

int import_resources(const Invocation& invocation) {
    const auto options = read_options(kImportUsage, invocation);
    if (!options) {
        return options.error();
    }
    std::vector<std::string> words = options->operands();
    if (words.size() < 2 || (words.front() != "strimzi" && words.front() != "bitnami")) {
        return usage_error(invocation,
                           "say strimzi or bitnami, then the files; - is standard input");
    }
    for (std::size_t i = 1; i < words.size(); ++i) {
        words[i].insert(0, "--import-" + words.front() + "=");
    }
    words.front() = invocation.bin_directory + "/millrace-operator";
    if (options->has("take-over")) {
        words.emplace_back("--import-take-over");
    }
    for (const std::string& kinds : options->all("accept-loss")) {
        words.insert(words.end(), {"--import-accept-loss", kinds});
    }
    if (const auto name = options->text("namespace")) {
        if (name->empty()) {
            return usage_error(invocation,
                               "--namespace is empty; name one, or leave the option out");
        }
        words.push_back("--import-namespace=" + *name);
    }
    return become(invocation, words);
}

}  // namespace millrace::cli
