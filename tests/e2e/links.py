"""Two clusters in two namespaces: a ClusterLink, a failover and the way back, with the clients in pods."""
from harness.scenarios.link_scenario import MECHANISMS, LinkScenario
from namespace import Namespace
from testbed import PATIENCE


class Links(LinkScenario):
    def __init__(self, testbed):
        super().__init__(testbed.kubectl, PATIENCE)
        self.testbed = testbed
        self.sites = {name: Namespace(testbed, name) for name in MECHANISMS}

    def shell(self, script):
        """The commands of the page name their namespaces, and the last such option counts."""
        return self.sites["west"].shell(script)

    def tool(self, site, properties, program, option, *words, text_in=None):
        self.sites[site].tool("bash", "-c", "cat >/tmp/client.properties", text_in=properties)
        return self.sites[site].tool(program, option, "/tmp/client.properties", *words, text_in=text_in)

    def apply(self):
        super().apply()
        for space in self.sites.values():
            space.open_toolbox()

    def delete(self):
        super().delete()
        self.sites["east"].kubectl("delete", "clusterlinks", "--all", f"--timeout={PATIENCE}s")
        for space in self.sites.values():
            space.empty()
        self.testbed.kubectl("delete", "namespace", *self.sites, "--wait=false")
