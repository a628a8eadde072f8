// What brokers get of the user's Secrets for a bucket.
#include "operator/clients/bucket_access.h"

#include <catch2/catch.hpp>

#include "lib/object_store/credentials_file.h"

namespace millrace::kube_operator::server::bucket_access_test {

TEST_CASE("a key of a bucket reaches the brokers as it is, or is refused without being shown") {
    const api::Bucket bucket{.keys_secret = "s3", .key_id_entry = "id"};
    Secrets secrets;
    REQUIRE(bucket_entries(bucket, secrets).error().message == "there is no Secret s3");
    secrets["s3"].entries = {{"id", "me\n"}};
    REQUIRE(bucket_entries(bucket, secrets).error().message.contains("AWS_SECRET_ACCESS_KEY"));

    std::string& key = secrets["s3"].entries["AWS_SECRET_ACCESS_KEY"];
    for (const char* good : {"a/b+c=", "a #b ;c", "\"a\"", "'a'"}) {
        key = good;
        const auto read = object_store::read_credentials_file(
            bucket_entries(bucket, secrets)->at("credentials"), "default");
        REQUIRE(read);
        REQUIRE((read->access_key_id == "me" && read->secret_access_key == good));
    }
    for (const char* bad : {"hidden\n[other]", "'hidden\"", " "}) {
        key = bad;
        const auto refused = bucket_entries(bucket, secrets);
        REQUIRE((!refused && !refused.error().message.contains("hidden")));
    }
}

TEST_CASE("a session token, the key of an Azure account and the login of a proxy are copied") {
    Secrets secrets;
    secrets["s"].entries = {{"AWS_ACCESS_KEY_ID", "a"},
                            {"AWS_SECRET_ACCESS_KEY", "b"},
                            {"AWS_SESSION_TOKEN", "c\n"},
                            {"AZURE_STORAGE_KEY", "ZA==\n"},
                            {"username", "e"},
                            {"password", "f"}};
    REQUIRE(object_store::read_credentials_file(
                bucket_entries({.keys_secret = "s"}, secrets)->at("credentials"), "default")
                ->session_token == "c");
    REQUIRE(!bucket_entries({.keys_secret = "s", .session_token_entry = "other"}, secrets));
    REQUIRE(*bucket_entries({.url = "az://abc", .keys_secret = "s", .proxy_secret = "s"},
                            secrets) == SecretEntries{{"account-key", "ZA=="}, {"proxy", "e:f"}});
}

TEST_CASE("the copy keeps the keys of the backup that were replaced, up to a bound") {
    Secret copy;
    const auto change_to = [&copy](const std::string& key, std::int64_t millis) {
        SecretEntries entries{{"backup-key", key}};
        keep_replaced_keys(copy, WallTime{millis}, entries);
        copy.entries = entries;
        return copy.entry("replaced-keys");
    };
    REQUIRE(change_to("a", 0).empty());
    change_to("b", 1'000);
    change_to("b", 2'000);
    REQUIRE(change_to("c", 3'000) == "1970-01-01T00:00:03Z b\n1970-01-01T00:00:01Z a\n");
    change_to(std::string(40'000, 'd'), 4'000);
    change_to(std::string(40'000, 'e'), 5'000);
    REQUIRE(change_to("f", 6'000).ends_with("e\n"));
}

}  // namespace millrace::kube_operator::server::bucket_access_test
