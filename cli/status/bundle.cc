// millrace bundle: writes what a bug report needs into one archive.
#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>

#include "cli/frame/command.h"
#include "cli/frame/input_file.h"
#include "cli/kube/kubectl.h"
#include "cli/kube/local_mode.h"
#include "cli/kube/resource_report.h"
#include "cli/status/inspection.h"
#include "console/admin/admin_reader.h"
#include "console/backup_views.h"
#include "console/group_views.h"
#include "console/secrets.h"
#include "console/settings.h"
#include "console/views.h"
#include "lib/base/json.h"
#include "lib/base/json_path.h"
#include "lib/base/unicode.h"
#include "lib/kafka/compression.h"
#include "lib/runtime/posix/posix_error.h"
#include "lib/runtime/version.h"

namespace millrace::cli {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;

constexpr std::size_t kTarBlock = 512;
constexpr std::uintmax_t kLogTailBytes = 4 << 20;

constexpr std::array kBundleOptions{
    lettered('o', {"output", "file", "The archive; default millrace-bundle-TIME.tar.gz."}),
    Option{"log", "file", "Add the end of this log of a server.", true},
    kDirectoryOption,
    Option{"kubernetes", "", "Collect a namespace with kubectl. The next three options imply it."},
    lettered('n', {"namespace", "name", "As for kubectl."}),
    Option{"context", "name", "As for kubectl."},
    Option{"kubeconfig", "file", "As for kubectl."},
    kEnsembleOption,
    kPatienceOption,
};
constexpr Usage kBundleUsage{
    .program = "millrace bundle",
    .summary =
        "Collects a cluster's state, settings, events and logs for a bug report, without secrets\nor records. It sends nothing anywhere.",
    .options = kBundleOptions,
    .operands = "",
    .examples =
        "  millrace bundle --log logs/kafkaServer.out\n  millrace bundle --namespace kafka\n",
    .is_everyday = true,
    .without_cluster = "dir,kubernetes,namespace,context,kubeconfig",
};

// A file in POSIX's ustar format, in the directory millrace-bundle.
std::string tar_member(std::string_view name, std::string_view text, WallTime time) {
    std::string member(kTarBlock, '\0');
    const auto put = [&member](std::size_t at, std::string_view field) {
        member.replace(at, field.size(), field);
    };
    put(0, name.substr(0, 100));
    put(100, fmt::format("0000600 0000000 0000000 {:011o} {:011o} {:8}0", text.size(),
                         time.millis / 1000, ""));
    put(257, "ustar");
    put(263, "00");
    put(345, "millrace-bundle");
    unsigned checksum = 0;
    for (const char c : member) {
        checksum += static_cast<unsigned char>(c);
    }
    put(148, fmt::format("{:07o}", checksum));
    return member.append(text).append((kTarBlock - text.size() % kTarBlock) % kTarBlock, '\0');
}

// Variables, headers and annotations may hold a secret under any name.
void hide_free_values(json& value, bool is_annotations = false) {
    if (value.is_object()) {
        value.erase("managedFields");
    }
    for (auto field = value.begin(); value.is_structured() && field != value.end(); ++field) {
        const std::string key = value.is_object() ? field.key() : "";
        if (key == "value" || key == "args" || key == "command" || key.ends_with(".key") ||
            (is_annotations && !key.starts_with("millrace.dev/"))) {
            *field = console::kHidden;
        }
        hide_free_values(*field, key == "annotations");
    }
}

Result<std::string> log_tail(const std::string& path) {
    std::string text = size_of_file(path) > kLogTailBytes && std::ifstream(path)
                           ? tail_after(path, 0, kLogTailBytes)
                           : TRY(read_input_file(path));
    if (text.contains('\0')) {
        return fail(Errc::invalid_argument, path + " is not text, and may hold records");
    }
    return text;
}

class Bundle {
 public:
    Bundle(const Options& options, WallTime time) : x_options(options), x_time(time) {}

    void add(const std::string& name, const Result<std::string>& text) {
        if (!text) {
            x_missing.push_back(unicode::visible(name + ": " + text.error().message));
        } else if (!text->empty()) {
            x_files[name] += console::screen_lines(*text);
        }
    }

    // Only the logs of `dev` and `up` are taken, because the directory may be any of the user's.
    void add_directory(const std::string& directory) {
        std::error_code error;
        for (const char* const name : {"kafka.log", "zookeeper.log", "operator.log"}) {
            for (const std::string& file : {name + std::string(".1"), std::string(name)}) {
                if (const fs::path path = fs::path(directory) / file; fs::exists(path, error)) {
                    add("logs/" + file, log_tail(path));
                }
            }
        }
        if (fs::exists(directory + "/operator.log", error)) {
            nlohmann::ordered_json unused;
            const auto status = read_local_status(directory, unused);
            add("resources.txt", status ? status->text : status.error().message);
            for (const auto& entry : fs::directory_iterator(directory + "/logs", error)) {
                add("logs/" + entry.path().filename().string(), log_tail(entry.path()));
            }
        }
    }

