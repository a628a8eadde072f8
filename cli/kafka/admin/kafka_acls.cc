// kafka-acls.sh: lists, adds and removes ACLs (Kafka's AclCommand).
#include "cli/kafka/admin/kafka_acls.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdio>

#include "cli/kafka/admin/acl_backends.h"
#include "cli/kafka/admin/admin_tool.h"
#include "lib/base/collections.h"
#include "lib/base/java_values.h"

namespace millrace::cli {
namespace {

using broker::acl::Entries;
using kafka::AclFilter;
using kafka::AclOperation;
using kafka::AclPermission;
using kafka::constant_name;
using kafka::PatternType;
using kafka::ResourcePattern;
using kafka::ResourceType;

constexpr std::array kAclsOptions{
    Option{"bootstrap-server", "host:port,...", "The brokers to connect to."},
    Option{"command-config", "file", "Client properties."},
    Option{"authorizer-properties", "key=value",
           "Edit the ACLs in ZooKeeper directly: zookeeper.connect=host:2181.", true},
    Option{"zk-tls-config-file", "file",
           "With --authorizer-properties: a file of zookeeper.ssl.* settings."},
    Option{"authorizer", "class", "kafka.security.authorizer.AclAuthorizer, which is the default."},
    Option{"list", "", "Show the ACLs of the named resources, or all."},
    Option{"add", "", "Add ACLs."},
    Option{"remove", "", "Remove the named ACLs; without a principal, all ACLs of the resources."},
    Option{"topic", "name", "A topic; '*' is every topic.", true},
    Option{"group", "name", "A consumer group; '*' is every group.", true},
    Option{.name = "cluster",
           .value = "name",
           .doc = "The cluster resource. A name may follow and is ignored.",
           .repeatable = true,
           .implied = ""},
    Option{"transactional-id", "id", "A transactional id; '*' is every id.", true},
    Option{"delegation-token", "id", "A delegation token; '*' is every token.", true},
    Option{"user-principal", "User:name",
           "A user whose delegation tokens others may create or describe.", true},
    Option{
        "resource-pattern-type", "type",
        "literal (the default) or prefixed. With --list and --remove also any (either type) and match (all patterns that cover the name)."},
    Option{"allow-principal", "User:name", "A principal to allow; User:'*' matches all users.",
           true},
    Option{"deny-principal", "User:name",
           "A principal to deny. Deny rules take precedence over allow rules.", true},
    Option{"allow-host", "address", "A host from which access is allowed (default: '*').", true},
    Option{"deny-host", "address", "A host from which access is denied (default: '*').", true},
    Option{
        "operation", "name",
        "All (the default), Read, Write, Create, Delete, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite, CreateTokens, DescribeTokens.",
        true},
    Option{
        "producer", "",
        "Write, Describe and Create on the topics; Write and Describe on the transactional ids."},
    Option{"idempotent", "", "With --producer: also IdempotentWrite on the cluster."},
    Option{"consumer", "", "Read and Describe on the topics; Read on the groups."},
    Option{"principal", "User:name", "With --list: only the ACLs of this principal.", true},
    Option{"force", "", "Do not ask for confirmation."},
};
constexpr Usage kAclsUsage{
    .program = "kafka-acls.sh",
    .summary = "Lists, adds and removes access control lists.",
    .options = kAclsOptions,
    .operands = "",
    .examples =
        "  kafka-acls.sh --bootstrap-server localhost:9092 --add --allow-principal User:alice --producer --topic orders\n"
        "  kafka-acls.sh --bootstrap-server localhost:9092 --list --topic orders --resource-pattern-type match\n",
    .misuse = exit_failed,
};
// Each option with those that it excludes.
constexpr std::array kAclsConflicts{
    std::pair("list", "producer,consumer,allow-host,allow-principal,deny-host,deny-principal"),
    std::pair("producer", "operation,deny-principal,deny-host"),
    std::pair("consumer", "operation,deny-principal,deny-host")};

std::optional<std::string> acls_misuse(const Options& options) {
    const auto has = [&](std::string_view option) { return options.has(option); };
    const bool asks_brokers = has("bootstrap-server");
    if (asks_brokers && has("authorizer")) {
        return "Only one of --bootstrap-server or --authorizer must be specified";
    }
    if (!asks_brokers && !has("authorizer-properties")) {
        return R"(Missing required argument "[bootstrap-server]" or "[authorizer-properties]")";
    }
    if (!asks_brokers && has("command-config")) {
        return "The --command-config option can only be used with --bootstrap-server option";
    }
    if (asks_brokers && has("authorizer-properties")) {
        return "The --authorizer-properties option can only be used with --authorizer option";
    }
    if (std::ranges::count_if(std::array{"list", "add", "remove"}, has) != 1) {
        return "Command must include exactly one action: --list, --add, --remove. ";
    }
    for (const auto& [option, others] : kAclsConflicts) {
        if (auto conflict = conflicting_option(options, option, others)) {
            return conflict;
        }
    }
    if (has("principal") && !has("list")) {
        return "The --principal option is only available if --list is set";
    }
    if (has("producer") && !has("topic")) {
        return "With --producer you must specify a --topic";
    }
    if (has("idempotent") && !has("producer")) {
        return "The --idempotent option is only available if --producer is set";
    }
    const bool is_for_producers = has("cluster") || has("transactional-id");
    if (has("consumer") &&
        (!has("topic") || !has("group") || (is_for_producers && !has("producer")))) {
        return "With --consumer you must specify a --topic and a --group and no --cluster or --transactional-id option should be specified.";
    }
    return std::nullopt;
}

std::vector<std::string> trimmed(const Options& options, std::string_view option) {
    return to_vector<std::string>(options.all(option),
                                  [](const std::string& value) { return java::trim(value); });
}

Result<std::vector<std::string>> principals(const Options& options, std::string_view option) {
    std::vector<std::string> values = trimmed(options, option);
    for (const std::string& value : values) {
        if (!kafka::parse_principal(value)) {
            return invalid("expected a string in format principalType:principalName but got " +
                           value);
        }
    }
    return values;
}

// The allowed and denied principals, from their hosts, with these operations.
Result<Entries> entries_for(const Options& options, const std::vector<AclOperation>& operations) {
    Entries entries;
    for (const AclPermission permission : {AclPermission::allow, AclPermission::deny}) {
        const std::string side = permission == AclPermission::allow ? "allow" : "deny";
        std::vector<std::string> hosts = trimmed(options, side + "-host");
        if (hosts.empty()) {
            hosts.emplace_back(kafka::kAclWildcard);
        }
        for (const std::string& principal : TRY(principals(options, side + "-principal"))) {
            for (const std::string& host : hosts) {
                for (const AclOperation operation : operations) {
                    entries.insert({principal, host, operation, permission});
                }
            }
        }
    }
    return entries;
}

// The operations that the command line means for a type of resource; none: a role says nothing about such resources.
std::vector<AclOperation> operations_for(const Options& options, ResourceType type) {
    using enum AclOperation;
    const bool produces = options.has("producer");
    const bool consumes = options.has("consumer");
    std::vector<AclOperation> operations;
    const auto add_if = [&](bool wanted, ResourceType on,
                            std::initializer_list<AclOperation> more) {
        if (wanted && type == on) {
            operations.insert(operations.end(), more);
        }
    };
    add_if(produces, ResourceType::topic, {write, describe, create});
    add_if(produces, ResourceType::transactional_id, {write, describe});
    add_if(options.has("idempotent"), ResourceType::cluster, {idempotent_write});
    add_if(consumes, ResourceType::topic, {read, describe});
    add_if(consumes, ResourceType::group, {read});
    if (produces || consumes) {
        return operations;
    }
    for (const std::string& name : trimmed(options, "operation")) {
        operations.push_back(kafka::acl_word<AclOperation>(name));
    }
    return operations.empty() ? std::vector{all} : operations;
}

Status check_operations(ResourceType type, const Entries& entries) {
    const kafka::AclOperations valid =
        kafka::operations_of(type) | kafka::bit_of(AclOperation::all);
    const auto is_valid = [&](AclOperation operation) {
        return (valid & kafka::bit_of(operation)) != 0;
    };
    if (std::ranges::all_of(entries, is_valid, &kafka::AclEntry::operation)) {
        return {};
    }
    std::vector<std::string_view> names;
    for (std::int8_t code = 0; code <= std::to_underlying(AclOperation::describe_tokens); ++code) {
        if (const auto operation = kafka::acl_word<AclOperation>(code); is_valid(operation)) {
            names.push_back(kafka::pascal_name(operation));
        }
    }
    return invalid("ResourceType {} only supports operations {}", constant_name(type),
                   fmt::join(names, ", "));
}

// The resources of the command line. The pattern type may be one that only filters have.
Result<std::vector<ResourcePattern>> read_resources(const Options& options) {
    const std::string type_name = options.text_or("resource-pattern-type", "literal");
    const auto pattern_type = kafka::acl_word<PatternType>(type_name);
    if (pattern_type == PatternType::unknown) {
        return invalid("Value [{}] is not one of [ANY|MATCH|LITERAL|PREFIXED]", type_name);
    }
    if (options.has("add") && pattern_type < PatternType::literal) {
        return invalid("A '--resource-pattern-type' value of '{}' is not valid when adding acls.",
                       constant_name(pattern_type));
    }
    std::vector<ResourcePattern> resources;
    const auto add = [&](ResourceType type, const std::vector<std::string>& names) {
        for (const std::string& name : std::set(names.begin(), names.end())) {
            resources.push_back({type, pattern_type, name});
        }
    };
    add(ResourceType::topic, trimmed(options, "topic"));
    if (options.has("idempotent") ||
        (options.has("cluster") &&
         (pattern_type == PatternType::literal || options.is_everyday()))) {
        resources.push_back(
            {ResourceType::cluster, PatternType::literal, std::string(kafka::kClusterResource)});
    }
    add(ResourceType::group, trimmed(options, "group"));
    add(ResourceType::transactional_id, options.all("transactional-id"));
    add(ResourceType::delegation_token, trimmed(options, "delegation-token"));
    add(ResourceType::user, trimmed(options, "user-principal"));
    if (resources.empty() && !options.has("list")) {
        return invalid(
            "You must provide at least one resource: --topic <topic> or --cluster or --group <group> or --delegation-token <Delegation Token ID>");
    }
    return resources;
}

// A resource and the entries that are added to it or removed from it. To remove none is to remove all.
struct Change {
    ResourcePattern resource;
    Entries entries;
};

Result<std::vector<Change>> read_changes(const Options& options) {
    std::vector<Change> changes;
    for (ResourcePattern& resource : TRY(read_resources(options))) {
        const std::vector<AclOperation> operations = operations_for(options, resource.type);
        if (operations.empty()) {
            continue;
        }
        Entries entries = TRY(entries_for(options, operations));
        TRY(check_operations(resource.type, entries));
        if (entries.empty() && options.has("add")) {
            return invalid(
                "You must specify one of: --allow-principal, --deny-principal when trying to add ACLs.");
        }
        changes.push_back({std::move(resource), std::move(entries)});
    }
    return changes;
}

std::string to_text(const ResourcePattern& pattern) {
    return fmt::format("`ResourcePattern(resourceType={}, name={}, patternType={})`",
                       constant_name(pattern.type), pattern.name,
                       constant_name(pattern.pattern_type));
}

std::string to_text(const Entries& entries) {
    std::vector<std::string> lines;
    for (const kafka::AclEntry& entry : entries) {
        lines.push_back(fmt::format("\t(principal={}, host={}, operation={}, permissionType={})",
                                    entry.principal, entry.host, constant_name(entry.operation),
                                    constant_name(entry.permission)));
    }
    return fmt::format("\n {} \n", fmt::join(lines, "\n"));
}

AclFilter filter_of(const ResourcePattern& resource) {
    return {.type = resource.type, .pattern_type = resource.pattern_type, .name = resource.name};
}

Result<bool> is_confirmed(const Change& change) {
    if (change.entries.empty()) {
        fmt::print("Are you sure you want to delete all ACLs for resource filter {}? (y/n)\n",
                   to_text(change.resource));
    } else {
        fmt::print("Are you sure you want to remove ACLs: {} from resource filter {}? (y/n)\n",
                   to_text(change.entries), to_text(change.resource));
    }
    const auto line = read_answer();
    if (!line) {
        return invalid("there is no answer on standard input; --force removes without asking");
    }
    return java::equals_ignoring_case(java::trim(*line), "y");
}

// principal: only the entries of this one, if it is set.
void print_acls(const AclsByPattern& acls, const std::optional<std::string>& principal) {
    for (auto [pattern, entries] : acls) {
        std::erase_if(entries, [&](const kafka::AclEntry& entry) {
            return principal && entry.principal != principal;
        });
        if (!entries.empty()) {
            fmt::print("Current ACLs for resource {}: {}\n", to_text(pattern), to_text(entries));
        }
    }
}

Status list_acls(AclBackend& backend, const Options& options,
                 const std::vector<Change>& resources) {
    const std::vector<std::string> wanted = TRY(principals(options, "principal"));
    AclsByPattern found;
    if (resources.empty()) {
        TRY(backend.list({}, found));
    }
    for (const Change& named : resources) {
        TRY(backend.list(filter_of(named.resource), found));
    }
    if (wanted.empty()) {
        print_acls(found, std::nullopt);
    }
    for (const std::string& principal : wanted) {
        fmt::print("ACLs for principal `{}`\n", principal);
        print_acls(found, principal);
    }
    return {};
}

Status remove_acls(AclBackend& backend, const Change& change) {
    std::vector<AclFilter> filters;
    for (const kafka::AclEntry& entry : change.entries) {
        AclFilter& filter = filters.emplace_back(filter_of(change.resource));
        filter.principal = entry.principal;
        filter.host = entry.host;
        filter.operation = entry.operation;
        filter.permission = entry.permission;
    }
    return backend.remove(filters.empty() ? std::vector{filter_of(change.resource)} : filters);
}

Status run(const Options& options, std::vector<Change> changes) {
    // All questions come before the connection, which would not outlast a long pause.
    if (options.has("remove") && !options.has("force")) {
        for (Change& change : std::exchange(changes, {})) {
            if (TRY(is_confirmed(change))) {
                changes.push_back(std::move(change));
            }
        }
    }
    const std::unique_ptr<AclBackend> backend = TRY(open_acl_backend(options));
    if (options.has("list")) {
        return list_acls(*backend, options, changes);
    }
    for (const Change& change : changes) {
        if (options.has("remove")) {
            TRY(remove_acls(*backend, change));
            continue;
        }
        fmt::print("Adding ACLs for resource {}: {}\n", to_text(change.resource),
                   to_text(change.entries));
        TRY(backend->add(change.resource, change.entries));
    }
    return {};
}

}  // namespace

Result<admin::Acls> acls_to_add(Options options) {
    options.set("add");
    if (const auto message = acls_misuse(options)) {
        return invalid(*message);
    }
    admin::Acls acls;
    for (const Change& change : TRY(read_changes(options))) {
        for (const kafka::AclEntry& entry : change.entries) {
            acls.push_back({change.resource, entry});
        }
    }
    return acls;
}

Result<std::vector<AclFilter>> acl_resource_filters(Options options) {
    const std::string type = options.text_or("resource-pattern-type", "any");
    options.set("resource-pattern-type", {type});
    options.set("list");
    auto filters = to_vector<AclFilter>(TRY(read_resources(options)), filter_of);
    if (filters.empty()) {
        filters.push_back({.pattern_type = kafka::acl_word<PatternType>(type)});
    }
    return filters;
}

int kafka_acls(const Invocation& invocation) {
    const auto options = read_options(kAclsUsage, invocation);
    if (!options) {
        return options.error();
    }
    if (const auto message = acls_misuse(*options)) {
        return misuse_error(invocation, *message);
    }
    Result<std::vector<Change>> changes = read_changes(*options);
    if (!changes) {
        return refusal(invocation, changes.error());
    }
    const Status done = run(*options, std::move(*changes));
    if (!done && done.error().code == Errc::unsupported) {
        return refusal(invocation, done.error());
    }
    if (!done) {
        fmt::print("Error while executing ACL command: {}\n", done.error().message);
        return exit_failed;
    }
    return exit_ok;
}

}  // namespace millrace::cli
