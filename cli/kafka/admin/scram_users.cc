#include "cli/kafka/admin/scram_users.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "cli/kafka/admin/admin_tool.h"
#include "lib/base/java_values.h"
#include "lib/kafka/admin/users.h"
#include "lib/sasl/scram.h"

namespace millrace::cli {
namespace {

struct Password {
    std::string text;
    std::int32_t iterations = sasl::kScramIterationsMin;
};

Result<Password> parse_password(std::string_view mechanism, std::string_view value) {
    constexpr std::string_view kIterations = "iterations=";
    constexpr std::string_view kPassword = "password=";
    std::optional<std::int32_t> iterations = -1;  // the default
    if (value.starts_with(kIterations) && value.contains(',')) {
        iterations = java::parse_int32(value.substr(0, value.find(',')).substr(kIterations.size()));
        value.remove_prefix(value.find(',') + 1);
    }
    if (!iterations || !value.starts_with(kPassword) || value == kPassword) {
        return invalid(
            "Invalid credential property {0}: write {0}=[password=secret] or "
            "{0}=[iterations=8192,password=secret]",
            mechanism);
    }
    if (*iterations != -1 && *iterations < sasl::kScramIterationsMin) {
        return invalid("Iterations {} is less than the minimum {} required for {}", *iterations,
                       sasl::kScramIterationsMin, mechanism);
    }
    return Password{std::string(value.substr(kPassword.size())),
                    std::max(*iterations, sasl::kScramIterationsMin)};
}

bool is_mechanism(const std::string& key) {
    return sasl::find_scram(key) != nullptr;
}

}  // namespace

std::vector<std::string> keys_of(const ConfigChanges& changes) {
    std::vector<std::string> keys = changes.deleted;
    for (const auto& [key, value] : changes.added) {
        keys.push_back(key);
    }
    return keys;
}

bool has_credentials(const ConfigChanges& changes) {
    return std::ranges::any_of(keys_of(changes), is_mechanism);
}

Status alter_credentials(AdminSession& session, const std::string& user,
                         const ConfigChanges& changes) {
    if (!std::ranges::all_of(keys_of(changes), is_mechanism)) {
        return invalid(
            "Cannot alter both quota and SCRAM credential configs simultaneously for "
            "'users' using --bootstrap-server.");
    }
    std::vector<admin::CredentialEdit> edits;
    edits.reserve(changes.deleted.size() + changes.added.size());
    for (const std::string& key : changes.deleted) {
        edits.push_back({sasl::find_scram(key)});
    }
    for (const auto& [key, value] : changes.added) {
        const Password password = TRY(parse_password(key, value));
        edits.push_back({sasl::find_scram(key), password.text, password.iterations});
    }
    return session.ask(admin::alter_credentials(user, edits));
}

Status describe_credentials(AdminSession& session, const std::optional<std::string>& user) {
    for (const auto& [name, described] : TRY(session.ask(admin::describe_credentials(user)))) {
        std::vector<std::string> infos;
        for (const auto& info : TRY(described).credential_infos) {
            const sasl::ScramKind* kind = sasl::find_scram(info.mechanism);
            infos.push_back(fmt::format("{}=iterations={}",
                                        kind == nullptr ? "UNKNOWN" : kind->name, info.iterations));
        }
        fmt::print("SCRAM credential configs for user-principal '{}' are {}\n", name,
                   fmt::join(infos, ", "));
    }
    return {};
}

Result<std::string> stored_credential(std::string_view mechanism, std::string_view value) {
    const Password password = TRY(parse_password(mechanism, value));
    return sasl::ScramCredential::of_password(sasl::find_scram(mechanism)->hash, password.text,
                                              password.iterations)
        .to_string();
}

}  // namespace millrace::cli
