#!/usr/bin/env python3
"""Two releases of the chart side by side, one for two namespaces and one for a third. Their operators run with the arguments that the
chart gives them, and make no call that its Roles do not allow. Clusters of one name do not meet, and a fourth namespace is left alone.

Usage: operator_namespaces.py OPERATOR API_SERVER.
"""
import re
import sys

import yaml

from harness.cluster_life import READY_SECONDS
from harness.manifests.helm_chart import find_helm, template
from harness.operator_apart import Installation
from harness.waiting import eventually

RELEASES = {"first": ("kafka", "shop"), "second": ("bank",)}
VERBS = {"POST": "create", "PUT": "update", "PATCH": "patch", "DELETE": "delete"}


def is_allowed(call, roles):
    """As RBAC decides, for one who is bound to these Roles and to no ClusterRole."""
    found = re.fullmatch(r"/(?:api|apis/([^/]+))/[^/]+/namespaces/([^/]+)/([^/]+)(?:/([^/]+)(/[^/]+)?)?", call.path.split("?")[0])
    if not found:
        return False
    group, space, plural, name, part = found.groups("")
    verb = VERBS.get(call.method) or ("watch" if call.is_watch else "get" if name else "list")
    return any(group in rule["apiGroups"] and plural + part in rule["resources"] and verb in rule["verbs"] and
               name in rule.get("resourceNames", [name]) for role in roles if role["metadata"]["namespace"] == space for rule in role["rules"])


class Release:
    def __init__(self, installed, name):
        rendered = template(find_helm(), "crds.install=false", f"watchNamespaces={{{','.join(RELEASES[name])}}}", release=name, space="ops")
        objects = list(filter(None, yaml.safe_load_all(rendered.stdout)))
        self.roles = [one for one in objects if one["kind"] == "Role"]
        words, = (one["spec"]["template"]["spec"]["containers"][0]["args"] for one in objects if one["kind"] == "Deployment")
        self.proxy = installed.proxy()
        self.operator = installed.operator(*(word for word in words if not word.startswith("--admin")), through=self.proxy, POD_NAMESPACE="ops")

    def check_calls(self):
        forbidden = {f"{call.method} {call.path}" for call in self.proxy.calls if not is_allowed(call, self.roles)}
        assert self.proxy.calls and not forbidden, forbidden


def main(binary, api_server):
    with Installation(binary, api_server) as installed:
        ops, unwatched = installed.api("ops"), installed.api("unwatched")
        unwatched.create_cluster("demo")
        spaces = {space: installed.api(space) for watched in RELEASES.values() for space in watched}
        first, second = (Release(installed, name) for name in RELEASES)
        for space, api in spaces.items():
            api.create_cluster("demo")
            api.create("KafkaTopic", f"of-{space}", clusterRef={"name": "demo"})
            api.create("KafkaUser", "app", clusterRef={"name": "demo"}, authentication={"type": "scram-sha-512"})
        for space, api in spaces.items():
            api.wait_settled()
            assert list(api.topics("demo")) == [f"of-{space}"], api.topics("demo")
        assert len({lease["spec"]["holderIdentity"] for lease in ops.items("leases")}) == 2

        # The end of one release concerns its own namespaces only.
        second.operator.terminate()
        assert second.operator.wait(60) == 0
        for api in spaces.values():
            api.delete("kafkausers", "app")
            api.patch("kafkaclusters", "demo", config={"log.retention.hours": "48"})
        for space in RELEASES["first"]:
            eventually(lambda: not spaces[space].get("kafkausers", "app"), READY_SECONDS, 0.1, what=f"the user of {space} is gone")
            spaces[space].wait_settled()
        assert {"kafkausers/app", "kafkaclusters/demo"} <= set(spaces["bank"].unsettled())
        assert not unwatched.items("pods") and unwatched.status("kafkaclusters", "demo") == {"observedGeneration": -1}
        first.check_calls()
        second.check_calls()
    print("ok")


if __name__ == "__main__":
    main(*sys.argv[1:])