    void add_cluster(Inspection& cluster) {
        const Findings found = cluster.examine();
        const console::ClusterState& state = cluster.state();
        if (state.brokers.empty()) {
            return add("status.json", fail(Errc::io_error, found.unknown.front()));
        }
        add("status.txt", found.text(state));
        add("status.json", json_line(found.document(state)));
        const auto add_view = [&](const char* name, StateView view,
                                  const console::Call::Query& query = {}) {
            add_pages(cluster, name, [&](const auto& call) { view(*call, state); }, query);
        };
        add_view("topics.jsonl", console::show_topics);
        add_view("partitions.jsonl", console::show_partitions);
        add_view("backup.jsonl", console::show_backup);
        for (const std::string& id : key_vector(state.groups)) {
            add_view("groups.jsonl", console::show_group, {{"id", id}});
        }
        std::set<std::string> gaps;
        for (const console::PlacedEvent& one : cluster.next_events({}, gaps)) {
            add("events.jsonl", json_line(event_json(one)));
        }
        x_missing.insert(x_missing.end(), gaps.begin(), gaps.end());
        add_settings(cluster);
    }

    void add_kubernetes() {
        if (add_objects("resources", {"get", "millrace"}).is_null()) {
            return;
        }
        add("kubernetes/version.txt", kubectl({"version", "--output=yaml"}));
        add_objects("events", {"get", "events"});
        const std::string managed = "--selector=app.kubernetes.io/managed-by=millrace-operator";
        const std::string own = "--selector=app.kubernetes.io/name=millrace-operator";
        add_objects("objects", {"get", "persistentvolumeclaims,services", managed});
        json operators = add_objects("operator", {"get", "pods", own, "--all-namespaces"});
        if (operators.is_null()) {
            operators = add_objects("operator", {"get", "pods", own});
        }
        for (const json& pods : {add_objects("pods", {"get", "pods", managed}), operators}) {
            for (const json& pod : pods) {
                add_pod(pod);
            }
        }
    }

    Result<int> write(const std::string& path) {
        const bool is_empty = x_files.empty();
        if (std::ranges::none_of(x_files,
                                 [](auto& file) { return file.first.starts_with("logs/"); })) {
            x_missing.emplace_back(
                "logs: add those of the servers with --log, or those of dev or up with --dir");
        }
        const std::string missing = fmt::format("{}", fmt::join(x_missing, "\n"));
        add("missing.txt", missing);
        add("version.txt", fmt::format("{}\n{}", runtime::version_line("millrace"),
                                       read_input_file("/proc/version").value_or("")));
        std::string tar;
        for (const auto& [name, text] : x_files) {
            tar += tar_member(name, text, x_time);
        }
        ::umask(S_IRWXG | S_IRWXO);
        std::ofstream file(path, std::ios::binary);
        file << as_text(
            kafka::compress(kafka::Codec::gzip, as_bytes(tar.append(2 * kTarBlock, '\0'))));
        file.close();
        if (!file) {
            return runtime::fail_errno(errno, "write", path);
        }
        fmt::print(stderr, "{}", missing.empty() ? "" : "Not collected:\n" + missing + "\n");
        fmt::print(
            "{}",
            x_options.has("json")
                ? json_line(console::object({{"path", path},
                                             {"files", json(key_vector(x_files))},
                                             {"missing", json(x_missing)}}))
                : fmt::format(
                      "Wrote {} files to {}\nThey name your hosts, topics, groups and users. Read them before you share them.\n",
                      x_files.size(), path));
        return is_empty ? exit_failed : exit_ok;
    }

 private:
    // Adds a line for each page of a route of the console. Returns whether all have come.
    bool add_pages(Inspection& cluster, const char* name, const Inspection::Route& route,
                   console::Call::Query query = {}) {
        query["limit"] = std::to_string(console::Call::kPageSizeMax);
        for (std::int64_t at = 0, total = 1; at < total; at += console::Call::kPageSizeMax) {
            query["offset"] = std::to_string(at);
            Result<json> page = cluster.ask(route, query);
            if (!page) {
                add(name, fail(page.error()));
                return false;
            }
            for (const json& part : *page) {
                total = std::max(total, number_at(part, {"total"}));
            }
            (*page)["query"] = query;
            add(name, json_line(*page));
        }
        return true;
    }

