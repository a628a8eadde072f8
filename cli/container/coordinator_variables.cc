#include "cli/container/coordinator_variables.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <initializer_list>
#include <utility>

#include "lib/base/java_values.h"
#include "lib/base/text.h"

namespace millrace::cli {
namespace {

// The servers of an ensemble as the official image names them: cp-zookeeper has "a:2888:3888;b:2888:3888", bitnami has
// "a:2888:3888::1,b:2888:3888::2".
void name_servers(Variables& variables) {
    const std::string confluent = take_variable(variables, "ZOOKEEPER_SERVERS");
    const std::string given =
        confluent.empty() ? take_variable(variables, "ZOO_SERVERS") : confluent;
    if (given.empty() || given.find('=') != std::string::npos) {
        variables["ZOO_SERVERS"] = given;
        return;
    }
    std::string named;
    int number = 0;
    for (std::string_view rest = given; !rest.empty();) {
        const std::string_view entry = rest.substr(0, rest.find_first_of(",; "));
        rest.remove_prefix(std::min(rest.size(), entry.size() + 1));
        if (!entry.empty()) {
            const std::size_t mark = entry.find("::", entry.starts_with('[') ? entry.find(']') : 0);
            const std::string id = mark == std::string_view::npos
                                       ? std::to_string(++number)
                                       : std::string(entry.substr(mark + 2));
            named +=
                fmt::format("{}server.{}={}", named.empty() ? "" : " ", id, entry.substr(0, mark));
        }
    }
    variables["ZOO_SERVERS"] = named;
}

Image guess_coordinator_image(const Container& container, const Variables& variables) {
    const auto versioned = container.mounts.lower_bound("/opt/zookeeper-");
    if (versioned != container.mounts.end() && versioned->starts_with("/opt/zookeeper-")) {
        return Image::wurstmeister;
    }
    if (container.has_mount_in("/bitnami") ||
        has_any_of(variables, {"ALLOW_ANONYMOUS_LOGIN", "ZOO_ENABLE_AUTH", "ZOO_SERVER_ID"})) {
        return Image::bitnami;
    }
    if (has_any_of(variables, {"ZOOKEEPER_CLIENT_PORT", "ZOOKEEPER_SECURE_CLIENT_PORT",
                               "ZOOKEEPER_SERVERS"})) {
        return Image::confluent;
    }
    const bool is_official = has_any_of(variables, {"ZOO_MY_ID", "ZOO_SERVERS"}) ||
                             container.has_mount_in("/data") || container.has_mount_in("/conf");
    return is_official ? Image::official : Image::unknown;
}

// The coordinator takes ZOO_CFG_a_b as the line a.b of zoo.cfg, and judges it as it does any other.
void translate_to_lines(Variables& variables) {
    constexpr auto kKeys = std::to_array<std::pair<const char*, const char*>>({
        {"ZOO_PEER_TYPE", "peerType"},
        {"ZOOKEEPER_TRACE_FILE", "traceFile"},
        {"ZOOKEEPER_SYNC_ENABLED", "syncEnabled"},
        {"ZOOKEEPER_ELECTION_ALG", "electionAlg"},
        {"ZOOKEEPER_CNX_TIMEOUT", "cnxTimeout"},
        {"ZOOKEEPER_SERVER_CNXN_FACTORY", "serverCnxnFactory"},
        {"ZOOKEEPER_ADMIN_IDLE_TIMEOUT", "admin_idleTimeout"},
        {"ZOOKEEPER_SSL_HANDSHAKE_DETECTION_TIMEOUT_MILLIS", "ssl_handshakeDetectionTimeoutMillis"},
        {"ZOOKEEPER_SSL_QUORUM_HANDSHAKE_DETECTION_TIMEOUT_MILLIS",
         "ssl_quorum_handshakeDetectionTimeoutMillis"},
    });
    for (const auto& [name, key] : kKeys) {
        set_default(variables, fmt::format("ZOO_CFG_{}", key), take_variable(variables, name));
    }
    for (const auto& [name, key] :
         {std::pair{"ZOOKEEPER_GROUPS", "group"}, std::pair{"ZOOKEEPER_WEIGHTS", "weight"}}) {
        const std::string list = take_variable(variables, name);
        int number = 0;
        for (const std::string_view value : split_text(list, ';')) {
            set_default(variables, fmt::format("ZOO_CFG_{}_{}", key, ++number), value);
        }
    }
}

// Whether the user has set this key in ZOO_CFG_EXTRA or as an option of the JVM.
bool is_set_in_a_value(const Variables& variables, std::string_view key) {
    return std::ranges::any_of(
        variables, [key](const auto& variable) { return variable.second.contains(key); });
}

// Files for wurstmeister/zookeeper often carry the variables of other images, which it ignores. Their
// health check is ruok, which reveals nothing, so every image answers it.
void allow_four_letter_words(Variables& variables, Image image) {
    if (is_set_in_a_value(variables, "4lw.commands.whitelist") ||
        has_value(variables, "ZOOKEEPER_4LW_COMMANDS_WHITELIST")) {
        return;
    }
    const bool may_be_3_4 = image == Image::wurstmeister || image == Image::unknown;
    set_default(variables, "ZOO_4LW_COMMANDS_WHITELIST",
                may_be_3_4                ? "srvr,ruok,mntr,stat,conf,cons,dump,envi,isro,wchs"
                : image == Image::bitnami ? "srvr,ruok,mntr"
                                          : "srvr,ruok");
}

void apply_coordinator_defaults(Variables& variables, Image image) {
    const auto offer = [&variables](const char* name, std::string_view key, const char* value) {
        if (!is_set_in_a_value(variables, key)) {
            set_default(variables, name, value);
        }
    };
    if (image == Image::confluent) {
        offer("ZOOKEEPER_INIT_LIMIT", "initLimit", "10");
        offer("ZOOKEEPER_SYNC_LIMIT", "syncLimit", "5");
    } else if (image == Image::bitnami || image == Image::wurstmeister) {
        offer("ZOO_INIT_LIMIT", "initLimit", "10");
        offer("ZOO_SYNC_LIMIT", "syncLimit", "5");
    }
    if (image == Image::wurstmeister) {
        offer("ZOO_AUTOPURGE_PURGEINTERVAL", "purgeInterval", "1");
    }
    if (!java::parse_boolean(value_of(variables, "ZOO_STANDALONE_ENABLED")).value_or(true)) {
        offer("ZOO_SERVERS", "server.1=", "server.1=localhost:2888:3888");
    }
}

}  // namespace

std::string complete_coordinator_variables(const Container& container, Image stated,
                                           Variables& variables) {
    const Image image =
        stated == Image::unknown ? guess_coordinator_image(container, variables) : stated;
    name_servers(variables);
    translate_to_lines(variables);
    translate_log_level(variables, "ZOO_LOG_LEVEL");
    translate_log_level(variables, "ZOOKEEPER_LOG4J_ROOT_LOGLEVEL");
    allow_four_letter_words(variables, image);
    if (container.zoo_folders.empty()) {
        apply_coordinator_defaults(variables, image);
    }
    for (const char* const name : {"ZOOKEEPER_SERVER_ID", "ZOO_SERVER_ID", "ZOO_MY_ID"}) {
        if (has_value(variables, name)) {
            return variables[name];
        }
    }
    const bool may_need_one = has_value(variables, "ZOO_SERVERS") ||
                              is_set_in_a_value(variables, "server.1=") ||
                              !container.zoo_folders.empty();
    return may_need_one && image != Image::confluent ? "1" : "";
}

}  // namespace millrace::cli
