// Claims that fail to grow, and the size of Ephemeral storage.
#include "operator/reconcile/nodes/claim_sizes.h"

#include "tests/unit/operator/reconcile/cluster.h"

namespace millrace::kube_operator::reconcile::claim_sizes_test {
namespace {

using namespace cluster_fixture;
using Catch::Contains;

std::string applied_objects(const ClusterInput& input) {
    std::string objects;
    for (const Action& action : plan_cluster(input).actions) {
        if (const auto* apply = std::get_if<ApplyObject>(&action)) {
            objects += apply->json;
        }
    }
    return objects;
}

std::string pool_warning(const ClusterInput& input) {
    const ClusterPlan plan = plan_cluster(input);
    const api::Condition* found = api::find_condition(plan.pools[0].second.conditions, "Warning");
    return found == nullptr ? "" : found->reason + ": " + found->message;
}

}  // namespace

TEST_CASE("a failed expansion is reported, and can be corrected to any size above the capacity") {
    ClusterInput input = settled(fresh(1), 0);
    ClaimView& claim = input.known.claims["demo-brokers-0-data"];
    claim = {.pool = "brokers", .node_id = 0, .size = "20Ti", .capacity = "1Gi"};
    std::string& size = input.pools[0].spec.storage.size;
    size = "20Ti";
    claim.resizing_since = input.environment.now;
    REQUIRE(pool_warning(input).empty());
    input.environment.now.millis += 601'000;
    REQUIRE_THAT(pool_warning(input), Contains("resizing since"));
    claim.resize_error = "too large";
    REQUIRE(pool_warning(input).starts_with(
        "ResizeFailed: claim demo-brokers-0-data has 1Gi and does not grow to 20Ti (too large)"));
    size = "20Gi";
    REQUIRE_THAT(applied_objects(input), Contains(R"("storage":"20Gi")"));
    size = "1024Mi";
    REQUIRE_THAT(applied_objects(input), Contains(R"("storage":"20Ti")"));
}

TEST_CASE("Ephemeral storage has a limit only with a size, and another size restarts the pod") {
    ClusterInput input = fresh(1);
    api::Storage& storage = input.pools[0].spec.storage;
    storage.type = "Ephemeral";
    storage.size = "";
    REQUIRE_THAT(applied_objects(input), Contains(R"("emptyDir":{})"));
    storage.size = "1024Mi";
    REQUIRE_THAT(applied_objects(input), Contains(R"("sizeLimit":"1024Mi")"));

    input = settled(input, 0);
    input.pods[0].size_limit = "1Gi";
    REQUIRE(deleted_pods(plan_cluster(input)).empty());
    // The default of an earlier CRD disappears with a server-side apply.
    input.pools[0].spec.storage.size = "";
    REQUIRE(deleted_pods(plan_cluster(input)).empty());
    input.pools[0].spec.storage.size = "50Gi";
    REQUIRE(deleted_pods(plan_cluster(input)).size() == 1);
    REQUIRE(plan_cluster(input).status.rollout.reason == "settings changed");
}

}  // namespace millrace::kube_operator::reconcile::claim_sizes_test