    void add_settings(Inspection& cluster) {
        const auto settings = [&](const auto& call) { show_settings(cluster.link(), call); };
        for (const std::int32_t id : key_vector(cluster.state().brokers)) {
            if (const console::Broker& broker = cluster.state().brokers[id];
                broker.is_live && !broker.is_slow) {
                add_pages(cluster, "broker-settings.jsonl", settings,
                          {{"broker", std::to_string(id)}});
            }
        }
        for (const std::string& name : key_vector(cluster.state().topics)) {
            if (!add_pages(cluster, "topic-settings.jsonl", settings, {{"topic", name}})) {
                break;  // each of the others might wait for the same timeout
            }
        }
        console::AdminReader reader(cluster.runner().loop(), cluster.link(), cluster.sampler());
        add_pages(cluster, "quotas.jsonl", [&](const auto& call) { reader.read_quotas(call); });
        add_pages(cluster, "transactions.jsonl",
                  [&](const auto& call) { reader.read_transactions(call); });
    }

    // With --request-timeout, kubectl would not use the service account of a pod.
    Result<std::string> kubectl(const std::vector<std::string>& words) const {
        return run_kubectl(x_options, words, "timeout --foreground 20");
    }

    // Returns the objects, or null after an error.
    json add_objects(std::string_view name, std::vector<std::string> words) {
        const std::string file = fmt::format("kubernetes/{}.jsonl", name);
        words.emplace_back("--output=json");
        const auto text = kubectl(words);
        const Result<json> list = text ? read_json(*text) : fail(text.error());
        if (!list) {
            add(file, fail(list.error()));
            return nullptr;
        }
        for (json item : value_at(*list, {"items"})) {
            hide_free_values(item);
            add(file, json_line(item));
        }
        return value_at(*list, {"items"});
    }

    // The first container is Millrace's. What the user's sidecars log is not known to be harmless.
    void add_pod(const json& pod) {
        const std::string name = text_at(pod, {"metadata", "name"});
        const std::string home = text_at(pod, {"metadata", "namespace"});
        std::vector<std::string> words{"logs", name, "--namespace=" + home, "--tail=20000",
                                       "--container=" + field_text(pod, "/spec/containers/0/name")};
        add("logs/" + name + ".log", kubectl(words));
        const json& states = value_at(pod, {"status", "containerStatuses"});
        if (std::any_of(states.begin(), states.end(),
                        [](const json& one) { return number_at(one, {"restartCount"}) > 0; })) {
            words.emplace_back("--previous");
            add("logs/" + name + ".previous.log", kubectl(words));
        }
        for (const json& port : field_at(pod, "/spec/containers/0/ports")) {
            // A NetworkPolicy may let each of these requests time out.
            if (view_at(port, {"name"}) == "admin" && x_failed_scrapes < 2) {
                const auto metrics = kubectl(
                    {"get", fmt::format("--raw=/api/v1/namespaces/{}/pods/{}:{}/proxy/metrics",
                                        home, name, number_at(port, {"containerPort"}))});
                x_failed_scrapes += metrics ? 0 : 1;
                add("metrics/" + name + ".txt", metrics);
            }
        }
    }

    const Options& x_options;
    WallTime x_time;
    std::map<std::string, std::string> x_files;
    std::vector<std::string> x_missing;
    int x_failed_scrapes = 0;
};

}  // namespace

Result<int> support_bundle(const Invocation& invocation) {
    const auto options = read_options(kBundleUsage, invocation);
    if (!options) {
        return options.error();
    }
    const WallTime now = EventRunner().loop().wall_now();
    std::string stamp = to_iso8601(now);
    std::erase(stamp, ':');  // tar would take the name for that of a remote file
    const std::string path = options->text_or("output", "millrace-bundle-" + stamp + ".tar.gz");
    const auto place = ClusterPlace::of(*options);
    if (!place || path.empty() || path == "-" || path.ends_with(".zip")) {
        return usage_error(invocation, place ? "--output needs a name such as bundle.tar.gz"
                                             : place.error().message);
    }
    if (std::error_code error; fs::exists(fs::symlink_status(path, error))) {
        return failure(invocation, path + " exists; remove it, or name a new file with --output");
    }
    Bundle bundle(*options, now);
    int number = 0;
    for (const std::string& log : options->all("log")) {
        bundle.add(fmt::format("logs/{}-{}", ++number, fs::path(log).filename().string()),
                   TRY(log_tail(log)));
    }
    if (options->has("bootstrap-server") || !place->directory.empty()) {
        const auto cluster = Inspection::open(*place, *options);
        cluster ? bundle.add_cluster(**cluster) : bundle.add("status.json", fail(cluster.error()));
    } else {
        bundle.add("status.json",
                   fail(Errc::not_found,
                        "to ask the brokers too, give `millrace bundle` --bootstrap-server"));
    }
    if (!place->directory.empty()) {
        bundle.add_directory(place->directory);
        // A `dev` that has crashed is no longer found, but its logs matter most.
        if (!place->is_of_up && !dev_address(place->directory)) {
            bundle.add_directory(kDevDirectory);
        }
    }
    if (options->has("kubernetes") || options->has("namespace") || options->has("context") ||
        options->has("kubeconfig")) {
        bundle.add_kubernetes();
    }
    return bundle.write(path);
}

}  // namespace millrace::cli
