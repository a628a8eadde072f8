#include <fmt/format.h>

#include "lib/object_store/http_store.h"
#include "tests/unit/lib/object_store/store_rigs.h"

namespace millrace::object_store::s3_store_test {

using runtime::HttpRequest;
using runtime::HttpResponse;
using sim::BucketFault;
using sim::BucketRequest;
using sim::s3_error;

TEST_CASE("Refusals of S3 name their cause, and are not repeated") {
    SimulatedRig rig;
    const auto refused = [&rig](const std::string& words) {
        rig.bucket.requests.clear();
        must_fail(rig.put("a", "x"), Errc::invalid_argument, words);
        must_fail(rig.size_of("a"), Errc::invalid_argument, words);
        REQUIRE(rig.bucket.requests[BucketRequest::put] == 1);
    };
    rig.open_s3({{"access.key.id", "other"}});
    refused("does not know the access key id");
    rig.open_s3({{"secret.access.key", "other"}});
    refused("the secret access key is wrong");
    rig.open_s3({{"url", "s3://other"}});
    refused("the bucket does not exist");
    rig.open_s3({{"region", "eu-west-1"}});
    refused("is in the region 'us-east-1', not in 'eu-west-1'");
    rig.open_s3({{"session.token", "old"}});
    refused("the session token has expired");
    rig.open_s3();
    rig.world.jump_clock("client", 3'600'000);
    refused("the clock of this machine");
    rig.answer_always(s3_error(403, "AccessDenied"));
    refused("grant the right s3:");
    rig.answer_always({404, {}, "<html>no such page</html>"});
    refused("the answer is not one of S3");
    rig.answer_always({301, {{"x-amz-bucket-region", "eu"}, {"location", "http://other/"}}, ""});
    refused("is in the region 'eu'");
}

TEST_CASE("The store's text is escaped, cut and free of secrets") {
    SimulatedRig rig;
    rig.open_s3({{"session.token", "t0ken"}});
    rig.answer_always(s3_error(400, "Odd", "a\nb\x1b t0ken " + std::string(5000, 'x')));
    const std::string message = rig.get("a").error().message;
    REQUIRE(message.contains("Odd: a\\nb<U+001B> [hidden] xx"));
    REQUIRE(message.size() < 500);
}

TEST_CASE("One fault of any kind costs only another attempt") {
    const BucketFault fault =
        GENERATE(BucketFault::refusal, BucketFault::hang_up, BucketFault::silence,
                 BucketFault::lost_answer, BucketFault::cut_body, BucketFault::late_write);
    SimulatedRig rig;
    const std::string bytes = pattern(100'000);
    rig.fail_once(BucketRequest::put, fault);
    must(rig.put("a", bytes));
    rig.fail_once(BucketRequest::get, fault);
    REQUIRE(must(rig.get_range("a", {1, 99'999})) == bytes.substr(1));
    REQUIRE(rig.bucket.requests[BucketRequest::put] == 2);
    REQUIRE(rig.bucket.requests[BucketRequest::get] == 2);
}

TEST_CASE("A lost answer leaves no unfinished upload, and an error inside a 200 is one") {
    const BucketFault fault = GENERATE(BucketFault::lost_answer, BucketFault::error_in_success);
    SimulatedRig rig;
    rig.fail_once(BucketRequest::begin_upload, fault);
    const Upload upload = must(rig.begin("a"));
    const Part part = must(rig.put_part(upload, 1, "bytes"));
    rig.fail_once(BucketRequest::complete_upload, fault);
    must(rig.complete(upload, {part}));
    REQUIRE(rig.bucket.requests[BucketRequest::complete_upload] == 2);
    REQUIRE(rig.bucket.objects == Settings{{"p/a", "bytes"}});
    REQUIRE(rig.bucket.uploads.empty());
}

TEST_CASE("A store that stays down fails a call after about 30 s") {
    SimulatedRig rig;
    SECTION("503") {
        rig.faults.chances[BucketFault::refusal] = 1;
        must_fail(rig.put("a", "x"), Errc::connection_lost, "refuses work (HTTP 503 SlowDown)");
        REQUIRE(rig.bucket.requests[BucketRequest::put] > 10);
        REQUIRE(rig.bucket.requests[BucketRequest::put] < 25);
    }
    SECTION("silence") {
        rig.faults.chances[BucketFault::silence] = 1;
        must_fail(rig.get("a"), Errc::timed_out, "bucket:9000 has been silent for 10 s");
    }
    SECTION("no process") {
        rig.world.crash("bucket", sim::CrashKind::process);
        must_fail(rig.get("a"), Errc::connection_lost, "check millrace.bucket.endpoint");
    }
    SECTION("a web server") {
        rig.answer_always({200, {}, "<html>Welcome</html>"});
        must_fail(rig.put("a", "x"), Errc::malformed, "no ETag");
        must_fail(rig.list(""), Errc::malformed, "<html> instead of <ListBucketResult>");
    }
    REQUIRE(rig.took > 25s);
    REQUIRE(rig.took < 41s);
}

TEST_CASE("A slow transfer that makes progress has no time-out") {
    SimulatedRig rig;
    rig.world.slow_network("bucket", 1500ms);
    const std::string bytes = pattern(4 << 20);
    must(rig.put("a", bytes));
    REQUIRE(rig.took > 15s);
    REQUIRE(must(rig.get("a")) == bytes);
    REQUIRE(rig.took > 15s);
    REQUIRE(rig.faults.connections == 2);
}

TEST_CASE("Reads do not wait for writes, and waiting writes end in time") {
    SimulatedRig rig;
    rig.bucket.objects["p/a"] = "x";
    rig.faults.choose = [](BucketRequest kind) {
        return sim::is_write(kind) ? BucketFault::silence : BucketFault::none;
    };
    int failures = 0;
    rig.run(
        [&] {
            for (int i = 0; i < 200; ++i) {
                rig.store().put("b", shared("y"), [&failures](const Status& status) {
                    failures += status.error().code == Errc::timed_out ? 1 : 0;
                });
            }
        },
        [&rig] { return rig.bucket.requests[BucketRequest::put] == 16; });
    REQUIRE(must(rig.get("a")) == "x");
    REQUIRE(rig.took < 1s);
    rig.world.run_for(41s);
    REQUIRE(failures == 200);
}

TEST_CASE("Connections are kept, and replaced when the server has closed them") {
    SimulatedRig rig;
    for (int i = 0; i < 5; ++i) {
        must(rig.put("a", "x"));
        must_fail(rig.get("b"), Errc::not_found, "");
    }
    REQUIRE(rig.faults.connections == 2);
    rig.world.reset_connections("bucket", 1);
    must(rig.get("a"));
    REQUIRE(rig.faults.connections == 3);
}

TEST_CASE("An idle connection is dropped before S3 would close it") {
    SimulatedRig rig;
    must(rig.put("a", "x"));
    rig.world.run_for(10s);
    must(rig.put("a", "x"));
    REQUIRE(rig.faults.connections == 1);
    rig.world.run_for(19s);
    must(rig.put("a", "x"));
    REQUIRE(rig.faults.connections == 2);
}

TEST_CASE("Another range than the one that was asked for is an error") {
    SimulatedRig rig;
    for (const HttpResponse& response :
         {HttpResponse{200, {}, "abc"}, HttpResponse{200, {}, "the whole object"},
          HttpResponse{206, {}, "abc"},
          HttpResponse{206, {{"content-range", "bytes 0-2/9"}}, "abc"},
          HttpResponse{206, {{"content-range", "bytes 1-3/9"}}, "ab"},
          HttpResponse{206, {{"content-range", "bytes 1-4/9"}}, "abcd"}}) {
        rig.answer_always(response);
        must_fail(rig.get_range("a", {1, 3}), Errc::malformed, "did not answer with the range");
    }
}

TEST_CASE("A listing is neither taken for whole nor followed for ever by mistake") {
    SimulatedRig rig;
    const auto answer = [&rig](const std::string& content) {
        rig.answer_always({.body = "<ListBucketResult>" + content + "</ListBucketResult>"});
        return rig.list("t/");
    };
    const std::string more = "<IsTruncated>true</IsTruncated>";
    const std::string last = "<IsTruncated>false</IsTruncated>";
    must_fail(answer(""), Errc::malformed, "<IsTruncated>");
    must_fail(answer(more), Errc::malformed, "<NextContinuationToken>");
    must_fail(answer(more + "<NextContinuationToken>1</NextContinuationToken>"), Errc::malformed,
              "the same page");
    must_fail(answer(last + "<Contents><Key>q/a</Key><Size>1</Size></Contents>"), Errc::malformed,
              "outside the prefix");
    REQUIRE(must(answer(last + "<Contents><Key>p/t/</Key><Size>0</Size></Contents>" +
                        "<Contents><Key>p/t/a+%41</Key><Size>2</Size></Contents>")) ==
            Sizes{{"t/a+%41", 2}});
}

TEST_CASE("Keys are deleted singly if a bulk delete is missing or fails for them") {
    SimulatedRig rig;
    rig.bucket.objects = {{"p/a", ""}, {"p/b", ""}, {"p/c", ""}};
    SECTION("missing") {
        rig.bucket.options.has_bulk_delete = false;
        must(rig.remove({"a", "b"}));
        must(rig.remove({"c", "d"}));
        REQUIRE(rig.bucket.objects.empty());
        REQUIRE(rig.bucket.requests[BucketRequest::remove_many] == 1);
    }
    SECTION("errors for keys") {
        rig.faults.intercept = [](const HttpRequest& request) -> std::optional<HttpResponse> {
            if (request.method == "POST") {
                return HttpResponse{
                    .body =
                        "<DeleteResult><Error><Key>p/b</Key><Code>InternalError</Code></Error>"
                        "<Error><Key>p/c</Key><Code>AccessDenied</Code></Error></DeleteResult>"};
            }
            return request.path.ends_with("/c") ? std::optional(s3_error(403, "AccessDenied"))
                                                : std::nullopt;
        };
        must_fail(rig.remove({"a", "b", "c"}), Errc::invalid_argument, "p/c: access is denied");
        REQUIRE(rig.bucket.objects == Settings{{"p/a", ""}, {"p/c", ""}});
        // The answer now names a key that was not sent, which must stay.
        rig.bucket.objects["p/b"] = "";
        must(rig.remove({"a", "d"}));
        REQUIRE(rig.bucket.objects == Settings{{"p/b", ""}, {"p/c", ""}});
    }
}

TEST_CASE("A body that was damaged on its way is sent again") {
    SimulatedRig rig;
    rig.open_s3({{"checksum", GENERATE("crc32c", "md5")}});
    rig.faults.intercept = [&rig](HttpRequest request) {
        request.body[0] = rig.bucket.requests[BucketRequest::put] == 1 ? '?' : request.body[0];
        return rig.bucket.answer(request, {rig.world.wall_millis("bucket")});
    };
    must(rig.put("a", "bytes"));
    REQUIRE(rig.bucket.objects.at("p/a") == "bytes");
    REQUIRE(rig.bucket.overwrites == 0);
}

TEST_CASE("The bucket may be named in the host") {
    SimulatedRig rig;
    sim::Bucket bucket;
    sim::BucketFaults faults;
    bucket.options.host = "tier.s3";
    sim::add_bucket_machine(rig.world, bucket, faults);
    rig.world.start("tier.s3");
    rig.open_s3({{"endpoint", "http://s3:9000"}, {"path.style", "false"}});
    must(rig.put("a", "x"));
    REQUIRE(must(rig.list("")) == Sizes{{"a", 1}});
    REQUIRE(bucket.objects == Settings{{"p/a", "x"}});
    rig.world.crash("tier.s3", sim::CrashKind::power);
}

TEST_CASE("A credentials file is read again after a while, and after a refusal") {
    SimulatedRig rig;
    const auto save = [&rig](const std::string& id) {
        rig.write_file("/keys", fmt::format("[b]\naws_access_key_id={}\naws_secret_access_key={}",
                                            id, rig.bucket.options.credentials.secret_access_key));
        rig.bucket.options.credentials.access_key_id = id;
    };
    rig.open_s3({{"credentials", "file"},
                 {"credentials.file", "/keys"},
                 {"credentials.profile", "b"},
                 {"access.key.id", ""},
                 {"secret.access.key", ""}});
    must_fail(rig.put("a", "x"), Errc::invalid_argument, "check millrace.bucket.credentials.file");
    for (const std::string id : {"one", "two"}) {
        save(id);
        rig.world.run_for(2s);
        must(rig.put("a", "x"));
    }
    REQUIRE(rig.bucket.requests[BucketRequest::put] == 3);

    rig.write_file("/keys", "");
    rig.world.run_for(31s);
    must(rig.put("a", "x"));
    rig.world.run_for(31s);
    save("three");
    // The old key is not refused.
    rig.answer_always(
        {.headers = {{"etag", "1"}, checksum_header(Checksum::crc32c, as_bytes("x"))}});
    must(rig.put("a", "x"));
    rig.world.run_for(500ms);
    rig.faults.intercept = nullptr;
    must(rig.put("a", "x"));
    REQUIRE(rig.bucket.requests[BucketRequest::put] == 6);
}

TEST_CASE("A role is assumed again before its keys expire, with the newest token") {
    SimulatedRig rig;
    std::vector<std::string> forms;
    std::optional<HttpResponse> refusal;
    rig.bucket.options.credentials.session_token = "session";
    rig.faults.intercept = [&](const HttpRequest& request) -> std::optional<HttpResponse> {
        if (request.path != "/") {
            return std::nullopt;
        }
        forms.push_back(request.body);
        return refusal.value_or(HttpResponse{
            .body = fmt::format(
                "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>"
                "<AccessKeyId>SIMULATED</AccessKeyId><SecretAccessKey>{}</SecretAccessKey>"
                "<SessionToken>session</SessionToken><Expiration>{}</Expiration></Credentials>"
                "</AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>",
                rig.bucket.options.credentials.secret_access_key,
                to_iso8601({rig.world.wall_millis("bucket") + 900'000}))});
    };
    rig.open_s3({{"credentials", "web-identity"},
                 {"role.arn", "arn:role/a"},
                 {"web.identity.token.file", "/token"},
                 {"sts.endpoint", "http://bucket:9000"},
                 {"access.key.id", ""},
                 {"secret.access.key", ""}});
    const auto put_after = [&rig](Duration time) {
        rig.world.run_for(time);
        Status status = rig.put("a", "x");
        rig.world.run_for(1s);
        return status;
    };
    rig.write_file("/token", "first\n");
    must(put_after(0s));
    must(put_after(400s));
    REQUIRE(forms ==
            std::vector<std::string>{
                "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=arn%3Arole%2Fa&"
                "RoleSessionName=millrace&WebIdentityToken=first"});
    rig.write_file("/token", "second");
    must(put_after(100s));
    REQUIRE(forms.back().ends_with("=second"));

    refusal = s3_error(400, "ExpiredTokenException", "second is old");
    must(put_after(500s));
    must_fail(put_after(500s), Errc::invalid_argument,
              "token has expired (HTTP 400 ExpiredTokenException: [hidden] is old)");
    refusal = s3_error(503, "ServiceUnavailable");
    must_fail(put_after(1s), Errc::connection_lost, "STS refuses work");
    refusal.reset();
    must(put_after(1s));
}

TEST_CASE("Whatever was acknowledged under drawn faults is in the bucket") {
    std::map<BucketFault, std::uint64_t> injected;
    for (std::uint64_t seed = 1; seed <= 40; ++seed) {
        INFO("seed " << seed);
        SimulatedRig rig(seed);
        rig.faults.draw(rig.world.random(), 0.15);
        Sizes expected;
        for (std::size_t i = 1; i <= 8; ++i) {
            const std::string key = fmt::format("t/{}", i);
            const std::string bytes = pattern(i * 10'000, seed);
            if (i % 2 == 0) {
                must(rig.put(key, bytes));
            } else {
                const Upload upload = must(rig.begin(key));
                must(rig.complete(upload, {must(rig.put_part(upload, 1, bytes))}));
            }
            REQUIRE(rig.bucket.objects.at("p/" + key) == bytes);
            REQUIRE(must(rig.get_range(key, {i, 9000})) == bytes.substr(i, 9000));
            expected[key] = bytes.size();
        }
        REQUIRE(must(rig.list("t/")) == expected);
        rig.world.run_for(rig.faults.lateness_max);
        REQUIRE(rig.faults.late_writes_waiting == 0);
        for (const auto& [key, size] : expected) {
            must(rig.abort(key));
            must(rig.remove({key, "t/none"}));
        }
        REQUIRE(rig.bucket.objects.empty());
        REQUIRE(rig.bucket.uploads.empty());
        REQUIRE(rig.bucket.overwrites == 0);
        injected.merge(rig.faults.injected);
    }
    REQUIRE(injected.size() == 9);
}

}  // namespace millrace::object_store::s3_store_test
