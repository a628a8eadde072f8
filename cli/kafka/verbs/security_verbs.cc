// millrace acls and millrace users.
#include <unistd.h>

#include "cli/frame/profiles.h"
#include "cli/kafka/admin/kafka_acls.h"
#include "cli/kafka/verbs/json_tables.h"
#include "cli/kafka/verbs/verb.h"
#include "lib/base/saved_text.h"
#include "lib/base/text.h"

namespace millrace::cli {
namespace {

// The options as kafka-acls.sh takes them. A principal with "=" is one name, whatever its commas.
Result<Options> java_acl_options(const Options& typed) {
    Options options = typed;
    for (const Option& option : kAclsNoun.options) {
        std::vector<std::string> values;
        for (const std::string& value : option.repeatable ? typed.all(option.name) : values) {
            for (const std::string_view part :
                 split_text(value, ',', value.contains('=') ? 1 : SIZE_MAX)) {
                if (part.empty()) {
                    return invalid("--{} has an empty value", option.name);
                }
                const bool is_bare = option.name.ends_with("principal") && !part.contains(':');
                values.push_back(fmt::format("{}{}", is_bare ? "User:" : "", part));
                options.set(option.name, values);
            }
        }
    }
    for (const std::string& name : options.all("operation")) {
        if (kafka::acl_word<kafka::AclOperation>(name) == kafka::AclOperation::unknown) {
            return invalid("there is no operation '{}'; --help lists them", name);
        }
    }
    return options;
}

bool selects_entry(const Options& options, const kafka::AclEntry& entry) {
    const auto allows = [&options](const std::string& option, const std::string& value) {
        return !options.has(option) || std::ranges::count(options.all(option), value) > 0;
    };
    const auto names = [&options](const std::string& side) {
        return options.has(side + "-principal") || options.has(side + "-host");
    };
    const auto is_operation = [&entry](std::string_view name) {
        return kafka::AclFilter{.operation = kafka::acl_word<kafka::AclOperation>(name)}.matches(
            entry);
    };
    const std::string side = entry.permission == kafka::AclPermission::allow ? "allow" : "deny";
    return (names(side) || !(names("allow") || names("deny"))) &&
           allows("principal", entry.principal) && allows(side + "-principal", entry.principal) &&
           allows(side + "-host", entry.host) &&
           (!options.has("operation") ||
            std::ranges::any_of(options.all("operation"), is_operation));
}

Result<admin::Acls> selected_acls(VerbCall& call) {
    const Options options = TRY(java_acl_options(call.options));
    std::set<kafka::AclBinding> found;
    for (const kafka::AclFilter& filter : TRY(acl_resource_filters(options))) {
        for (const kafka::AclBinding& acl : TRY(call.session->ask(admin::describe_acls(filter)))) {
            if (selects_entry(options, acl.entry)) {
                found.insert(acl);
            }
        }
    }
    return to_vector<kafka::AclBinding>(found);
}

ArrayText acl_rows(const admin::Acls& acls) {
    ArrayText rows;
    for (const auto& [pattern, entry] : acls) {
        rows.add(ObjectText()
                     .shown("principal", entry.principal)
                     .shown("host", entry.host)
                     .text("resource_type", kafka::constant_name(pattern.type))
                     .shown("resource_name", pattern.name)
                     .text("pattern_type", kafka::constant_name(pattern.pattern_type))
                     .text("operation", kafka::constant_name(entry.operation))
                     .text("permission", kafka::constant_name(entry.permission))
                     .close());
    }
    return rows;
}

Status acls_list(VerbCall& call) {
    call.rows = acl_rows(TRY(selected_acls(call)));
    return {};
}

Status acls_create(VerbCall& call) {
    if (!call.options.has("operation") && !call.options.has("producer") &&
        !call.options.has("consumer")) {
        return invalid("give --operation, --producer or --consumer");
    }
    const admin::Acls acls = TRY(acls_to_add(TRY(java_acl_options(call.options))));
    TRY(call.session->ask(admin::create_acls(acls)));
    call.rows = acl_rows(acls);
    return {};
}

Status acls_delete(VerbCall& call) {
    const auto selects = [&call](const Option& one) {
        return one.repeatable && call.options.has(one.name);
    };
    if (std::ranges::none_of(kAclsNoun.options, selects)) {
        return invalid("name a principal or a resource; --operation any selects all ACLs");
    }
    const admin::Acls acls = TRY(selected_acls(call));
    if (!acls.empty() && !call.options.has("dry")) {
        if (!call.options.has("no-confirm")) {
            fmt::print(stderr, "{}Delete these ACLs on {}? (y/n)\n",
                       TRY(json_tables(acl_rows(acls).close())), cluster_name(call.options));
            TRY(read_confirmation());
        }
        const auto exactly = [](const kafka::AclBinding& acl) {
            const auto& [of, entry] = acl;
            return kafka::AclFilter{of.type,    of.pattern_type, of.name,         entry.principal,
                                    entry.host, entry.operation, entry.permission};
        };
        TRY(call.session->ask(admin::delete_acls(to_vector<kafka::AclFilter>(acls, exactly))));
        fmt::print(stderr, "These ACLs were deleted on {}:\n", cluster_name(call.options));
    }
    call.rows = acl_rows(acls);
    return {};
}

using UserMechanisms = std::map<std::string, std::vector<std::string>>;

Result<UserMechanisms> scram_users(VerbCall& call) {
    UserMechanisms users;
    for (const auto& [name, user] : TRY(call.session->ask(admin::describe_credentials()))) {
        for (const auto& info : TRY(user).credential_infos) {
            const sasl::ScramKind* const kind = sasl::find_scram(info.mechanism);
            users[name].emplace_back(kind == nullptr ? "UNKNOWN" : kind->name);
        }
        std::ranges::sort(users[name]);
    }
    return users;
}

Result<std::vector<std::string>> mechanisms_of_user(VerbCall& call) {
    const UserMechanisms users = TRY(scram_users(call));
    if (!users.contains(call.name)) {
        return invalid("{}: the user '{}' does not exist{}", cluster_name(call.options), call.name,
                       suggestion(call.name, key_vector(users)));
    }
    return users.at(call.name);
}

Result<std::string> new_password(const Options& options) {
    auto password = options.text("password");
    if (!password && ::isatty(STDIN_FILENO) == 1) {
        const char* const typed = ::getpass("Password: ");
        password = typed == nullptr ? "" : typed;
    } else if (!password) {
        password = trim_text(TRY(decode_saved_text(read_answer().value_or(""))), "\r");
    }
    if (password->empty()) {
        return invalid("the password is empty; give it on standard input, or with --password");
    }
    return *password;
}

// Kafka takes only one change of a user in each request.
Status edit_user(VerbCall& call, const std::vector<std::string>& mechanisms,
                 const std::optional<std::string>& password) {
    for (const std::string& mechanism : mechanisms) {
        const sasl::ScramKind* const kind = sasl::find_scram(upper_case(mechanism));
        if (kind == nullptr) {
            return invalid("the mechanism '{}' is not SCRAM-SHA-256 or SCRAM-SHA-512", mechanism);
        }
        TRY(call.session->ask(admin::alter_credentials(call.name, {{kind, password}})));
    }
    return {};
}

Status users_list(VerbCall& call) {
    for (const auto& [name, mechanisms] :
         call.name.empty() ? TRY(scram_users(call))
                           : UserMechanisms{{call.name, TRY(mechanisms_of_user(call))}}) {
        call.rows.add(
            ObjectText().shown("name", name).shown_list("mechanisms", mechanisms).close());
    }
    return {};
}

Status users_create(VerbCall& call) {
    if (TRY(scram_users(call)).contains(call.name)) {
        return invalid("the user '{}' already exists; 'users update' sets a password", call.name);
    }
    const std::vector<std::string> both{"SCRAM-SHA-256", "SCRAM-SHA-512"};
    TRY(edit_user(call, call.options.has("mechanism") ? call.options.all("mechanism") : both,
                  TRY(new_password(call.options))));
    return call.report("created");
}

Status users_update(VerbCall& call) {
    // The old password must not stay valid with another mechanism.
    auto mechanisms = TRY(mechanisms_of_user(call));
    if (const auto added = call.options.text("mechanism")) {
        std::erase(mechanisms, upper_case(*added));
        mechanisms.insert(mechanisms.begin(), *added);
    }
    TRY(edit_user(call, mechanisms, TRY(new_password(call.options))));
    return call.report("updated");
}

Status users_delete(VerbCall& call) {
    const auto all = TRY(mechanisms_of_user(call));
    TRY(edit_user(call, call.options.has("mechanism") ? call.options.all("mechanism") : all,
                  std::nullopt));
    return call.report("deleted");
}

// The repeatable options are those that select ACLs.
constexpr std::array kAclVerbOptions{
    Option{"allow-principal", "user,...", "Who is allowed, as alice or User:alice.", true},
    Option{"deny-principal", "user,...", "Who is denied.", true},
    Option{"principal", "user,...", "Who is allowed or denied.", true},
    Option{"allow-host", "address,...", "From where access is allowed.", true},
    Option{"deny-host", "address,...", "From where access is denied.", true},
    Option{
        "operation", "name,...",
        "all, read, write, create, delete, alter, describe, cluster_action, describe_configs, alter_configs or idempotent_write.",
        true},
    Option{"topic", "topic,...", "Topics; '*' is the ACL for every topic.", true},
    Option{"group", "group,...", "Groups.", true},
    Option{"transactional-id", "id,...", "Transactional ids.", true},
    Option{"cluster", "", "The cluster resource.", true},
    Option{"resource-pattern-type", "literal|prefixed|match|any",
           "The default is literal for create, and otherwise any."},
    Option{"producer", "", "The operations that a producer needs."},
    Option{"consumer", "", "The operations that a consumer needs."},
    lettered('d', {"dry", "", "Only show what would be deleted."}),
    other_spelling("dry-run", "dry"),
    Option{"no-confirm", "", "Do not ask for confirmation."},
    other_spelling("force", "no-confirm"),
};
constexpr std::array kAclVerbs{
    Verb{"list,ls,describe", "", "principal", acls_list, "List ACLs."},
    Verb{"create,add", "", "producer,consumer", acls_create, "Create ACLs."},
    Verb{"delete,rm", "", "principal,dry,no-confirm", acls_delete,
         "Delete the ACLs that list shows with these options."},
};
constexpr std::array kUserVerbOptions{
    lettered(
        'p',
        {"password", "text",
         "Other users of this machine can see an option. Without it, the password is read from standard input."}),
    other_spelling("new-password", "password"),
    Option{"mechanism", "scram-sha-256|scram-sha-512",
           "Only this mechanism. An update also covers all that the user has."},
};
constexpr std::array kUserVerbs{
    Verb{"list,ls,describe", "[USER]", "", users_list, "List SCRAM users."},
    Verb{"create", "USER", "password,mechanism", users_create, "Create a SCRAM user."},
    Verb{"update,alter", "USER", "password,mechanism", users_update, "Set a new password."},
    Verb{"delete,rm", "USER...", "mechanism", users_delete, "Delete users. Their ACLs stay."},
};

}  // namespace

const Noun kAclsNoun{
    kAclVerbs, kAclVerbOptions,
    "  millrace acls create --allow-principal alice --operation read --topic orders\n"
    "  millrace acls --list    (all options of kafka-acls.sh work too)\n"};
const Noun kUsersNoun{kUserVerbs, kUserVerbOptions,
                      "  millrace users create alice <password.txt\n"};

}  // namespace millrace::cli
