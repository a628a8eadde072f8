"""The Kubernetes of tests/e2e/cluster with our images in it, and what a run on it leaves to look at."""
import contextlib
import functools
import ipaddress
import os
import pathlib
import shutil
import subprocess

from cluster.admin_api import AdminApi

ROOT = pathlib.Path(__file__).resolve().parents[2]
CLUSTER = ROOT / "tests" / "e2e" / "cluster"
PROGRAMS = ROOT / "build" / "release" / "bin"
KEPT = ROOT / "build" / "e2e" / (os.environ.get("CLUSTER_IP_FAMILY") or "IPv4")
NODES = 4  # one in each of three zones, and a second one in the first zone
# The same programs under two names: to the operator the second one is a new image.
REPOSITORY, TAG, NEXT_TAG = "millrace", "e2e", "e2e-next"
IMAGE, NEXT_IMAGE = f"{REPOSITORY}:{TAG}", f"{REPOSITORY}:{NEXT_TAG}"
PATIENCE = int(os.environ.get("E2E_PATIENCE", 300))  # seconds for anything that takes a few on a quiet machine


def run(*words, check=True, text_in=None, seconds=PATIENCE + 30):
    done = subprocess.run([str(w) for w in words], input=text_in or "", text=True, capture_output=True, timeout=seconds)
    if check and done.returncode != 0:
        raise AssertionError(f"{' '.join(map(str, words))}: {done.stdout[-2000:]}{done.stderr[-2000:]}")
    return done


def host_and_port(host, port):
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


class Testbed:
    def __init__(self):
        os.environ["CLUSTER_NODES"] = str(NODES)
        names = '"$CLUSTER_DIR" "$BIN" "$CLUSTER_IP_FAMILY" "$HOST_IP" "$API_HOST:$CLUSTER_API_PORT"'
        settings = run("bash", "-c", f". {CLUSTER}/lib.sh; printf '%s\\n' {names}")
        directory, binaries, self.ip_family, self.host_ip, self.address = settings.stdout.splitlines()
        self.directory = pathlib.Path(directory)
        self.kubectl_path = pathlib.Path(binaries) / "kubectl"
        os.environ["KUBECONFIG"] = str(self.directory / "kubeconfig")
        self.figures = []  # (what, measured, target)
        self.servers = contextlib.ExitStack()  # what parts run on this machine; it ends with the cluster

    @functools.cached_property
    def api(self):
        return AdminApi(self.address, self.directory / "pki")

    @functools.cached_property
    def helm_path(self):
        return run(ROOT / "tests" / "support" / "kubernetes_tools.sh", seconds=3600).stdout.strip() + "/helm"

    def kubectl(self, *words, **options):
        return run(self.kubectl_path, *words, **options)

    def helm(self, *words):
        return run(self.helm_path, *words, "--timeout", f"{PATIENCE}s")

    def steps(self):
        return [("kubernetes", lambda: run(CLUSTER / "build.sh", seconds=3600)), ("cluster", self.bring_up), ("images", self.load_images)]

    def bring_up(self):
        self.take_down()
        # Its processes stay: they may not hold the pipes that are waited for.
        with open(KEPT / "up.log", "w", encoding="utf-8") as log:
            subprocess.run([CLUSTER / "up.sh"], stdin=subprocess.DEVNULL, stdout=log, stderr=log, check=True, timeout=3 * PATIENCE)

    def load_images(self):
        for tag in (TAG, NEXT_TAG):
            archive = KEPT / f"{tag}.tar"
            run(ROOT / "scripts" / "image.sh", f"{REPOSITORY}:{tag}", PROGRAMS, archive)
            run(CLUSTER / "load_image.sh", archive)
            archive.unlink()

    def check_ip_family(self):
        """Pods have addresses of the cluster's family only, so nothing can fall back to the other one."""
        addresses = [entry["ip"] for pod in self.api.ask("GET", "/api/v1/pods")["items"] for entry in pod["status"].get("podIPs", [])]
        assert {f"IPv{ipaddress.ip_address(address).version}" for address in addresses} == {self.ip_family}, addresses
        return self.ip_family

    def on_machine(self, machine, *words):
        return run("bash", "-c", f'. {CLUSTER}/lib.sh; in_node "$@"', "bash", machine.removeprefix("node"), *words).stdout

    def switch_off(self, machine):
        run(CLUSTER / "down.sh", machine)

    def take_down(self):
        self.servers.close()
        vars(self).pop("api", None)  # The next cluster has other certificates.
        run(CLUSTER / "down.sh", "--wipe")

    def keep_logs(self, folder):
        """Whatever helps to understand a failure; each part on its own, for the cluster may be in any state."""
        for log in [*self.directory.glob("log/*.log"), *self.directory.glob("node*/log/*.log")]:
            name = "_".join(part for part in log.relative_to(self.directory).parts if part != "log")
            shutil.copy(log, folder / name)
        if not (self.directory / "kubeconfig").exists():
            return
        kinds = "pods,services,configmaps,pvc,pdb,deployments,leases,events,cens,kcl,bpl,cnode,ktp,rbl"
        for name, words in (("objects.yaml", ("get", kinds, "-A", "-o", "yaml")), ("pods.txt", ("describe", "pods", "-A")),
                            ("nodes.txt", ("describe", "nodes")), ("events.txt", ("get", "events", "-A"))):
            self.save(folder / name, *words)
        found = self.kubectl("get", "pods", "-A", "--no-headers", check=False).stdout.splitlines()
        for space, pod, _, _, restarts in (line.split()[:5] for line in found):
            self.save(folder / f"{space}_{pod}.log", "--namespace", space, "logs", pod)
            if restarts != "0":
                self.save(folder / f"{space}_{pod}.previous.log", "--namespace", space, "logs", pod, "--previous")

    def save(self, path, *words):
        try:
            done = self.kubectl(*words, check=False, seconds=30)
        except subprocess.TimeoutExpired:
            return
        if done.stdout:
            path.write_text(done.stdout, encoding="utf-8")
