// The ways in which real services and their gateways differ from the simulated bucket.
#include <fmt/format.h>

#include "lib/object_store/documents.h"
#include "lib/object_store/token_exchange.h"
#include "tests/unit/lib/object_store/store_rigs.h"

namespace millrace::object_store::services_test {

using runtime::HttpRequest;
using runtime::HttpResponse;
using sim::BucketRequest;
using sim::s3_error;
using Answer = std::optional<HttpResponse>;

constexpr const char* kCrc = "x-amz-checksum-crc32c";

HttpResponse usual_answer(SimulatedRig& rig, const HttpRequest& request) {
    return rig.bucket.answer(request, {rig.world.wall_millis("bucket")});
}

TEST_CASE("A store that ignores or refuses a CRC-32C gets the body again with an MD5") {
    const HttpResponse answer =
        GENERATE(HttpResponse{.headers = {{"etag", "1"}}}, s3_error(501, "NotImplemented"),
                 s3_error(400, "InvalidArgument"));
    SimulatedRig rig;
    rig.faults.intercept = [&](const HttpRequest& request) {
        return request.headers.contains(kCrc) ? Answer(answer) : Answer();
    };
    const Upload upload = must(rig.begin("a"));
    must(rig.complete(upload, {must(rig.put_part(upload, 1, "1"))}));
    must(rig.put("b", "2"));
    must(rig.put("c", "3"));
    REQUIRE(rig.bucket.objects == Settings{{"p/a", "1"}, {"p/b", "2"}, {"p/c", "3"}});
    REQUIRE(rig.bucket.requests[BucketRequest::put] == 3);
}

TEST_CASE("A part whose CRC-32C is not confirmed is sent again with both checksums") {
    SimulatedRig rig;
    must(rig.put("a", "1"));
    const Upload upload = must(rig.begin("b"));
    REQUIRE(upload.has_crc32c);
    rig.faults.intercept = [](const HttpRequest& request) {
        const bool is_ignored = request.method == "PUT" && !request.headers.contains("content-md5");
        return is_ignored ? Answer(HttpResponse{.headers = {{"etag", "1"}}}) : Answer();
    };
    must(rig.complete(upload, {must(rig.put_part(upload, 1, "2"))}));
    REQUIRE(must(rig.get("b")) == "2");
    REQUIRE(!must(rig.begin("c")).has_crc32c);
}

TEST_CASE("A connection is replaced after a 503, and when it is old") {
    SimulatedRig rig;
    rig.fail_once(BucketRequest::put, sim::BucketFault::refusal);
    must(rig.put("a", "x"));
    REQUIRE(rig.faults.connections == 2);
    for (int i = 0; i < 40; ++i) {
        rig.world.run_for(10s);
        must(rig.put("a", "x"));
    }
    REQUIRE(rig.faults.connections == 3);
}

TEST_CASE("A completion is awaited for minutes, unless its upload is gone") {
    SimulatedRig rig;
    const Upload upload = must(rig.begin("a"));
    const Part part = must(rig.put_part(upload, 1, "bytes"));
    Instant finished = rig.world.now() + 150s;
    rig.faults.intercept = [&](const HttpRequest& request) -> Answer {
        if (request.method != "POST") {
            return {};
        }
        if (rig.world.now() > finished) {
            usual_answer(rig, request);
        }
        return s3_error(500, "InternalError", "This multipart completion is already in progress");
    };
    SECTION("it ends") {
        must(rig.complete(upload, {part}));
    }
    SECTION("it never ends, and there is an older object of that size") {
        rig.bucket.objects["p/a"] = "bites";
        finished = finished + 1000s;
        must_fail(rig.complete(upload, {part}), Errc::connection_lost, "already in progress");
    }
    SECTION("it was aborted") {
        must(rig.abort("a"));
        must_fail(rig.complete(upload, {part}), Errc::io_error, "aborted");
        REQUIRE(rig.took < 35s);
    }
}

TEST_CASE("Throttling with the status 400 is repeated") {
    SimulatedRig rig;
    Answer next = s3_error(
        400, GENERATE("ThrottlingException", "KMS.ThrottlingException", "RequestLimitExceeded"));
    rig.faults.intercept = [&next](const HttpRequest&) { return std::exchange(next, Answer()); };
    must(rig.list(""));
}

TEST_CASE("The advice fits the refusal, and names the request") {
    SimulatedRig rig;
    const std::vector<std::pair<HttpResponse, std::string>> cases{
        {s3_error(403, "AccessDenied", "not authorized to perform: kms:Decrypt"), "grant kms:"},
        {s3_error(403, "AccessDenied", "role/kms-team may not"), "grant the right s3:GetObject"},
        {s3_error(400, "KMS.DisabledException"), "is enabled"},
        {s3_error(403, "InvalidObjectState"), "is archived"},
        {s3_error(409, "BlobImmutableDueToPolicy"), "is locked"},
        {s3_error(307, "TemporaryRedirect"), "the endpoint of the bucket's region"},
    };
    for (auto [response, words] : cases) {
        response.headers["x-amz-request-id"] = "4442587F";
        rig.answer_always(response);
        const auto read = rig.get("a");
        must_fail(read, Errc::invalid_argument, words);
        must_fail(read, Errc::invalid_argument, "request id 4442587F");
        REQUIRE(read.error().is_denied == words.contains("s3:"));
    }
}

TEST_CASE("The store's clock and health are known from its refusals too") {
    SimulatedRig rig;
    const Observations& seen = rig.store().observed();
    rig.world.jump_clock("client", 86'400'000);
    must_fail(rig.put("a", "x"), Errc::invalid_argument, "ahead of the store's");
    REQUIRE(rig.loop().clock_doubt().contains("ahead of the store's"));
    rig.world.jump_clock("client", -86'400'000);
    must_fail(rig.get("a"), Errc::not_found, "");
    REQUIRE(seen.reads.last_success.has_value());
    REQUIRE(seen.writes.last_error.contains("cannot write s3://tier/p/a"));
    must(rig.put("a", "x"));
    REQUIRE(!seen.writes.failing_since);
    REQUIRE(write_http_time({784'111'777'000}) == "Sun, 06 Nov 1994 08:49:37 GMT");
}

TEST_CASE("An announced rule lasts for an hour, and a version id alone proves none") {
    const int status = GENERATE(403, 501);
    SimulatedRig rig;
    const BucketRules& rules = rig.store().observed().rules;
    rig.answer_always(s3_error(status, "Refused"));
    must_fail(rig.call<void>(&Store::ask_for_rules), Errc::invalid_argument, "lifecycle: ");
    must(rig.call<void>(&Store::ask_for_rules));
    REQUIRE(rig.bucket.requests[BucketRequest::unknown] == 3);
    rig.answer_always(
        {.headers = {
             {"etag", "1"}, {"x-amz-version-id", "1"}, {"x-amz-expiration", "rule-id=tidy"}}});
    must(rig.put("a", "x"));
    rig.faults.intercept = nullptr;
    must(rig.put("a", "x"));
    REQUIRE(rules.expiry.contains("rule-id=tidy"));
    REQUIRE(rules.versioning.empty() == (status == 501));
    rig.world.run_for(3601s);
    must(rig.put("a", "x"));
    REQUIRE(rules.all().empty());
}

TEST_CASE("Only a lifecycle rule that can take our objects counts") {
    const auto counts = [](const std::string& rule, std::string_view status = "Enabled") {
        const std::string xml = fmt::format("<{0}><Rule><Status>{1}</Status>{2}</Rule></{0}>",
                                            "LifecycleConfiguration", status, rule);
        return !must(read_lifecycle(xml, "prod/")).empty();
    };
    const std::string daily = "<Expiration><Days>1</Days></Expiration>";
    REQUIRE(counts(daily));
    REQUIRE(counts(daily + "<Prefix>pro</Prefix>"));
    REQUIRE(counts(daily + "<Filter><And><Prefix>prod/a</Prefix></And></Filter>"));
    REQUIRE(counts("<Transition><StorageClass>GLACIER</StorageClass></Transition>"));
    REQUIRE(!counts(daily, "Disabled"));
    REQUIRE(!counts(daily + "<Filter><Prefix>logs/</Prefix></Filter>"));
    REQUIRE(!counts(daily + "<Filter><Tag><Key>a</Key></Tag></Filter>"));
    REQUIRE(!counts("<Transition><StorageClass>GLACIER_IR</StorageClass></Transition>"));
    REQUIRE(!counts("<Expiration><ExpiredObjectDeleteMarker/></Expiration>"));
}

TEST_CASE("A bearer token is renewed in time and after a refusal, and is never quoted") {
    SimulatedRig rig;
    int issued = 0;
    int revoked = 0;
    rig.faults.intercept = [&](const HttpRequest& request) {
        if (request.headers.contains("metadata-flavor")) {
            return HttpResponse{
                .body = fmt::format(R"({{"access_token":"t0ken{}","expires_in":600}})", ++issued)};
        }
        const std::string& shown = request.headers.at("authorization");
        return shown.back() - '0' > revoked ? HttpResponse{.body = shown}
                                            : s3_error(401, "AuthenticationRequired", shown);
    };
    rig.open_s3({{"credentials", "google"},
                 {"credentials.endpoint", "http://bucket:9000"},
                 {"access.key.id", ""},
                 {"secret.access.key", ""}});
    const auto get_after = [&rig](Duration time) {
        rig.world.run_for(time);
        return rig.get("a");
    };
    REQUIRE(must(get_after(0s)) == "Bearer t0ken1");
    REQUIRE(must(get_after(310s)) == "Bearer t0ken1");
    REQUIRE(must(get_after(2s)) == "Bearer t0ken2");
    revoked = 2;
    REQUIRE(must(get_after(2s)) == "Bearer t0ken3");
    revoked = 9;
    must_fail(get_after(2s), Errc::invalid_argument, "Bearer [hidden]");
}

TEST_CASE("The life of keys is measured by their server's clock, and bad ones are refused") {
    const auto read = [](std::string_view token) {
        const std::string body = fmt::format(
            R"({{"AccessKeyId":"a","SecretAccessKey":"b","Token":{},"Expiration":"{}"}})", token,
            "1994-11-06T09:49:37Z");
        const runtime::ReceivedResponse answer{
            200, {{"date", "Sun, 06 Nov 1994 08:49:37 GMT"}}, shared(body)};
        return TokenExchange({.kind = TokenService::Kind::container}, "").read(answer, {});
    };
    REQUIRE(must(read(R"("c")")).value().life == 3600s);
    for (const std::string_view token : {R"("c\r\nx: y")", "null", "[", R"("")"}) {
        must_fail(read(token), Errc::malformed, "millrace.bucket.credentials.endpoint");
    }
}

TEST_CASE("A list of blobs leaves out directories, and must say whether it is whole") {
    const std::string blobs =
        "\xef\xbb\xbf<EnumerationResults><Blobs><Blob><Name>a</Name><Properties><ResourceType>"
        "directory</ResourceType><Content-Length>0</Content-Length></Properties></Blob></Blobs>";
    REQUIRE(must(read_blob_listing(blobs + "<NextMarker/></EnumerationResults>")).objects.empty());
    must_fail(read_blob_listing(blobs + "</EnumerationResults>"), Errc::malformed, "NextMarker");
}

TEST_CASE("S3 must confirm the KMS key, and Google need not") {
    SimulatedRig rig;
    runtime::HttpHeaders sent;
    rig.faults.intercept = [&sent](const HttpRequest& request) {
        sent = request.headers;
        return HttpResponse{.headers = {{"etag", "1"}},
                            .body = sent.contains("metadata-flavor")
                                        ? R"({"access_token":"t0ken","expires_in":600})"
                                        : ""};
    };
    SECTION("S3") {
        rig.open_s3({{"kms.key.id", "ours"}});
        must_fail(rig.put("a", "x"), Errc::unsupported, "does not confirm");
    }
    SECTION("Google") {
        rig.open_s3({{"kms.key.id", "ours"},
                     {"credentials", "google"},
                     {"credentials.endpoint", "http://bucket:9000"},
                     {"access.key.id", ""},
                     {"secret.access.key", ""}});
        must(rig.put("a", "x"));
        REQUIRE(sent["x-goog-encryption-kms-key-name"] == "ours");
    }
}

}  // namespace millrace::object_store::services_test
