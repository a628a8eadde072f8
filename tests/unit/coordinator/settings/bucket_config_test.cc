#include "coordinator/settings/config.h"
#include "lib/runtime/sealed_file_system.h"
#include "tests/support/memory_file_system.h"

namespace bucket_config_test {

using namespace millrace;
using namespace millrace::coordinator;

namespace {

const std::string kBucket = "millrace.bucket.url=file:///bucket\n";
const std::string kSecret = "millrace.backup.secret=sixteen characters\n";
const std::string kUploads = "millrace.backup.enable=true\nmillrace.backup.name=zoo\n";

Config config_of(const std::string& lines) {
    return read_config({.file_name = "zoo.cfg", .file_text = "dataDir=/d\nclientPort=1\n" + lines})
        .value();
}

Result<server::ServerOptions> options_of(const std::string& lines) {
    testing::MemoryFileSystem files;
    files.put("/secret", as_bytes("a secret from a file\n"));
    files.put("/short", as_bytes("short\n"));
    Config config = config_of(lines);
    return server_options(config, "zoo.cfg", files);
}

}  // namespace

TEST_CASE("the settings of the bucket are read, and their secrets are not shown") {
    const auto options = options_of(
        kUploads + kSecret +
        "millrace.bucket.url=s3://b\nmillrace.bucket.endpoint=http://127.0.0.1:1\n"
        "millrace.bucket.access.key.id=id\nmillrace.bucket.secret.access.key=sixteen more\n"
        "millrace.restore.from=old\nmillrace.restore.time=2023-11-14T22:13:20.5Z\n");
    REQUIRE(options->bucket.name == "zoo");
    REQUIRE(options->bucket.interval == 3600s);
    REQUIRE(options->bucket.retention_ms == 604'800'000);
    REQUIRE(options->bucket.origin == "old");
    REQUIRE(options->bucket.origin_time == WallTime{1'700'000'000'500});
    for (const auto& [key, value] : options->settings) {
        REQUIRE_FALSE(value.contains("sixteen"));
    }
    REQUIRE(options_of(kBucket + kSecret + "millrace.backup.name=zoo\n")->bucket.name.empty());
}

TEST_CASE("the secret may come from a file, which an isolated check does not open") {
    const std::string lines = kBucket + kUploads + "millrace.backup.secret.file=/secret\n";
    REQUIRE(options_of(lines)->bucket.secret == "a secret from a file");
    Config config = config_of(lines);
    const auto sealed = server_options(config, "zoo.cfg", runtime::sealed_file_system());
    REQUIRE(runtime::is_from_sealed_file_system(sealed.error()));
}

TEST_CASE("settings of the bucket that cannot work are refused by name") {
    const std::string good = kBucket + kSecret + kUploads;
    const std::vector<std::pair<std::string, std::string>> cases{
        {kSecret + kUploads, "millrace.bucket.url must be"},
        {kBucket + kUploads, "millrace.backup.secret: the secret that encrypts"},
        {kBucket + "millrace.restore.from=old\n", "millrace.backup.secret: the secret"},
        {kBucket + kUploads + "millrace.backup.secret.file=/short\n", "too short"},
        {kBucket + kUploads + "millrace.backup.secret.file=/absent\n", "/absent"},
        {good + "millrace.backup.secret.file=/secret\n", "one of the two"},
        {kBucket + kSecret + "millrace.backup.enable=true\n", "name: it is missing"},
        {good + "millrace.restore.from=a/b\n", "millrace.restore.from: it is not a name"},
        {good + "millrace.restore.from=..\n", "millrace.restore.from: it is not a name"},
        {good + "millrace.restore.from=zoo\n", "a name of its own"},
        {good + "millrace.restore.time=2023-11-14T22:13:20Z\n", "needs millrace.restore.from"},
        {good + "millrace.restore.from=old\nmillrace.restore.time=noon\n", "not a time"},
        {good + "serializeLastProcessedZxid.enabled=false\n", "without its zxid"},
    };
    for (const auto& [lines, wanted] : cases) {
        const auto options = options_of(lines);
        REQUIRE_THAT(options ? "" : options.error().message, Catch::Contains(wanted));
    }
}

}  // namespace bucket_config_test
