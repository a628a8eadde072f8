"""Certificates, key stores and JAAS files for tests of ZooKeeper's TLS and SASL, made anew for each test."""
import pathlib
import ssl
import subprocess

from harness.zk_client import Client

STORE_PASSWORD = "store-secret"
SASL_PROVIDER = "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider"
NEW_KEY = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"]


def openssl(*words):
    subprocess.run(["openssl", *map(str, words)], check=True, capture_output=True)


class Authority:
    """A certificate authority in a folder of its own."""

    def __init__(self, folder):
        self.folder = pathlib.Path(folder)
        self.folder.mkdir(parents=True)
        self.file, self.key = self.folder / "ca.pem", self.folder / "ca.key"
        openssl("req", "-x509", *NEW_KEY, "-days", 2, "-subj", f"/CN={self.folder.name}", "-keyout", self.key, "-out", self.file,
                "-addext", "keyUsage=critical,keyCertSign")

    def issue(self, name, hosts="IP:127.0.0.1,DNS:localhost"):
        """The PEM file with key and certificate of CN=name; a PKCS12 store of them lies beside it."""
        key, certificate, both = (self.folder / f"{name}.{ending}" for ending in ("key", "crt", "pem"))
        openssl("req", "-x509", *NEW_KEY, "-days", 2, "-subj", f"/CN={name}", "-CA", self.file, "-CAkey", self.key, "-keyout", key,
                "-out", certificate, "-addext", f"subjectAltName={hosts}", "-addext", "basicConstraints=CA:FALSE")
        both.write_text(key.read_text() + certificate.read_text())
        openssl("pkcs12", "-export", "-in", both, "-passout", f"pass:{STORE_PASSWORD}", "-out", both.with_suffix(".p12"))
        return both

    def settings(self, prefix, identity):
        """ZooKeeper's properties for who has this identity and trusts this authority."""
        return [f"{prefix}keyStore.location={identity.with_suffix('.p12')}", f"{prefix}keyStore.password={STORE_PASSWORD}",
                f"{prefix}trustStore.location={self.file}"]

    def context(self, identity=None):
        context = ssl.create_default_context(cafile=self.file)
        if identity:
            context.load_cert_chain(identity)
        return context

    def client(self, port, identity=None):
        """A zk_client.Client over TLS."""
        client = Client(port, 20)
        client.socket = self.context(identity).wrap_socket(client.socket, server_hostname="localhost")
        return client


def jaas_file(path, **sections):
    """Each section is a dictionary of the options of a DigestLoginModule."""
    def entry(options):
        return " ".join(["org.apache.zookeeper.server.auth.DigestLoginModule required", *(f'{k}="{v}"' for k, v in options.items())])

    path = pathlib.Path(path)
    path.write_text("".join(f"{name} {{\n  {entry(options)};\n}};\n" for name, options in sections.items()))
    return path
