#include "operator/reconcile/model/key_rotation.h"

#include "operator/reconcile/model/conditions.h"

namespace millrace::kube_operator::reconcile::key_rotation_test {

TEST_CASE("A key rotation waits for Secrets, then for nodes, then for the end of the overlap") {
    RotationProgress progress{.outdated_secret = RotationWait{kWaitingForNodes, "a Secret"},
                              .outdated_nodes = "a node",
                              .overlap_s = 60};
    REQUIRE(std::get<RotationWait>(decide_rotation(progress, {0})).what == "a Secret");
    progress.outdated_secret.reset();
    progress.overlap_end = std::get<BeginOverlap>(decide_rotation(progress, {0})).end;
    REQUIRE(std::get<RotationWait>(decide_rotation(progress, {60'000})).what == "a node");
    progress.outdated_nodes.clear();
    REQUIRE(std::get<RotationWait>(decide_rotation(progress, {59'999})).reason ==
            kWaitingForClients);
    REQUIRE(std::holds_alternative<TakeNextStep>(decide_rotation(progress, {60'000})));
}

}  // namespace millrace::kube_operator::reconcile::key_rotation_test
