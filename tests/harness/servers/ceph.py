"""Ceph's S3 gateway on loopback, with one monitor and one OSD that keeps its objects in memory."""
import subprocess
import sysconfig
import uuid

from harness.free_port import free_port
from harness.servers.object_stores import ObjectStore


class Ceph(ObjectStore):
    """stop() and start() concern only the gateway."""

    program = "radosgw"

    def __init__(self, folder):
        super().__init__(folder)
        self.root = self.binary.removesuffix("/bin/radosgw")
        libraries = f"{self.root}/lib/{sysconfig.get_config_var('MULTIARCH')}"
        self.environment = {"CEPH_CONF": f"{self.folder}/ceph.conf", "PYTHONPATH": f"{self.root}/lib/python3/dist-packages",
                            "LD_LIBRARY_PATH": f"{self.root}/lib:{libraries}:{libraries}/ceph:{libraries.replace('/usr/lib/', '/lib/')}"}
        self.daemons = []
        self.cluster_id = str(uuid.uuid4())
        self.monitor = f"[v2:127.0.0.1:{free_port()}]"
        settings = {
            "fsid": self.cluster_id, "mon_host": self.monitor, "run_dir": self.folder, "crash_dir": self.folder, "admin_socket": '""',
            "log_file": f"{self.folder}/$name.log", "mon_cluster_log_file": f"{self.folder}/cluster.log",
            "mon_data": f"{self.folder}/mon", "osd_data": f"{self.folder}/osd", "rgw_data": self.folder,
            "auth_cluster_required": "none", "auth_service_required": "none", "auth_client_required": "none", "ms_mon_client_mode": "crc",
            "plugin_dir": f"{libraries}/ceph", "erasure_code_dir": f"{libraries}/ceph/erasure-code",
            "osd_class_dir": f"{libraries}/rados-classes",
            "osd_objectstore": "memstore", "osd_pool_default_size": 1, "osd_pool_default_pg_num": 1, "osd_crush_chooseleaf_type": 0,
            "rgw_rados_pool_pg_num_min": 1, "mon_data_avail_crit": 0, "paxos_propose_interval": 0.05, "rgw_thread_pool_size": 32,
            "rgw_frontends": f"beast endpoint=127.0.0.1:{self.port}"}
        lines = ["[global]", *(f"{name} = {value}" for name, value in settings.items()), "[osd]", "public_addr = 127.0.0.1",
                 "cluster_addr = 127.0.0.1"]
        (self.folder / "ceph.conf").write_text("\n".join(lines) + "\n")

    def tool(self, name, *words):
        done = subprocess.run([f"{self.root}/bin/{name}", *words], env=self.environment, capture_output=True, text=True, timeout=120,
                              check=False)
        if done.returncode != 0:
            raise RuntimeError(f"{name} has failed: {done.stdout}{done.stderr}")

    def daemon(self, name, *words):
        with open(self.folder / "server.log", "ab") as log:
            self.daemons.append(subprocess.Popen([f"{self.root}/bin/{name}", "-f", *words], env=self.environment, stdout=log, stderr=log))

    def __enter__(self):
        try:
            self.tool("monmaptool", "--create", "--addv", "a", self.monitor, "--fsid", self.cluster_id, self.folder / "monmap")
            self.tool("ceph-mon", "--mkfs", "-i", "a", "--monmap", self.folder / "monmap")
            self.daemon("ceph-mon", "-i", "a")
            (self.folder / "osd").mkdir()
            self.tool("ceph", "osd", "create")
            self.tool("ceph-osd", "--mkfs", "-i", "0")
            self.daemon("ceph-osd", "-i", "0")
            self.tool("radosgw-admin", "user", "create", "--uid=test", "--display-name=test", f"--access-key={self.access_key_id}",
                      f"--secret-key={self.secret_access_key}")
            return super().__enter__()
        except BaseException:
            self.__exit__()
            raise

    def __exit__(self, *_):
        self.stop()
        for daemon in self.daemons:
            daemon.kill()
            daemon.wait()

    def command(self):
        return ["-f"], self.environment

    def make_bucket(self):
        self.wait_for(lambda: self.s3.create_bucket(Bucket=self.bucket))
