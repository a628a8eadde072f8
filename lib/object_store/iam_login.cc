#include "lib/object_store/iam_login.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/collections.h"
#include "lib/base/json_writer.h"
#include "lib/base/text.h"
#include "lib/object_store/credential_source.h"
#include "lib/object_store/routes.h"
#include "lib/sasl/plain.h"

namespace millrace::object_store {

struct AwsIdentity {
    std::vector<std::string> hosts;
    std::string_view prefix;  // of its settings
    Routes routes;
    std::optional<CredentialSource> keys = std::nullopt;

    // A resolver would end a name at a zero byte, so only plain names match a pattern.
    bool may_sign_for(const std::string& host) const {
        return std::ranges::any_of(hosts, [&](std::string_view allowed) {
            return allowed == host ||
                   (allowed.starts_with("*.") && host.ends_with(allowed.substr(1)) &&
                    runtime::percent_encode(host) == host);
        });
    }
};

namespace {

class IamLogin final : public sasl::Login {
 public:
    IamLogin(runtime::Loop& loop, sasl::JaasEntry entry, std::shared_ptr<AwsIdentity> of_broker)
        : x_loop(loop), x_entry(std::move(entry)), x_of_broker(std::move(of_broker)) {}

    std::string_view mechanism() const override { return kIamMechanism; }

    // Whoever gets a signature can log in with it, and the source names the hosts of its brokers.
    void begin(const std::string& host, Callback then) override {
        if (const auto id = x_entry.option("awsAccessKeyId")) {
            then(exchange(host, {*id, *x_entry.option("awsSecretAccessKey"),
                                 x_entry.option("awsSessionToken").value_or("")}));
        } else if (!x_of_broker || !x_of_broker->may_sign_for(host)) {
            then(
                fail(Errc::invalid_argument,
                     fmt::format("the brokers' own credentials are used only with verified TLS, at "
                                 "the hosts in millrace.link.iam.hosts; add {:.255} there, or give "
                                 "awsAccessKeyId and awsSecretAccessKey in sasl.jaas.config",
                                 host)));
        } else {
            auto sign = [this, host, then = std::move(then)](const auto& keys) mutable {
                keys ? then(exchange(host, *keys))
                     : then(fail(named_below(x_of_broker->prefix, keys.error())));
            };
            x_of_broker->keys->get(x_life.guard(std::move(sign)));
        }
    }

 private:
    std::unique_ptr<sasl::ClientExchange> exchange(const std::string& host,
                                                   const Credentials& keys) const {
        std::string region = "us-east-1";
        for (const std::string& label : words_of(host, ".")) {
            const bool is_region = label.find('-') == 2 && std::ranges::count(label, '-') >= 2;
            region = is_region ? label : region;
        }
        region = x_entry.option("awsRegion").value_or(region);
        runtime::HttpRequest request{
            .query = {{"Action", "kafka-cluster:Connect"}, {"X-Amz-Expires", "900"}},
            .headers = {{"host", host}}};
        presign(request, keys, region, "kafka-cluster", x_loop.wall_now());
        ObjectText payload;
        payload.text("version", "2020_10_22").text("host", host).text("user-agent", "millrace");
        for (const auto& [name, value] : request.query) {
            payload.text(lower_case(name), value);
        }
        return std::make_unique<sasl::SingleToken>(to_bytes(payload.close()));
    }

    runtime::Loop& x_loop;
    sasl::JaasEntry x_entry;
    std::shared_ptr<AwsIdentity> x_of_broker;
    runtime::Life x_life;
};

}  // namespace

OpenedIdentity open_aws_identity(const runtime::Runtime& runtime, const Config& config) {
    constexpr std::string_view kOwn = "millrace.link.aws.";
    const std::vector<std::string> hosts = config.list("millrace.link.iam.hosts");
    if (hosts.empty()) {
        return nullptr;
    }
    const auto prefix = config.family(kOwn).empty() ? kSettingPrefix : kOwn;
    const auto find = [&](std::string_view name) {
        return value_or(config.values(), name, {}).text;
    };
    const auto read = read_identity(find, prefix);
    auto routes = read ? open_routes(runtime, *read) : fail(read.error());
    if (!routes) {
        return fail(named_below(prefix, routes.error()));
    }
    auto identity = std::make_shared<AwsIdentity>(hosts, prefix, std::move(*routes));
    identity->keys.emplace(runtime, *identity->routes.to_credentials,
                           runtime.disk.new_group("link-aws", 1), read->credentials);
    return identity;
}

Result<std::unique_ptr<sasl::Login>> make_iam_login(runtime::Loop& loop, sasl::JaasEntry entry,
                                                    const OpenedIdentity& of_broker) {
    const bool has_keys = entry.option("awsAccessKeyId") && entry.option("awsSecretAccessKey");
    for (const auto& [name, value] : entry.options) {
        const bool is_key =
            name == "awsAccessKeyId" || name == "awsSecretAccessKey" || name == "awsSessionToken";
        if (is_key ? !has_keys : name != "awsRegion") {
            return fail(
                Errc::invalid_argument,
                fmt::format("sasl.jaas.config: {:.100} is not supported; IAM takes awsRegion, "
                            "and awsAccessKeyId with awsSecretAccessKey and awsSessionToken",
                            name));
        }
    }
    auto identity = has_keys ? nullptr : TRY(OpenedIdentity(of_broker));
    return std::make_unique<IamLogin>(loop, std::move(entry), std::move(identity));
}

}  // namespace millrace::object_store
