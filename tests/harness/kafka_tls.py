"""Certificates for tests of TLS, made by the openssl command, and brokers that use them."""
import pathlib
import ssl
import subprocess

from harness.free_port import free_port
from harness.kafka_wire import Wire

NAMES = "DNS:localhost,IP:127.0.0.1"
ELLIPTIC = "ec -pkeyopt ec_paramgen_curve:prime256v1"


class Authority:
    """Issues certificates into a folder of its own: NAME.key, NAME.crt, and both in NAME.pem."""

    def __init__(self, folder, key=ELLIPTIC):
        self.folder = pathlib.Path(folder)
        self.folder.mkdir(parents=True)
        self.key = key
        self.run(f"openssl req -x509 -newkey {key} -nodes -days 2 -subj /CN={self.folder.name} -keyout ca.key -out ca.crt "
                 "-addext keyUsage=critical,keyCertSign,cRLSign")
        self.certificate = self.folder / "ca.crt"

    def run(self, command):
        done = subprocess.run(command, shell=True, cwd=self.folder, capture_output=True, text=True)
        if done.returncode != 0:
            raise RuntimeError(f"{command}: {done.stdout}{done.stderr}")

    def issue(self, name, subject=None, names=NAMES, days=2, digest="sha256"):
        validity = f"-days {days}"
        if days < 0 and "-not_before" in subprocess.getoutput("openssl x509 -help"):  # From 3.4 on, an end before the start is refused.
            validity = "-not_before 20200101000000Z -not_after 20200102000000Z"
        self.run(f"openssl req -new -utf8 -newkey {self.key} -nodes -subj '{subject or '/CN=' + name}' -addext subjectAltName={names} "
                 f"-keyout {name}.key -out {name}.csr && "
                 f"openssl x509 -req -in {name}.csr -CA ca.crt -CAkey ca.key {validity} -{digest} -copy_extensions copy -out {name}.crt && "
                 f"cat {name}.key {name}.crt >{name}.pem")
        return self.folder / f"{name}.pem"

    def pkcs12(self, name, password):
        self.run(f"openssl pkcs12 -export -in {name}.pem -certfile ca.crt -name {name} -out {name}.p12 -passout pass:{password}")
        return self.folder / f"{name}.p12"

    def properties(self, key_store=None):
        """Lines for a broker or a client that trusts this authority and has this PEM file."""
        own = ["ssl.keystore.type=PEM", f"ssl.keystore.location={key_store}"] if key_store else []
        return ["ssl.truststore.type=PEM", f"ssl.truststore.location={self.certificate}", *own]

    def client(self, key_store=None, version=None):
        context = ssl.create_default_context(cafile=self.certificate)
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        if key_store:
            context.load_cert_chain(key_store)
        if version:
            context.minimum_version = context.maximum_version = version
        return context


def add_listeners(broker, **protocols):
    """Gives a broker further listeners, NAME=protocol, beside its plain one. Returns their ports by name."""
    ports = {name: free_port() for name in protocols}
    listeners = "".join(f",{name}://127.0.0.1:{port}" for name, port in ports.items())
    mapped = "".join(f",{name}:{protocol}" for name, protocol in protocols.items())
    broker.settings += [f"listeners=PLAINTEXT://{broker.address}{listeners}", f"listener.security.protocol.map=PLAINTEXT:PLAINTEXT{mapped}"]
    return ports


class TlsWire(Wire):
    """A Wire behind a handshake."""

    def __init__(self, port, context, session=None):
        super().__init__(port)
        self.reader.close()
        self.socket = context.wrap_socket(self.socket, server_hostname="localhost", session=session)
        self.reader = self.socket.makefile("rb")

    def serial(self):
        """Of the broker's certificate."""
        return self.socket.getpeercert()["serialNumber"]
