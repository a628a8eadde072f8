#include "coordinator/settings/config_ensemble.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <ranges>

#include "coordinator/settings/config.h"
#include "coordinator/settings/config_values.h"
#include "lib/base/java_values.h"
#include "lib/base/saved_text.h"
#include "lib/base/text.h"
#include "lib/runtime/directory_spelling.h"
#include "lib/runtime/sealed_file_system.h"

namespace millrace::coordinator {

namespace {

constexpr std::array<std::string_view, 3> kViewFamilies{"server.", "group.", "weight."};
// Ids of sessions begin with 8 bits of the server's number.
constexpr zab::ServerId kSessionIdsMax = 255;

bool is_of_view(std::string_view key) {
    return std::ranges::any_of(kViewFamilies,
                               [key](std::string_view family) { return key.starts_with(family); });
}

// Puts a layer on top of the settings.
Status add_layer(Config& config, const ConfigSource& layer) {
    Config result = TRY(config.with(config_schema(), layer));
    for (const std::string& warning : config.warnings()) {
        result.add_warning(warning);
    }
    config = std::move(result);
    return {};
}

// An isolated check continues as if the optional files did not exist.
bool is_absent(const Error& error) {
    return error.code == Errc::not_found || runtime::is_from_sealed_file_system(error);
}

Result<std::string> read_text(runtime::FileSystem& files, const std::string& path) {
    return to_text(TRY(files.read_file(path, kPropertiesBytesMax)));
}

// Empty: the servers stand in zoo.cfg itself.
std::string dynamic_file(const Config& config) {
    return config.has("dynamicConfigFile") ? config.text("dynamicConfigFile") : "";
}

// Java's server names such a file by its version: zoo.cfg.dynamic.100000003. Any other name has version 0.
std::int64_t version_in_name(std::string_view path) {
    const std::size_t dot = path.rfind('.');
    const std::string_view end = path.substr(dot == std::string_view::npos ? path.size() : dot + 1);
    return std::max<std::int64_t>(parse_integer<std::int64_t>(end, 16).value_or(0), 0);
}

Status add_dynamic_file(Config& config, const std::string& path, runtime::FileSystem& files) {
    for (const auto& [key, value] : config.values()) {
        if (is_of_view(key)) {
            return refuse(config, key,
                          fmt::format("dynamicConfigFile is set; allowed: this line in {}", path));
        }
    }
    const Result<std::string> text = read_text(files, path);
    if (!text) {
        return refuse(config, "dynamicConfigFile",
                      fmt::format("{}; allowed: a file of server.N lines", text.error().message),
                      runtime::refusal_code(text.error()));
    }
    auto entries = TRY(with_context(path, parse_properties(*text), Errc::invalid_argument));
    for (const Property& entry : entries) {
        if (!is_of_view(entry.key)) {
            return fail(
                Errc::invalid_argument,
                fmt::format(
                    "{}:{}: {}: it does not belong into the file of the members; allowed: server.N, group.N, weight.N",
                    path, entry.line, entry.key));
        }
    }
    return add_layer(config, {.name = path, .entries = std::move(entries), .origin = {}});
}

// The view's errors begin with the line at fault, where there is one: "server.2=a:1: why", "server.2 is in no group". They get the
// form of Config::build.
std::unexpected<Error> refuse_view(const Config& config, const std::string& message) {
    std::string first;
    for (const auto& [key, value] : config.values()) {
        if (const std::string line = fmt::format("{}={}: ", key, value.text);
            message.starts_with(line)) {
            return refuse(config, key, message.substr(line.size()));
        }
        if (is_of_view(key) && message.starts_with(key + " ")) {
            return refuse(config, key, "it" + message.substr(key.size()));
        }
        if (is_of_view(key) && first.empty()) {
            first = key;
        }
    }
    return refuse(config, first, message);
}

// Whether the settings ask for an ensemble. Errors: invalid_argument for servers that cannot be one.
Result<bool> is_ensemble(const Config& config, const zab::QuorumView& view) {
    const std::size_t voters = view.voters().size();
    if (!config.boolean("standaloneEnabled")) {
        if (voters == 0) {
            return refuse(
                config, "standaloneEnabled",
                "false asks for an ensemble, and no server.N line is there; allowed: true, or a line for each server");
        }
        return true;
    }
    if (voters == 1 && view.servers().size() > 1) {
        return refuse(
            config, fmt::format("server.{}", *view.voters().begin()),
            "it is the only participant, and observers need an ensemble; allowed: more participants, or standaloneEnabled=false");
    }
    return voters > 1;
}

Result<zab::ServerId> read_own_id(const Config& config, const zab::QuorumViews& views) {
    const std::string numbers =
        fmt::format("{}", fmt::join(std::views::keys(views.committed->servers()), ", "));
    if (!config.has("serverId")) {
        const std::string path = runtime::join_path(config.text("dataDir"), "myid");
        return fail(
            Errc::invalid_argument,
            fmt::format(
                "{}: it is missing; write the number of this server's line into it, one of {}",
                path, numbers));
    }
    const zab::ServerId id = config.int64("serverId");
    if (views.line_of(id) == nullptr) {
        return refuse(config, "serverId",
                      fmt::format("there is no line server.{}; allowed: {}", id, numbers));
    }
    return id;
}

// peerType says what the line of this server says too; Java's server goes by the line.
void check_peer_type(Config& config, const zab::QuorumViews& views) {
    const zab::QuorumServer* line = own_line(config, views);
    const bool observes = line != nullptr && line->type == zab::LearnerType::observer;
    const bool says_so = java::equals_ignoring_case(config.text("peerType"), "observer");
    if (config.is_set("peerType") && observes != says_so) {
        config.add_warning(
            fmt::format("peerType={}: this server is {}, for its server.N line counts",
                        config.text("peerType"), observes ? "an observer" : "a participant"));
    }
}

// What is allowed and seldom meant.
void warn(Config& config, const server::EnsembleOptions& options) {
    const std::size_t voters = options.view.voters().size();
    if (voters <= 2) {
        config.add_warning(
            fmt::format("an ensemble of {} stops when one server fails; one of 3 goes on", voters));
    } else if (voters % 2 == 0) {
        config.add_warning(fmt::format("an ensemble of {} bears no more failures than one of {}",
                                       voters, voters - 1));
    }
    if (options.me > kSessionIdsMax) {
        config.add_warning(fmt::format(
            "server {}: numbers above {} are cut in the ids of sessions, which may then meet; use smaller ones",
            options.me, kSessionIdsMax));
    }
}

Duration milliseconds(const Config& config, std::string_view key) {
    return std::chrono::milliseconds(config.int64(key));
}

// A limit that zoo.cfg counts in ticks.
Result<Duration> ticks(const Config& config, std::string_view key) {
    if (!config.has(key) || config.int64(key) == 0) {
        return refuse(config, key,
                      "it is missing, and an ensemble needs it; allowed: 1 or more ticks");
    }
    return config.int64(key) * milliseconds(config, "tickTime");
}

Status read_limits(const Config& config, server::EnsembleOptions& options) {
    options.init_limit = TRY(ticks(config, "initLimit"));
    options.sync_limit = TRY(ticks(config, "syncLimit"));
    const std::int64_t connect_ticks = config.int64("connectToLearnerMasterLimit");
    options.leader_connect_max =
        connect_ticks > 0 ? connect_ticks * milliseconds(config, "tickTime") : options.init_limit;
    const Duration introduction = milliseconds(config, "quorumCnxnTimeoutMs");
    options.introduction_max = introduction > Duration{} ? introduction : options.sync_limit;
    options.connect_max = milliseconds(config, "cnxTimeout");
    options.vote_repeat_min = milliseconds(config, "fastleader.minNotificationInterval");
    options.vote_repeat_max = std::max(options.vote_repeat_min,
                                       milliseconds(config, "fastleader.maxNotificationInterval"));
    const std::int64_t record = config.int64("jute.maxbuffer");
    options.packet_bytes_max = static_cast<std::size_t>(
        record + (config.has("jute.maxbuffer.extrasize") ? config.int64("jute.maxbuffer.extrasize")
                                                         : record));
    return {};
}

// The path beside which reconfigurations are kept; empty: they are not. file_name: of zoo.cfg.
std::string base_of_views(const Config& config, const std::string& file_name) {
    return config.has("reconfigDir") ? runtime::join_path(config.text("reconfigDir"), "zoo.cfg")
           : may_reconfigure(config) ? file_name
                                     : "";
}

// What a reconfiguration has left in a file; nothing where there is none.
Result<std::optional<zab::QuorumView>> read_view(const std::string& path,
                                                 runtime::FileSystem& files) {
    const Result<std::string> text = read_text(files, path);
    if (!text && is_absent(text.error())) {
        return std::nullopt;
    }
    Result<zab::QuorumView> view = text ? zab::QuorumView::parse(*text) : fail(text.error());
    if (!view) {
        return fail(Errc::invalid_argument, fmt::format("{}: {}", path, view.error().message));
    }
    return std::move(*view);
}

}  // namespace

bool may_reconfigure(const Config& config) {
    return config.boolean("reconfigEnabled") || config.has("reconfigDir");
}

bool is_about_members(std::string_view key) {
    return is_of_view(key) || key == "dynamicConfigFile" || key == "standaloneEnabled" ||
           key == "peerType";
}

Status add_named_files(Config& config, runtime::FileSystem& files) {
    if (const std::string path = dynamic_file(config); !path.empty()) {
        TRY(add_dynamic_file(config, path, files));
    }
    if (!config.has("dataDir")) {
        return {};
    }
    for (const std::string_view key : {"dataDir", "dataLogDir"}) {
        const Status same =
            config.has(key) ? runtime::check_directory_spelling(files, config.text(key)) : Status();
        if (!same) {
            return refuse(config, key, same.error().message);
        }
    }
    const std::string path = runtime::join_path(config.text("dataDir"), "myid");
    const Result<std::string> text = read_text(files, path);
    if (!text) {
        return is_absent(text.error()) ? Status()
                                       : fail(Errc::invalid_argument, text.error().message);
    }
    auto number = TRY(with_context(path, decode_saved_value(*text), Errc::invalid_argument));
    Property id{.key = "serverId", .value = std::move(number), .line = 1};
    return add_layer(config, {.name = path, .entries = {std::move(id)}, .origin = {}});
}

Result<zab::QuorumViews> read_views(const Config& config, const std::string& file_name,
                                    runtime::FileSystem& files) {
    std::vector<Property> settings;
    for (const auto& [key, value] : config.values()) {
        settings.push_back({.key = key, .value = value.text, .line = 0});
    }
    Result<zab::QuorumView> view = zab::QuorumView::from_settings(settings);
    if (!view) {
        return refuse_view(config, view.error().message);
    }
    if (const std::string path = dynamic_file(config); !path.empty()) {
        view->set_version(version_in_name(path));
    }
    for (const auto& [id, server] : view->servers()) {
        if (server.addresses.size() > 1 && !config.boolean("multiAddress.enabled")) {
            return refuse(config, fmt::format("server.{}", id),
                          "it has several addresses; allowed: one, or multiAddress.enabled=true");
        }
    }
    zab::QuorumViews views = {.committed = std::make_shared<zab::QuorumView>(std::move(*view)),
                              .proposed = nullptr};
    const std::string base = base_of_views(config, file_name);
    if (config.has("reconfigDir")) {
        if (auto in_force = TRY(read_view(base + ".dynamic", files))) {
            views.activate(std::move(*in_force));
        }
    }
    if (!base.empty()) {
        if (auto proposed = TRY(read_view(base + ".dynamic.next", files))) {
            views.propose(std::move(*proposed));
        }
    }
    return views;
}

const zab::QuorumServer* own_line(const Config& config, const zab::QuorumViews& views) {
    const zab::QuorumServer* line =
        config.has("serverId") ? views.line_of(config.int64("serverId")) : nullptr;
    const auto& servers = views.committed->servers();
    return line == nullptr && servers.size() == 1 ? &servers.begin()->second : line;
}

Result<std::optional<server::EnsembleOptions>> read_ensemble(Config& config,
                                                             const zab::QuorumViews& views,
                                                             const std::string& file_name) {
    const zab::QuorumView& view = *views.committed;
    check_peer_type(config, views);
    if (!TRY(is_ensemble(config, view))) {
        return std::nullopt;
    }
    server::EnsembleOptions options;
    options.me = TRY(read_own_id(config, views));
    options.view = view;
    if (views.proposed != nullptr) {
        options.proposed_view = *views.proposed;
    }
    if (may_reconfigure(config)) {
        const std::string base = base_of_views(config, file_name);
        if (base.empty()) {
            return refuse(config, "reconfigEnabled",
                          "the members are kept beside a zoo.cfg, and there is none; allowed: "
                          "false, or start with a zoo.cfg");
        }
        options.config_file = std::filesystem::absolute(base).string();
        options.has_config_file = !config.has("reconfigDir");
    }
    options.reconfig = {.standalone = config.boolean("standaloneEnabled"),
                        .several_addresses = config.boolean("multiAddress.enabled")};
    TRY(read_limits(config, options));
    options.listen_on_all = config.boolean("quorumListenOnAllIPs");
    options.listen_tries = static_cast<std::int32_t>(config.int64("electionPortBindRetry"));
    options.read_only = config.boolean("readonlymode.enabled");
    options.leader_serves = config.text("leaderServes") == "yes";
    options.observer_master_port =
        static_cast<std::uint16_t>(std::max<std::int64_t>(config.int64("observerMasterPort"), 0));
    options.committed_kept = static_cast<std::size_t>(config.int64("commitLogCount"));
    options.log_share_max = config.real("snapshotSizeFactor");
    warn(config, options);
    return options;
}

}  // namespace millrace::coordinator
