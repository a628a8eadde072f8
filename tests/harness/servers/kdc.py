"""A key distribution center of MIT Kerberos for the time of a test."""
import contextlib
import os
import subprocess

from harness.free_port import free_port
from harness.waiting import eventually
from harness.zk_client import Client

REALM = "EXAMPLE.ORG"
PRINCIPALS = ["zookeeper/localhost", "zkquorum/localhost", "kafka/elsewhere", "alice"]


def listens(port):
    with contextlib.suppress(OSError), Client(port):
        return True
    return False


@contextlib.contextmanager
def key_distribution_center(folder):
    """Leaves krb5.conf, and a keytab with all principals, in the folder."""
    port = free_port()
    (folder / "krb5.conf").write_text(
        f"[libdefaults]\ndefault_realm = {REALM}\nudp_preference_limit = 1\ndns_canonicalize_hostname = false\nrdns = false\n"
        f"[kdcdefaults]\nkdc_listen = 127.0.0.1:{port}\nkdc_tcp_listen = 127.0.0.1:{port}\n"
        f"[realms]\n{REALM} = {{\nkdc = 127.0.0.1:{port}\ndatabase_name = {folder}/kdc\nkey_stash_file = {folder}/stash\n}}\n")
    environment = {**os.environ, "KRB5_CONFIG": str(folder / "krb5.conf"), "KRB5_KDC_PROFILE": str(folder / "krb5.conf")}
    subprocess.run(["kdb5_util", "create", "-s", "-P", "master"], env=environment, check=True, capture_output=True)
    typed = "".join(f"addprinc -randkey {name}\nktadd -k {folder}/keytab {name}\n" for name in PRINCIPALS)
    subprocess.run(["kadmin.local"], input=typed.encode(), env=environment, check=True, capture_output=True)
    with subprocess.Popen(["krb5kdc", "-n"], env=environment, stderr=subprocess.DEVNULL) as kdc:
        try:
            eventually(lambda: listens(port), 60)
            yield
        finally:
            kdc.kill()
