#!/usr/bin/env python3
"""The health check for Argo CD covers every kind, and gives the right status for each state. The step gitops of make e2e runs it on the
statuses that the operator writes during a rollout.
"""
import yaml

from harness.kafka_servers import require
from harness.manifests.argocd import SCRIPTS, health_of
from harness.manifests.helm_chart import CHART

READY = "Ready True Serving"
# The conditions as "type status reason", and the health. The message must be that of the last condition.
CASES = [([READY], "Healthy"), ([READY, "Unprotected True OpenInside", READY], "Healthy"),
         ([READY, "Reconciling True Rolling"], "Progressing"), (["Ready False Starting"], "Progressing"),
         (["Ready False ConfigRefused", "Stalled True ConfigRefused"], "Degraded"), ([READY, "Stalled True NoProgress"], "Degraded"),
         ([READY, "Reconciling True RollDeferred"], "Suspended"), (["Ready False Proposed", "Reconciling True Proposed"], "Suspended"),
         ([READY, "Stalled True NoProgress", "Paused True Paused"], "Suspended"), (["Ready False Left"], "Suspended")]


def resource(kind, observed, conditions):
    listed = [dict(zip(("type", "status", "reason"), text.split(), strict=True), message=text) for text in conditions]
    return {"kind": kind, "metadata": {"generation": 2}, "status": {"observedGeneration": observed, "conditions": listed}}


def main():
    definitions = list(filter(None, yaml.load_all((CHART / "files" / "crds.yaml").read_text(), yaml.CSafeLoader)))
    assert {one["spec"]["names"]["kind"] for one in definitions} == set(SCRIPTS), "every kind needs a health check"
    for definition in definitions:
        kind = definition["spec"]["names"]["kind"]
        default = definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["status"].get("default")
        assert default == {"observedGeneration": -1}, f"kstatus takes a new {kind} for a finished one"
        new = {"kind": kind, "metadata": {"generation": 1}}
        for unseen in (new, new | {"status": default}, resource(kind, 1, [READY]), resource(kind, 1, ["Stalled True ConfigRefused"]),
                       resource(kind, 2, [])):
            assert health_of(unseen)[0] == "Progressing", unseen
        for conditions, health in CASES:
            assert health_of(resource(kind, 2, conditions)) == (health, conditions[-1]), (kind, conditions)
    print(f"argocd_health: {len(CASES)} states of {len(SCRIPTS)} kinds")


if __name__ == "__main__":
    require("lua5.1")
    main()
