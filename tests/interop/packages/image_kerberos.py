#!/usr/bin/env python3
"""The image of `make image KERBEROS=1`: a broker and a tool in it log in by GSSAPI, with a KDC of MIT's outside.

Usage: image_kerberos.py BIN_DIRECTORY. Exit 77 (skipped) without krb5kdc, and where this user may not change the root.
"""
import pathlib
import sys
import tempfile

from harness import bare_machine
from harness.kafka_servers import Checks, require
from harness.servers.kdc import REALM, key_distribution_center
from harness.servers.kerberos_image import unpack_with_kerberos

LOGIN = f'com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true keyTab="/tmp/keytab" principal="{{}}@{REALM}";'
# The KDC knows this service on localhost.
COMMON = "sasl.kerberos.service.name=zookeeper\n"
BROKER = f"""zookeeper.connect=localhost:2181
log.dirs=/tmp/kafka
listeners=SASL_PLAINTEXT://localhost:9092
security.inter.broker.protocol=SASL_PLAINTEXT
listener.name.sasl_plaintext.gssapi.sasl.jaas.config={LOGIN.format("zookeeper/localhost")}
"""
CLIENT = f"security.protocol=SASL_PLAINTEXT\nsasl.jaas.config={LOGIN.format('alice')}\n"
TYPED = """
    millrace-coordinator /opt/kafka/config/zookeeper.properties >/dev/null 2>&1 &
    millrace-broker /tmp/server.properties &
    kafka-topics.sh --bootstrap-server localhost:9092 --command-config /tmp/client.properties --create --topic test"""


def main():
    binaries = pathlib.Path(sys.argv[1]).resolve()
    require("krb5kdc", "kadmin.local", "kdb5_util")
    bare_machine.need_chroot()
    bare_machine.own_network()
    checks = Checks("image_kerberos")
    with tempfile.TemporaryDirectory(prefix="image-kerberos-") as name:
        folder = pathlib.Path(name)
        root = bare_machine.Root(unpack_with_kerberos(binaries, folder / "image"))
        with key_distribution_center(folder):
            files = {"etc/hosts": "127.0.0.1 localhost\n", "etc/krb5.conf": (folder / "krb5.conf").read_text(),
                     "tmp/server.properties": COMMON + BROKER, "tmp/client.properties": COMMON + CLIENT}
            for path, text in files.items():
                (root.path / path).write_text(text)
            (root.path / "tmp/keytab").write_bytes((folder / "keytab").read_bytes())
            shown = root.run("bash", "-c", TYPED, user="10001:10001").stdout
        checks.check("a topic is made after a login", "Created topic test." in shown, shown[-3000:])
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
