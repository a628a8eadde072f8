// Values that stand outside a file of settings.
#include "lib/java/config_providers.h"

namespace millrace::kafka::config_providers_test {
namespace {

const std::map<std::string, std::string> kEnvironment{{"RACK", "r1"}, {"ODD", "${env:RACK}"}};

Result<std::string> read_file(const std::string& path) {
    if (path == "/secrets") {
        return "\ufeffid=7\nother=8\n";
    }
    return path == "/dir/name" ? Result<std::string>("content") : fail(Errc::not_found, path);
}

std::string resolved(std::string value, const std::string& providers = "env,file,directory",
                     const Property& parameter = {}) {
    const std::string package = "org.apache.kafka.common.config.provider.";
    std::vector<Property> entries{
        {"config.providers", providers, 1},
        {"config.providers.env.class", package + "EnvVarConfigProvider", 2},
        {"config.providers.file.class", package + "FileConfigProvider", 3},
        {"config.providers.directory.class", package + "DirectoryConfigProvider", 4},
        {"config.providers.vault.class", "com.example.VaultProvider", 5},
        parameter};
    std::vector<ConfigSource> layers{{.entries = {{"k", std::move(value), 1}}},
                                     {.entries = entries}};
    const Status done = resolve_variables(layers, {read_file, kEnvironment});
    return done ? layers.front().entries.back().value : "error: " + done.error().message;
}

}  // namespace

TEST_CASE("values come from the environment, files of properties and files of their own") {
    REQUIRE(resolved("${env:RACK}") == "r1");
    REQUIRE(resolved("a-${file:/secrets:id}-${directory:/dir:name}-b") == "a-7-content-b");
    REQUIRE(resolved("${env:ODD}") == "${env:RACK}");
}

TEST_CASE("what cannot be found stays as it stands, a file that is missing is an error") {
    REQUIRE(resolved("${env:NONE}${env:RACK}") == "${env:NONE}r1");
    REQUIRE(resolved("${vault:a:b}") == "${vault:a:b}");
    REQUIRE(resolved("${open") == "${open");
    REQUIRE(resolved("${env:RACK}", "") == "${env:RACK}");
    REQUIRE(resolved("${file:/none:id}") == "error: k: /none");
}

TEST_CASE("a variable of a provider that cannot be loaded does not become the value") {
    REQUIRE(
        resolved("${vault:a:b}", "env,vault").starts_with("error: k: the provider VaultProvider"));
    REQUIRE(resolved("${env:RACK}", "env,vault") == "r1");
}

TEST_CASE("a provider reads nothing outside of allowed.paths and allowlist.pattern") {
    const auto limited = [](std::string value, const std::string& key, const std::string& limit) {
        return resolved(std::move(value), "env,file,directory", {"config.providers." + key, limit});
    };
    const std::string files = "file.param.allowed.paths";
    REQUIRE(limited("${file:/dir/../secrets:id}", files, "/dir,/secrets") == "7");
    REQUIRE(limited("${file:/secrets:id}", files, "/sec") ==
            "error: k: the path /secrets is not allowed by config.providers." + files);
    REQUIRE(limited("${file:/dir/../secrets:id}", files, "/dir").contains("not allowed"));
    REQUIRE(limited("x", files, "dir").contains("not absolute"));
    const std::string directories = "directory.param.allowed.paths";
    REQUIRE(limited("${directory:/dir:name}", directories, "/dir/") == "content");
    REQUIRE(limited("${directory:/dir:../secrets}", directories, "/dir").contains("not allowed"));
    REQUIRE(limited("${env:RACK}", "env.param.allowlist.pattern", "R.*") == "r1");
    REQUIRE(limited("${env:RACK}", "env.param.allowlist.pattern", "R").contains("not allowed"));
    REQUIRE(limited("x", "file.param.allowed.path", "/dir").contains("no such parameter"));
    REQUIRE(limited("x", "file.param.alowed.paths", "/dir").contains("no such parameter"));
    REQUIRE(limited("${file:/secrets:id}", "file.param.secrets", "/secrets") == "7");
}

TEST_CASE("provided values are marked, and hidden in the messages of later checks") {
    const std::map<std::string, std::string> environment{{"A", "inner://secret-host:x"}};
    std::vector<ConfigSource> layers{
        {.entries = {{"config.providers", "env"},
                     {"config.providers.env.class", "EnvVarConfigProvider"},
                     {"broker.rack", "${env:NONE}"},
                     {"listeners", "${env:A}"}}}};
    REQUIRE(resolve_variables(layers, {read_file, environment}));
    REQUIRE_FALSE(layers[0].entries[2].is_provided);
    REQUIRE(layers[0].entries[3].is_provided);
    REQUIRE(hide_provided_values("listeners: 'inner://secret-host:x': INNER at secret-host",
                                 layers) == "listeners: '[hidden]': [hidden] at [hidden]");
}

}  // namespace millrace::kafka::config_providers_test
