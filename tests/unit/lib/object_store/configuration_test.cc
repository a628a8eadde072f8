#include "lib/object_store/configuration.h"

#include "lib/object_store/credentials_file.h"
#include "tests/unit/lib/object_store/store_rigs.h"

namespace millrace::object_store::configuration_test {

Result<Configuration> read_with(Settings changes) {
    changes.insert({{"url", "s3://b"},
                    {"endpoint", "https://s3.test"},
                    {"access.key.id", "id"},
                    {"secret.access.key", "hunter2"}});
    Settings settings;
    for (const auto& [name, value] : changes) {
        settings["millrace.bucket." + name] = value;
    }
    return read_configuration(sim::source_of(settings));
}

HttpConfiguration s3_with(const Settings& changes) {
    return std::get<HttpConfiguration>(must(read_with(changes)));
}

TEST_CASE("Settings are read as people write them") {
    const HttpConfiguration s3 = s3_with({{"url", "S3://b/x/y/ "},
                                          {"endpoint", "HTTP://[::1]:9000/"},
                                          {"checksum", "MD5"},
                                          {"secret.access.key", "hunter2\r\n"}});
    REQUIRE(s3.url == "s3://b/x/y");
    REQUIRE(s3.prefix == "x/y/");
    REQUIRE(s3.server.host() == "[::1]:9000");
    REQUIRE(s3.checksum == Checksum::md5);
    REQUIRE(std::get<Credentials>(s3.credentials) == Credentials{"id", "hunter2", ""});
    REQUIRE(s3_with({}).server.address == runtime::Endpoint{"s3.test", 443});
    REQUIRE(s3_with({{"path.style", "false"}}).server.host() == "b.s3.test");
    REQUIRE(s3_with({{"endpoint", "http://s3.test:443"}}).server.host() == "s3.test:443");
}

TEST_CASE("A wrong setting is refused by its name, and no secret is quoted") {
    const std::vector<std::pair<Settings, std::string>> cases{
        {{{"url", ""}}, "url must be s3://"},
        {{{"url", "https://s3.test/b"}}, "url must be s3://"},
        {{{"url", "s3://id:hunter2@host/b"}}, "url must be s3://"},
        {{{"url", "s3://"}}, "url must be s3://"},
        {{{"url", "s3://b/../c"}}, "url has an unusable prefix"},
        {{{"url", "file://tier"}}, "url must name an absolute directory"},
        {{{"url", "file:///"}}, "url must name an absolute directory"},
        {{{"url", "file:///tier"}}, "endpoint does not fit a URL with file://"},
        {{{"endpoint", ""}}, "endpoint is not set"},
        {{{"endpoint", "s3.test"}}, "endpoint must be http://"},
        {{{"endpoint", "https://s3.test/b"}}, "endpoint must be http://"},
        {{{"endpoint", "https://id:hunter2@s3.test"}}, "endpoint must be http://"},
        {{{"endpoint", "http://s3.test:70000"}}, "endpoint must be http://"},
        {{{"endpoint", "http://10.0.0.1"}, {"path.style", "false"}}, "path.style must be true"},
        {{{"endpoint", "http://a"}, {"ssl.ca.location", "/ca"}}, "ssl.ca.location does not fit"},
        {{{"path.style", "yes"}}, "path.style is 'yes'"},
        {{{"region", "US East"}}, "region is 'US East'"},
        {{{"checksum", "none"}}, "checksum is 'none'"},
        {{{"credentials", "auto"}}, "credentials is 'auto'"},
        {{{"secret.access.key", "\n"}}, "secret.access.key is not set"},
        {{{"session.token", "hunter2\nx: y"}}, "session.token has a line break"},
        {{{"role.arn", "r"}}, "role.arn does not fit millrace.bucket.credentials=static"},
        {{{"credentials", "file"}}, "access.key.id does not fit"},
        {{{"credentials", "web-identity"},
          {"access.key.id", ""},
          {"secret.access.key", ""},
          {"role.arn", "r"},
          {"web.identity.token.file", "/t"}},
         "sts.endpoint is not set"},
    };
    for (const auto& [changes, words] : cases) {
        const auto read = read_with(changes);
        must_fail(read, Errc::invalid_argument, "millrace.bucket." + words);
        REQUIRE(!read.error().message.contains("hunter2"));
    }
}

TEST_CASE("No address has a default, and the settings of one cloud do not fit another") {
    const auto refused = [](Settings settings, const Settings& base, const std::string& words) {
        settings.insert(base.begin(), base.end());
        settings.insert({{"access.key.id", ""}, {"secret.access.key", ""}});
        const auto read = read_with(settings);
        must_fail(read, Errc::invalid_argument, "millrace.bucket." + words);
        REQUIRE(!read.error().message.contains("hunter2"));
    };
    for (const std::string kind : {"container", "instance", "google"}) {
        refused({{"credentials", kind}}, {}, "credentials.endpoint is not set");
    }
    const Settings azure{{"url", "az://c"},
                         {"azure.account", "a"},
                         {"credentials", "azure-key"},
                         {"azure.account.key", "hunter2A"}};
    refused({{"url", "s3://b"}}, azure, "credentials is 'azure-key'");
    refused({{"credentials", ""}}, azure, "credentials is 'static', but must be one of azure-key");
    refused({{"credentials", "azure-identity"}, {"azure.account.key", ""}}, azure,
            "credentials.endpoint is not set");
    refused({{"credentials", "container"}, {"credentials.endpoint", "http://agent.test/keys"}}, {},
            "credentials.endpoint must begin with https://");
    refused({{"credentials", "azure-identity"},
             {"azure.account.key", ""},
             {"azure.client.id", "c"},
             {"azure.tenant.id", "t"},
             {"credentials.token.file", "/token"},
             {"credentials.endpoint", "https://login.test"},
             {"endpoint", "http://a.test"}},
            azure, "endpoint must begin with https://");
    refused({{"azure.account", ""}}, azure, "azure.account is not set");
    refused({{"azure.account.key", "AccountKey=hunter2;"}}, azure, "azure.account.key must be");
    refused({{"azure.account.key.file", "/key"}}, azure, "azure.account.key or");
    refused({{"endpoint", "https://a.test/c?sig=hunter2"}}, azure, "endpoint may have no path");
    refused({{"kms.key.id", "k"}}, azure, "kms.key.id does not fit");
    refused({{"proxy", "http://u:hunter2@proxy.test"}}, azure, "proxy must be http://");
    refused({{"proxy.credentials.file", "/login"}}, azure, "proxy must be http://");
}

TEST_CASE("A credentials file is read as people save it") {
    const std::string plain = "[default]\naws_access_key_id=id\naws_secret_access_key=a/b+c=";
    std::string utf16 = "\xff\xfe";
    for (const char c : plain) {
        utf16 += {c, '\0'};
    }
    const std::string windows =
        "\xef\xbb\xbf[default]\r\naws_access_key_id = id \r\naws_secret_access_key\t= a/b+c=\r\n";
    const std::string by_hand =
        "; a\n[other]\nnonsense\n[ profile default ] # b\n  AWS_ACCESS_KEY_ID: id # c\n"
        "region = eu\naws_secret_access_key = \"a/b+c=\" ; d\n[x]\naws_access_key_id = x\n";
    const std::string shell =
        "export AWS_ACCESS_KEY_ID='id'\nexport AWS_SECRET_ACCESS_KEY=a/b+c=\xc2\xa0\n";
    for (const std::string& text : {plain, utf16, windows, by_hand, shell}) {
        REQUIRE(must(read_credentials_file(text, "default")) == Credentials{"id", "a/b+c=", ""});
    }
    REQUIRE(must(read_credentials_file(plain + "\naws_session_token=t", "default")).session_token ==
            "t");
    must_fail(read_credentials_file(plain, "prod"), Errc::invalid_argument, "[prod] has no");
    const auto wrapped = read_credentials_file(plain + "\nhunter2", "default");
    must_fail(wrapped, Errc::invalid_argument, "line 4");
    REQUIRE(!wrapped.error().message.contains("hunter2"));
    must_fail(read_credentials_file(plain + "”", "default"), Errc::invalid_argument, "ASCII");
}

}  // namespace millrace::object_store::configuration_test
