// millrace profile.
#include <sys/stat.h>

#include <filesystem>

#include "cli/frame/profiles.h"
#include "cli/kafka/connection/registry_options.h"
#include "cli/kafka/verbs/kubernetes_profile.h"
#include "cli/kafka/verbs/verb.h"
#include "lib/base/properties_writer.h"
#include "lib/base/saved_text.h"
#include "lib/base/unicode.h"
#include "lib/kafka/topic_name.h"
#include "lib/runtime/posix/posix_file_system.h"

namespace millrace::cli {
namespace {

// An application's file has more, such as its group.id, which no command should inherit.
bool is_of_connection(std::string_view key) {
    constexpr std::array kStarts{"bootstrap.servers",
                                 "security.protocol",
                                 "sasl.",
                                 "ssl.",
                                 "tls.enabled",
                                 "millrace.",
                                 "config.providers",
                                 "client.id",
                                 "request.timeout.ms",
                                 "default.api.timeout.ms",
                                 "socket.connection."};
    return registry::is_client_setting(key) ||
           std::ranges::any_of(kStarts,
                               [key](const char* start) { return key.starts_with(start); });
}

// A slip in the security settings must not pass for a setting of the application.
Status check_left_out(const std::string& file, const Property& entry) {
    const std::vector<std::string> vital{"bootstrap.servers", "security.protocol", "sasl.mechanism",
                                         "sasl.jaas.config", "tls.enabled"};
    const bool is_of_login = entry.key == "username" || entry.key == "password";
    const std::string advice =
        is_of_login ? "; the line before it may lack a backslash" : suggestion(entry.key, vital);
    // The keys with a prefix, such as consumer.bootstrap.servers, are the application's.
    const bool has_prefix =
        std::ranges::any_of(vital, [&](const auto& key) { return entry.key.ends_with("." + key); });
    if (advice.empty() || has_prefix) {
        return {};
    }
    return invalid("{}: line {}: unknown key{}", file, entry.line, advice);
}

std::string shown_value(const Property& entry) {
    constexpr std::array kPublicEnds{
        "bootstrap.servers", ".protocol", ".mechanism", ".username", "registry.url",
        ".location",         ".type",     ".enabled",   ".ms",       "client.id"};
    const bool is_public =
        std::ranges::any_of(kPublicEnds, [&](const char* end) { return entry.key.ends_with(end); });
    // A URL may have a login, and a stray backslash joins the next line to a value.
    return is_public && entry.value.find_first_of("@=") == std::string::npos ? entry.value
                                                                             : "[hidden]";
}

// A profile is used in any directory, so the paths in it are made absolute.
void make_absolute(Property& entry, const std::filesystem::path& file) {
    std::error_code ignored;
    if (entry.key.ends_with(".location") && !entry.value.empty() && !entry.value.contains("${")) {
        const std::filesystem::path path = unicode::trim_spaces(entry.value);
        entry.value = std::filesystem::absolute(
            std::filesystem::exists(path, ignored) ? path : file.parent_path() / path, ignored);
    }
}

Status write_private(const std::string& path, std::string_view text) {
    ::umask(S_IRWXG | S_IRWXO);
    const auto files = runtime::make_posix_file_system();
    TRY(files->make_directories(profile_directory()));
    ::chmod(path.c_str(), S_IRUSR | S_IWUSR);  // the new file inherits the mode of an old one
    return files->replace_file(path, as_bytes(text));
}

// Saves the entries with those of a file and the pairs on top, if a client could use them.
Status save_profile(const std::string& name, ProfileEntries entries, const std::string& file,
                    const std::vector<std::string>& pairs) {
    std::vector<ConfigSource> layers{{.origin = "the KafkaCluster"},
                                     {.name = file},
                                     {.entries = TRY(read_client_pairs(pairs)), .origin = "--set"}};
    for (const auto& [key, value] : entries) {
        layers[0].entries.push_back({key, value});
    }
    for (const Property& entry :
         file.empty() ? std::vector<Property>() : TRY(read_client_file(file))) {
        if (is_of_connection(entry.key) || is_profile_file(file)) {
            layers[1].entries.push_back(entry);
        } else {
            TRY(check_left_out(file, entry));
            fmt::print(stderr,
                       "{}: line {} is left out, because it is no setting of a connection.\n", file,
                       entry.line);
        }
    }
    for (ConfigSource& layer : layers) {
        for (Property& entry : layer.entries) {
            make_absolute(entry, layer.name);
            entries[entry.key] = entry.value;
        }
    }
    const Config checked = TRY(
        client_properties(ClientKind::admin, {.is_everyday = true, .layers = std::move(layers)}));
    const ConfigValue* const brokers = find_value(checked.values(), "bootstrap.servers");
    if (brokers == nullptr) {
        return invalid("the profile needs bootstrap.servers; give -b HOST:PORT");
    }
    if (!parse_bootstrap(unicode::trim_spaces(brokers->text))) {
        return invalid("{}: bootstrap.servers is not of the form host:port,...", brokers->origin);
    }
    return write_private(profile_path(name), properties_text(entries));
}

std::string profile_brokers(const std::string& name) {
    const auto entries = read_client_file(profile_path(name));
    if (!entries) {
        return entries.error().message;
    }
    const Property* const found = find_by(*entries, "bootstrap.servers", &Property::key);
    return found == nullptr ? "" : shown_value(*found);
}

Status add_profile_row(VerbCall& call, const std::string& name) {
    const bool is_current = name == TRY(current_profile());
    call.rows.add(ObjectText()
                      .shown("name", name)
                      .json("current", fmt::to_string(is_current))
                      .shown("brokers", profile_brokers(name))
                      .close());
    return {};
}

Result<std::string> named_or_current(const std::string& given) {
    std::string name = given.empty() ? TRY(current_profile()) : given;
    TRY(name.empty() ? invalid("no profile is in use; see 'millrace profile list'")
                     : check_profile_exists(name));
    return name;
}

Status profile_list(VerbCall& call) {
    for (const std::string& name : profile_names()) {
        TRY(add_profile_row(call, name));
    }
    return {};
}

Status profile_use(VerbCall& call) {
    TRY(check_profile_exists(call.name));
    TRY(write_private(current_profile_path(), call.name + "\n"));
    Options now;
    if (resolve_cluster({.is_everyday = true}, now) &&
        now.cluster_origin() != "the profile " + call.name) {
        fmt::print(stderr, "WARNING: A variable still selects {}.\n", cluster_name(now));
    }
    return add_profile_row(call, call.name);
}

Status profile_create(VerbCall& call) {
    const Options& options = call.options;
    if (!kafka::check_topic_name(call.name)) {
        return invalid("the name of a profile may have only letters, digits, '.', '_' and '-'");
    }
    if (check_profile_exists(call.name) && !options.has("force")) {
        return invalid("the profile {} already exists; --force replaces it", call.name);
    }
    const bool is_of_resources = options.has("kafka-cluster") || options.has("kafka-user");
    for (const char* const option : {"listener", "namespace", "context", "kubeconfig"}) {
        if (options.has(option) && !is_of_resources) {
            return invalid("--{} needs --kafka-cluster or --kafka-user", option);
        }
    }
    std::vector<std::string> pairs = options.all("set");
    for (const auto& [option, key] : {std::pair{"bootstrap-server", "bootstrap.servers="},
                                      {"registry", "schema.registry.url="}}) {
        if (const auto value = options.text(option)) {
            pairs.push_back(key + *value);
        }
    }
    TRY(save_profile(call.name,
                     is_of_resources ? TRY(kubernetes_profile(options)) : ProfileEntries(),
                     options.text_or("from", ""), pairs));
    return profile_use(call);
}

Status profile_set(VerbCall& call) {
    if (call.name.empty()) {
        return invalid("say what to set, as in brokers=kafka:9092");
    }
    const std::string name = TRY(named_or_current(call.options.text_or("profile", "")));
    TRY(save_profile(name, {}, profile_path(name), call.options.operands()));
    return add_profile_row(call, name);
}

Status profile_show(VerbCall& call) {
    const std::string name = TRY(named_or_current(call.name));
    ArrayText rows;
    for (const Property& entry : TRY(read_client_file(profile_path(name)))) {
        rows.add(ObjectText().shown("key", entry.key).shown("value", shown_value(entry)).close());
    }
    call.rows.add(ObjectText()
                      .shown("name", name)
                      .shown("file", profile_path(name))
                      .json("properties", rows.close())
                      .close());
    return {};
}

Status profile_clear(VerbCall& call) {
    TRY(write_private(current_profile_path(), ""));
    return profile_list(call);
}

Status profile_delete(VerbCall& call) {
    TRY(check_profile_exists(call.name));
    TRY(runtime::make_posix_file_system()->remove(profile_path(call.name)));
    if (parse_input_file(current_profile_path(), decode_saved_value).value_or("") == call.name) {
        TRY(write_private(current_profile_path(), ""));
    }
    call.rows.add(ObjectText().shown("name", call.name).text("status", "deleted").close());
    return {};
}

constexpr std::array kProfileOptions{
    lettered('b', {"bootstrap-server", "host:port,...", "The brokers."}),
    other_spelling("brokers", "bootstrap-server"),
    Option{"registry", "url,...", "The schema registry."},
    Option{"from", "file", "Copy the connection from a client.properties, or from kcat's file."},
    lettered('F', other_spelling("command-config", "from")),
    lettered('s', {"set", "key=value", "A client property, as Java, kcat or rpk names it.", true}),
    lettered('X', other_spelling("config-opt", "set")),
    Option{"kafka-cluster", "name", "Take the address and the CA of this KafkaCluster."},
    Option{"kafka-user", "name", "Take the login of this KafkaUser, and its cluster."},
    Option{"listener", "name", "The listener of that cluster; default one that fits the user."},
    lettered('n', {"namespace", "name", "As for kubectl."}),
    Option{"context", "name", "As for kubectl."},
    Option{"kubeconfig", "file", "As for kubectl."},
    Option{"force", "", "Replace a profile of this name."},
    Option{"profile", "profile", "Change this profile, and not the current one."},
};
constexpr std::array kProfileVerbs{
    Verb{
        "create,add", "NAME",
        "bootstrap-server,registry,from,set,kafka-cluster,kafka-user,listener,namespace,context,kubeconfig,force",
        profile_create, "Save a cluster under a name, and use it."},
    Verb{"list,ls", "", "", profile_list, "List profiles."},
    Verb{"use", "PROFILE", "", profile_use, "Use this profile from now on."},
    Verb{"show,print,describe,current", "[PROFILE]", "", profile_show,
         "Show a profile without its secrets."},
    Verb{"set", "[KEY=VALUE...]", "profile", profile_set, "Change the current profile."},
    Verb{"clear", "", "", profile_clear, "Use no profile from now on."},
    Verb{"delete,rm", "PROFILE...", "", profile_delete, "Delete profiles."},
};

}  // namespace

const Noun kProfileNoun{kProfileVerbs, kProfileOptions,
                        "  millrace profile create prod --from client.properties\n"
                        "  millrace profile create shop --kafka-cluster demo --kafka-user shop\n",
                        Noun::Needs::nothing};

}  // namespace millrace::cli
