"""Microsoft's emulator of Azure Blob Storage on loopback, with one account and one container."""
import base64
import http.client
import json
import secrets
import shutil
import time
import urllib.parse
from xml.etree import ElementTree

from harness.kafka_tls import Authority
from harness.servers.object_stores import ObjectStore


def bearer_token(seconds=3600):
    """Azurite checks the claims of a token, but not its signature."""
    now = int(time.time())
    claims = {"aud": "https://storage.azure.com", "iss": "https://sts.windows.net/tenant/", "iat": now - 60, "nbf": now - 60,
              "exp": now + seconds}
    parts = {"alg": "RS256"}, claims, "unsigned"
    return ".".join(base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=") for part in parts)


class Azurite(ObjectStore):
    """It has TLS, without which it takes no bearer token. Of the methods for objects, it has only objects()."""

    program = "azurite-blob"
    account = "millrace"

    def __init__(self, folder):
        super().__init__(folder)
        self.launcher = [shutil.which("node")]
        self.issuer = Authority(self.folder / "authority")
        self.pem = self.issuer.issue("azurite")
        self.key = base64.b64encode(secrets.token_bytes(64)).decode()
        self.endpoint = f"https://127.0.0.1:{self.port}/{self.account}"

    def command(self):
        return (["--blobHost", "127.0.0.1", "--blobPort", str(self.port), "--location", self.folder, "--disableTelemetry", "--silent",
                 "--oauth", "basic", "--cert", self.pem, "--key", self.pem], {"AZURITE_ACCOUNTS": f"{self.account}:{self.key}"})

    def ask_container(self, method, **query):
        connection = http.client.HTTPSConnection("127.0.0.1", self.port, context=self.issuer.client())
        connection.request(method, f"/{self.account}/{self.bucket}?{urllib.parse.urlencode({'restype': 'container', **query})}",
                           headers={"Authorization": f"Bearer {bearer_token()}", "x-ms-version": "2023-11-03"})
        answer = connection.getresponse()
        assert answer.status < 300, answer.read()
        return answer.read()

    def make_bucket(self):
        self.wait_for(lambda: self.ask_container("PUT"))

    def settings(self, prefix=""):
        return {"url": f"az://{self.bucket}/{prefix}", "endpoint": self.endpoint, "ssl.ca.location": self.issuer.certificate,
                "azure.account": self.account, "credentials": "azure-key", "azure.account.key": self.key}

    def objects(self, prefix=""):
        """The first 5,000."""
        blobs = ElementTree.fromstring(self.ask_container("GET", comp="list", prefix=prefix)).iter("Blob")
        return {blob.findtext("Name"): int(blob.findtext("Properties/Content-Length")) for blob in blobs}
