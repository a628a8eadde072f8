// spec.bucket: what brokers get, and which changes are refused.
#include <catch2/catch.hpp>

#include "operator/reconcile/cluster/bucket_choice.h"
#include "operator/reconcile/cluster/bucket_settings.h"
#include "operator/reconcile/model/spec_check.h"
#include "tests/unit/operator/reconcile/cluster.h"

namespace millrace::kube_operator::reconcile::bucket_test {
namespace {

using cluster_fixture::count_applies;
using cluster_fixture::deleted_pods;
using cluster_fixture::fresh;

api::Bucket bucket_at(const std::string& url) {
    return {.url = url, .endpoint = "https://store.test", .keys_secret = "keys"};
}

std::vector<resources::Node> brokers_of(const ClusterInput& input) {
    return wanted_brokers(input, "zoo:2181/default-demo").at(0).nodes;
}

std::string file_of(const ClusterInput& input) {
    return brokers_of(input).at(0).files.at("server.properties");
}

void set_level(ClusterInput& input, std::int16_t level) {
    for (BrokerReport& report : input.reports) {
        report.knows_tier = true;
        report.features.emplace().levels.set(kafka::Feature::tier, level);
    }
}

// Every broker runs with what the spec says.
ClusterInput running(ClusterInput input, std::int16_t level) {
    input = cluster_fixture::settled(std::move(input), 0);
    set_level(input, level);
    for (const resources::Node& node : brokers_of(input)) {
        input.known.stored_settings[node.name()] = node.files.at("server.properties");
    }
    input.cluster.status = plan_cluster(input).status;
    input.cluster.status.cluster_id = "id";
    return input;
}

ClusterInput running_with(const api::Bucket& bucket, std::int16_t level) {
    ClusterInput input = fresh(3);
    input.cluster.spec.bucket = bucket;
    return running(input, level);
}

api::Condition refusal_of(const ClusterInput& input) {
    const ClusterPlan plan = plan_cluster(input);
    const api::Condition* found = api::find_condition(plan.status.conditions, kBucketRefused);
    return found == nullptr ? api::Condition() : *found;
}

bool rolls(const ClusterInput& input) {
    return plan_cluster(input).status.rollout.phase != "Idle";
}

}  // namespace

TEST_CASE("brokers read the keys and the CA of a bucket from a mounted Secret") {
    ClusterInput input = fresh(1);
    REQUIRE(!(file_of(input) + resources::pod(brokers_of(input).at(0))).contains("bucket"));
    api::Bucket& bucket = input.cluster.spec.bucket = bucket_at("s3://a/b");
    bucket.region = "north";
    bucket.is_path_style = false;
    bucket.checksum = "md5";
    bucket.trusted_secret = "ca";
    REQUIRE(file_of(input).contains(
        "millrace.bucket.checksum=md5\n"
        "millrace.bucket.credentials=file\n"
        "millrace.bucket.credentials.file=/etc/millrace-bucket/credentials\n"
        "millrace.bucket.endpoint=https://store.test\n"
        "millrace.bucket.path.style=false\n"
        "millrace.bucket.region=north\n"
        "millrace.bucket.ssl.ca.location=/etc/millrace-bucket/ca.crt\n"
        "millrace.bucket.url=s3://a/b\n"));
    REQUIRE(file_of(input).contains("remote.log.storage.system.enable=true\n"));
    const std::string pod = resources::pod(brokers_of(input).at(0));
    REQUIRE(pod.contains(R"("secretName":"demo-bucket-access")"));
    REQUIRE(!pod.contains("serviceAccount"));
}

TEST_CASE("a web identity gets a token that the API server does not accept") {
    ClusterInput input = fresh(1);
    input.cluster.spec.bucket = {.url = "s3://a",
                                 .endpoint = "https://store.test",
                                 .service_account = "brokers",
                                 .role_arn = "arn:role",
                                 .sts_endpoint = "https://sts.test"};
    REQUIRE(file_of(input).contains("web.identity.token.file=/etc/millrace-token/token\n"));
    REQUIRE(file_of(input).contains("sts.endpoint=https://sts.test\n"));
    const std::string pod = resources::pod(brokers_of(input).at(0));
    REQUIRE(pod.contains(R"({"audience":"sts.amazonaws.com","path":"token"})"));
    REQUIRE(pod.contains(R"("serviceAccountName":"brokers")"));
    REQUIRE(pod.contains(R"("automountServiceAccountToken":false)"));
    REQUIRE(!pod.contains("demo-bucket-access"));

    input.pools[0].spec.pod.spec["serviceAccountName"] = R"("other")";
    screen_specs(input);
    REQUIRE(input.known.refused_settings.at("brokers").contains("serviceAccountName differs"));
}

TEST_CASE("a bucket that brokers would refuse is named by its field, and changes nothing") {
    const auto [bucket, words] = GENERATE(table<api::Bucket, std::string>({
        {{.url = "s3://a", .keys_secret = "k"}, "spec.bucket.endpoint is not set"},
        {{.url = "s3://a", .endpoint = "http://s"}, "exactly one of keys, webIdentity"},
        {bucket_at("az://abc"), "spec.bucket.azureAccount"},
        {{.url = "s3://a", .identity = {.type = "GKE"}}, "needs serviceAccountName"},
        {{.url = "s3://a", .identity = {.type = "Azure"}}, "needs an az:// url"},
        {{.url = "file:///a", .region = "r"}, "takes only url"},
        {bucket_at("s3://a/${file:/x:y}"), "spec.bucket.url contains"},
        {{.url = "s3://a", .endpoint = "http://s", .trusted_secret = "c", .keys_secret = "k"},
         "spec.bucket.trustedCertificate does not fit"},
    }));
    ClusterInput input = running_with({}, 0);
    input.cluster.spec.bucket = bucket;
    CAPTURE(refusal_of(input).message);
    REQUIRE(refusal_of(input).reason == "BucketInvalid");
    REQUIRE(refusal_of(input).message.contains(words));
    REQUIRE(!rolls(input));

    input = fresh(3);
    input.cluster.spec.bucket = bucket;
    REQUIRE(count_applies(plan_cluster(input), "Pod") == 0);
}

TEST_CASE("settings of a bucket in spec.config conflict with spec.bucket by name") {
    ClusterInput input = fresh(1);
    input.cluster.spec.config = {{api::kTierSwitchKey, "true"}};
    input.pools[0].spec.config = {{"millrace.bucket.url", "file:///a"}};
    screen_specs(input);
    REQUIRE(input.known.refused_settings.empty());
    input.cluster.spec.bucket = bucket_at("s3://a");
    screen_specs(input);
    REQUIRE(input.known.refused_settings.at("brokers").starts_with(
        "millrace.bucket.url in spec.config of the BrokerPool conflicts"));
}

TEST_CASE("a missing Secret or an earlier image keeps a bucket from the brokers") {
    ClusterInput input = running_with({}, 0);
    input.cluster.spec.bucket = bucket_at("s3://a");
    REQUIRE(rolls(input));
    input.bucket_problem = "there is no Secret keys";
    REQUIRE((refusal_of(input).reason == "BucketSecret" && !rolls(input)));
    REQUIRE(!resources::pod(brokers_of(input).at(0)).contains("bucket"));

    input.bucket_problem.clear();
    input.reports[0].knows_tier = false;
    REQUIRE((refusal_of(input).reason == "BucketUnsupported" && !rolls(input)));
    input.cluster.spec.image = "millrace:newer";
    REQUIRE(refusal_of(input).reason.empty());
}

TEST_CASE("brokers leave a bucket that is in use only after a confirmation of that change") {
    api::Bucket elsewhere = bucket_at("s3://a");
    elsewhere.endpoint = "https://other.test";
    ClusterInput input = running_with(bucket_at("s3://a"), 1);
    input.cluster.spec.bucket = GENERATE_COPY(api::Bucket(), bucket_at("s3://b"), elsewhere);
    const api::Condition refusal = refusal_of(input);
    REQUIRE((refusal.reason == "BucketInUse" && !rolls(input)));

    ClusterInput grown = input;
    grown.reports.clear();
    grown.pools[0].spec.replicas = 4;
    REQUIRE(brokers_of(grown).at(3).files.at("server.properties").contains("url=s3://a\n"));

    input.cluster.metadata.annotations[std::string(api::kAnnotationConfirmBucket)] =
        refusal.message.substr(refusal.message.rfind('=') + 1);
    REQUIRE((refusal_of(input).reason.empty() && rolls(input)));
    REQUIRE(plan_cluster(input).status.bucket == input.cluster.spec.bucket);
    input.cluster.spec.bucket = bucket_at("s3://c");
    REQUIRE(refusal_of(input).reason == "BucketInUse");
}

TEST_CASE("the region and the keys of a bucket that is in use can change") {
    ClusterInput input = running_with(bucket_at("s3://a"), 1);
    input.cluster.spec.bucket.keys_secret = "other";
    REQUIRE((refusal_of(input).reason.empty() && !rolls(input)));
    input.cluster.spec.bucket.url = "s3://a/";
    input.cluster.spec.bucket.region = "north";
    REQUIRE((refusal_of(input).reason.empty() && rolls(input)));
}

TEST_CASE("a bucket is in use until its level is lowered, and again if a rollout is too late") {
    ClusterInput input = running_with(bucket_at("s3://a"), 0);
    input.cluster.spec.bucket = {};
    input.reports[0].lowering = {kafka::Feature::tier};
    REQUIRE(refusal_of(input).reason == "BucketInUse");
    input.reports[0].lowering.clear();
    REQUIRE((refusal_of(input).reason.empty() && rolls(input)));
    input.cluster.status = plan_cluster(input).status;

    ClusterInput late = input;
    set_level(late, 1);
    REQUIRE(refusal_of(late).reason == "BucketInUse");
    REQUIRE(file_of(late).contains("url=s3://a\n"));

    REQUIRE(!running(input, 0).cluster.status.bucket.is_set());
}

TEST_CASE("a bucket from spec.config or of the local mode is not left either") {
    ClusterInput input = fresh(3);
    input.environment.has_default_bucket = GENERATE(false, true);
    if (!input.environment.has_default_bucket) {
        input.cluster.spec.config = {{api::kTierSwitchKey, "true"},
                                     {"millrace.bucket.url", "file:///a"}};
    }
    input = running(input, 1);
    REQUIRE(refusal_of(input).reason.empty());
    const std::string before = file_of(input);
    input.cluster.spec.config.clear();
    input.cluster.spec.bucket = bucket_at("s3://a");
    REQUIRE((refusal_of(input).reason == "BucketInUse" && file_of(input) == before));
    REQUIRE(deleted_pods(plan_cluster(input)).empty());
}

TEST_CASE("a broker that keeps its file for a refused setting also keeps the Secret") {
    ClusterInput input = running_with(bucket_at("s3://a"), 0);
    input.cluster.spec.bucket = {};
    input.known.refused_settings["brokers"] = "a setting is wrong";
    REQUIRE(brokers_of(input).at(0).mounts_bucket_secret);
}

TEST_CASE("a cluster without its status starts only with the bucket that its claims record") {
    ClusterInput before = running_with(bucket_at("s3://a"), 1);
    ClaimView& claim =
        before.known.claims["demo-brokers-0-data"] = {.pool = "brokers", .size = "1Gi"};
    for (const Action& action : plan_cluster(before).actions) {
        const auto* patch = std::get_if<PatchMetadata>(&action);
        if (patch != nullptr && patch->annotations.contains(std::string(kAnnotationBucket))) {
            claim.marks.insert(patch->annotations.begin(), patch->annotations.end());
        }
    }
    ClusterInput input = fresh(3);
    input.known.claims = before.known.claims;
    REQUIRE(refusal_of(input).message.contains("only in s3://a at https://store.test,"));
    REQUIRE(brokers_of(input).empty());
    input.cluster.spec.bucket = bucket_at("s3://a");
    REQUIRE((refusal_of(input).reason.empty() && brokers_of(input).size() == 3));
}

TEST_CASE("each identity of a cloud gets its settings, its service account and its token") {
    const auto [type, credentials, audience] =
        GENERATE(table<std::string, std::string, std::string>(
            {{"EKS", "container", "pods.eks.amazonaws.com"},
             {"EC2", "instance", ""},
             {"GKE", "google", ""},
             {"Azure", "azure-identity", "api://AzureADTokenExchange"}}));
    ClusterInput input = fresh(1);
    api::Bucket& bucket = input.cluster.spec.bucket;
    bucket = {
        .url = "s3://abc",
        .endpoint = "https://store.test",
        .identity = {.type = type, .service_account = "brokers", .endpoint = "https://id.test"}};
    if (type == "Azure") {
        bucket.url = "az://abc";
        bucket.azure_account = "account";
        bucket.identity.tenant_id = "tenant";
        bucket.identity.client_id = "client";
    }
    CAPTURE(bucket_fault(bucket));
    REQUIRE(bucket_fault(bucket).empty());
    REQUIRE(file_of(input).contains("millrace.bucket.credentials=" + credentials + "\n"));
    const std::string pod = resources::pod(brokers_of(input).at(0));
    REQUIRE(pod.contains(R"("serviceAccountName":"brokers")"));
    REQUIRE(pod.contains(R"("audience":")" + audience) == !audience.empty());
}

TEST_CASE("a KMS key and a proxy reach only brokers that heed them") {
    ClusterInput input = running_with(bucket_at("s3://a"), 1);
    input.cluster.spec.bucket.kms_key_id = "alias/a";
    input.cluster.spec.bucket.proxy = "http://proxy.test:3128";
    input.cluster.spec.bucket.proxy_secret = "login";
    REQUIRE(refusal_of(input).reason == "BucketUnsupported");
    REQUIRE(!rolls(input));
    input.reports[0].knows_cloud_buckets = true;
    REQUIRE(file_of(input).contains(
        "millrace.bucket.kms.key.id=alias/a\nmillrace.bucket.proxy=http://proxy.test:3128\n"
        "millrace.bucket.proxy.credentials.file=/etc/millrace-bucket/proxy\n"));
}

}  // namespace millrace::kube_operator::reconcile::bucket_test
