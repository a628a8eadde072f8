// What every store must do. If MILLRACE_TEST_BUCKET holds the properties of a bucket, the cases with
// the tag [store] use that bucket in place of the others.
#include <fmt/format.h>

#include "lib/base/properties.h"
#include "tests/support/manual_loop.h"
#include "tests/support/memory_file_system.h"
#include "tests/support/wire_network.h"
#include "tests/unit/lib/object_store/store_rigs.h"

namespace millrace::object_store::conformance_test {

std::unique_ptr<Rig> real_store() {
    if (const char* const properties = std::getenv("MILLRACE_TEST_BUCKET")) {
        static int cases = 0;
        Settings settings;
        for (const Property& entry : must(parse_properties(properties))) {
            settings[entry.key] = entry.value;
        }
        settings["millrace.bucket.url"] += fmt::format("/{}", ++cases);
        return std::make_unique<RealRig>(settings);
    }
    return std::make_unique<RealDirectoryRig>();
}

std::unique_ptr<Rig> every_store() {
    if (std::getenv("MILLRACE_TEST_BUCKET") != nullptr) {
        return real_store();
    }
    const std::string kind = GENERATE("s3", "s3 with md5", "simulated directory", "directory");
    UNSCOPED_INFO(kind);
    if (kind == "directory") {
        return real_store();
    }
    auto rig = std::make_unique<SimulatedRig>();
    if (kind == "s3 with md5") {
        rig->open_s3({{"checksum", "md5"}});
    } else if (kind == "simulated directory") {
        rig->open_directory();
    }
    return rig;
}

TEST_CASE("A store returns objects, ranges and sizes", "[store]") {
    const auto rig = every_store();
    const std::string bytes = pattern(100'000);
    must(rig->put("a/b", bytes));
    must(rig->put("empty", ""));
    REQUIRE(must(rig->get("a/b", bytes.size())) == bytes);
    REQUIRE(must(rig->get_range("a/b", {99'000, 1000})) == bytes.substr(99'000));
    REQUIRE(must(rig->size_of("a/b")) == bytes.size());
    REQUIRE(must(rig->get("empty", 0)).empty());
    REQUIRE(must(rig->size_of("empty")) == 0);
    must_fail(rig->get("a/b", bytes.size() - 1), Errc::too_large, "more than 99999 bytes");
    must_fail(rig->get_range("a/b", {99'000, 1001}), Errc::malformed, "only 1000 of the 1001");
    must_fail(rig->get_range("a/b", {100'000, 1}), Errc::malformed, "only 0 of the 1");
    must_fail(rig->get_range("a/b", {5, 0}), Errc::invalid_argument, "not a range");
    for (const std::string key : {"x", "a", "a/b/c"}) {
        must_fail(rig->get(key), Errc::not_found, rig->store().name() + "/" + key);
        must_fail(rig->get_range(key, {0, 1}), Errc::not_found, "does not exist");
        must_fail(rig->size_of(key), Errc::not_found, "does not exist");
    }
}

TEST_CASE("An object that looks like an error of S3 is only an object", "[store]") {
    const auto rig = every_store();
    const std::string bytes = sim::s3_error(500, "InternalError").body;
    must(rig->put("a", bytes));
    REQUIRE(must(rig->get("a")) == bytes);
}

TEST_CASE("A store lists and removes awkward keys", "[store]") {
    const auto rig = every_store();
    Sizes expected;
    std::vector<std::string> keys{"t/never", "t/deep", "t/a b/below"};
    // Azure turns a backslash into a slash. Its prefix may have none, and our keys have none.
    const char* const signs = rig->store().name().starts_with("az://") ? "t/*~" : "t/*~\\";
    for (const std::string key : {"t/a b", "t/a+b", "t/100%25", "t/<&'\">", "t/ü€", "t/?x=1#y",
                                  "t/.hidden", "t/deep/er/x", signs}) {
        must(rig->put(key, key));
        expected[key] = key.size();
        keys.push_back(key);
    }
    must(rig->put("t-1/other", "1"));
    must(rig->put("t-1/blank ", "1"));
    REQUIRE(must(rig->list("t/")) == expected);
    REQUIRE(must(rig->list("")).size() == expected.size() + 2);
    REQUIRE(must(rig->list("none/")).empty());
    REQUIRE(must(rig->list("t-1/other/")).empty());
    must(rig->remove({}));
    must(rig->remove(keys));
    must(rig->remove({"t/never"}));
    must(rig->remove({"t-1/blank ", "t/never"}));
    REQUIRE(must(rig->list("")) == Sizes{{"t-1/other", 1}});
}

TEST_CASE("A long listing has several pages", "[store]") {
    const auto rig = every_store();
    std::vector<std::string> keys;
    keys.reserve(kRemovedAtOnceMax);
    std::size_t written = 0;
    for (std::size_t i = 0; i < kRemovedAtOnceMax; ++i) {
        keys.push_back(fmt::format("a +/{}", i));
    }
    // A write that waits too long for a connection fails, so a slow store must not get all at once.
    constexpr std::size_t kAtOnce = 50;
    for (std::size_t first = 0; first < keys.size(); first += kAtOnce) {
        rig->run(
            [&] {
                for (std::size_t i = first; i < first + kAtOnce; ++i) {
                    rig->store().put(keys[i], shared("x"), [&written](const Status& status) {
                        must(status);
                        written += 1;
                    });
                }
            },
            [&] { return written == first + kAtOnce; });
    }
    must(rig->put("b/last", "x"));
    REQUIRE(must(rig->list("")).size() == keys.size() + 1);
    REQUIRE(rig->pages > 1);
    must(rig->remove(keys));
    REQUIRE(must(rig->list("")) == Sizes{{"b/last", 1}});
}

TEST_CASE("A store refuses keys that could leave it", "[store]") {
    const auto rig = every_store();
    for (const std::string key :
         {"", "/a", "a/", "a//b", "../a", "a/../../b", ".", "a\nb", "\xff", ".unfinished/a"}) {
        must_fail(rig->put(key, "x"), Errc::invalid_argument, "is not a valid key");
        must_fail(rig->get(key), Errc::invalid_argument, "is not a valid key");
        must_fail(rig->remove({"a", key}), Errc::invalid_argument, "is not a valid key");
        must_fail(rig->list(key + "/"), Errc::invalid_argument, "is not a valid key");
        must_fail(rig->begin(key), Errc::invalid_argument, "is not a valid key");
        must_fail(rig->abort(key), Errc::invalid_argument, "is not a valid key");
    }
    must_fail(rig->list("a"), Errc::invalid_argument, "end with a slash");
    must_fail(rig->remove({kRemovedAtOnceMax + 1, "a"}), Errc::invalid_argument, "at most 1000");
}

TEST_CASE("A multipart upload appears when it is complete", "[store]") {
    const auto rig = every_store();
    const std::string first = pattern(kPartBytesMin);
    const Upload upload = must(rig->begin("m/x"));
    const Part two = must(rig->put_part(upload, 2, "end"));
    const Part one = must(rig->put_part(upload, 1, first));
    REQUIRE(must(rig->list("")).empty());
    must_fail(rig->put_part(upload, 0, "x"), Errc::invalid_argument, "part number");
    must_fail(rig->complete(upload, {}), Errc::invalid_argument, "at least one");
    must_fail(rig->complete(upload, {one, one}), Errc::invalid_argument, "order");
    must_fail(rig->complete(upload, {two, one}), Errc::invalid_argument, "only the last");
    must(rig->complete(upload, {one, two}));
    must(rig->complete(upload, {one, two}));
    must_fail(rig->complete(upload, {one}), Errc::io_error, "aborted");
    REQUIRE(must(rig->list("")) == Sizes{{"m/x", kPartBytesMin + 3}});
    REQUIRE(must(rig->get_range("m/x", {kPartBytesMin - 2, 5})) ==
            first.substr(kPartBytesMin - 2) + "end");
}

TEST_CASE("Parts may differ in size, and some may be left out", "[store]") {
    const auto rig = real_store();  // the simulated network is slow for so many bytes
    const std::vector<std::string> bodies{pattern(kPartBytesMin, 1), pattern(kPartBytesMin + 1, 2),
                                          pattern(kPartBytesMin, 3)};
    const Upload unequal = must(rig->begin("unequal"));
    std::vector<Part> parts;
    parts.reserve(bodies.size());
    for (std::uint32_t i = 0; i < bodies.size(); ++i) {
        parts.push_back(must(rig->put_part(unequal, i + 1, bodies[i])));
    }
    must(rig->complete(unequal, parts));
    REQUIRE((must(rig->get("unequal")) == bodies[0] + bodies[1] + bodies[2]));

    const Upload shorter = must(rig->begin("shorter"));
    const Part first = must(rig->put_part(shorter, 1, bodies[0]));
    must(rig->put_part(shorter, 2, bodies[2]));
    const Status completed = rig->complete(shorter, {first});
    if (std::getenv("MILLRACE_TEST_NEEDS_ALL_PARTS") != nullptr && !completed) {  // as Ceph does
        must_fail(rig->get("shorter"), Errc::not_found, "");
        return;
    }
    must(completed);
    REQUIRE((must(rig->get("shorter")) == bodies[0]));
}

TEST_CASE("Aborting ends all uploads of exactly one key", "[store]") {
    const auto rig = every_store();
    must(rig->abort("k"));
    std::vector<Upload> uploads(7);
    std::ranges::generate(uploads, [&rig] { return must(rig->begin("k")); });
    const Part part = must(rig->put_part(uploads[0], 1, "x"));
    const Upload longer = must(rig->begin("k2"));
    must(rig->abort("k"));
    if (rig->store().name().starts_with("az://")) {  // which discards them only after a week
        REQUIRE(must(rig->list("")).empty());
        return;
    }
    for (const Upload& upload : uploads) {
        must_fail(rig->put_part(upload, 1, "x"), Errc::io_error, "aborted");
    }
    must_fail(rig->complete(uploads[0], {part}), Errc::io_error, "aborted");
    must(rig->complete(longer, {must(rig->put_part(longer, 1, "y"))}));
    REQUIRE(must(rig->list("")) == Sizes{{"k2", 1}});
}

TEST_CASE("Aborting leaves an object that is complete", "[store]") {
    const auto rig = every_store();
    must(rig->put("first", "x"));  // shows whether the store takes a CRC-32C
    const Upload upload = must(rig->begin("a b+c=d"));
    must(rig->complete(upload, {must(rig->put_part(upload, 1, "y"))}));
    must(rig->abort(upload.key));
    REQUIRE(must(rig->get(upload.key)) == "y");
}

TEST_CASE("A plain store shows the versions of its objects, and no rule", "[store]") {
    const auto rig = every_store();
    const Status asked = rig->call<void>(&Store::ask_for_rules);
    REQUIRE(asked.has_value() != rig->store().name().starts_with("az://"));
    must(rig->put("a", "x"));
    REQUIRE(!must(rig->call<Listing>(&Store::list, "", "")).objects.at(0).version.empty());
    must(rig->remove({"a"}));
    const Observations& seen = rig->store().observed();
    REQUIRE(seen.rules.all().empty());
    REQUIRE((seen.reads.last_success && seen.writes.last_success && seen.removals.last_success));
}

TEST_CASE("Calls above the bound are busy", "[store]") {
    const auto rig = every_store();
    std::map<Errc, std::size_t> codes;
    std::size_t answers = 0;
    rig->run(
        [&] {
            for (std::size_t i = 0; i < kCallsMax + 5; ++i) {
                rig->store().size_of("a", [&](const Result<std::uint64_t>& size) {
                    codes[size.error().code] += 1;
                    answers += 1;
                });
            }
        },
        [&answers] { return answers == kCallsMax + 5; });
    REQUIRE(codes == std::map<Errc, std::size_t>{{Errc::not_found, kCallsMax}, {Errc::busy, 5}});
    must_fail(rig->size_of("a"), Errc::not_found, "");
}

TEST_CASE("A callback may destroy its store, and no other one runs then") {
    SimulatedRig rig;
    if (GENERATE(false, true)) {
        rig.open_directory();
    }
    int answers = 0;
    rig.run(
        [&] {
            for (const std::string key : {"a", "b", "c", "d"}) {
                rig.store().put(key, shared(pattern(70'000)), [&](const Status&) {
                    answers += 1;
                    rig.close();
                });
            }
        },
        [&answers] { return answers > 0; });
    rig.world.run_for(100s);
    REQUIRE(answers == 1);
}

TEST_CASE("A call that needs a mount that hangs is answered once, by a time-out") {
    const Settings settings = GENERATE(Settings{{"millrace.bucket.url", "file:///tier"}},
                                       Settings{{"millrace.bucket.url", "s3://tier"},
                                                {"millrace.bucket.endpoint", "http://bucket"},
                                                {"millrace.bucket.credentials", "file"},
                                                {"millrace.bucket.credentials.file", "/keys"}});
    testing::ManualLoop loop;
    testing::ManualDiskPool threads(loop);
    testing::MemoryFileSystem files;
    testing::WireNetwork network;
    const auto store = must(open_store({loop, network, files, threads}, sim::source_of(settings)));
    std::vector<Result<std::uint64_t>> answers;
    store->size_of("a", [&](Result<std::uint64_t> size) { answers.push_back(std::move(size)); });
    loop.advance(60s);
    REQUIRE(answers.size() == 1);
    threads.run_until_idle();
    REQUIRE(answers.size() == 1);
    must_fail(answers[0], Errc::timed_out, "mount");
}

TEST_CASE("An earlier object of the same size is not taken for a completed upload", "[store]") {
    const auto rig = every_store();
    must(rig->put("k", "old"));
    const Upload upload = must(rig->begin("k"));
    const Part part = must(rig->put_part(upload, 1, "new"));
    must(rig->abort("k"));
    must(rig->put("k", "old"));  // this is what discards the blocks on Azure
    const bool is_complete = rig->complete(upload, {part}).has_value();
    REQUIRE(must(rig->get("k")) == (is_complete ? "new" : "old"));
}

}  // namespace millrace::object_store::conformance_test
