"""Mocks on loopback of the servers that give credentials on the clouds, and a proxy."""
import base64
import contextlib
import datetime
import json
import select
import socket
import urllib.parse

from harness.servers.object_stores import LocalServer

ROLES = "/latest/meta-data/iam/security-credentials/"


class MockIdentity(LocalServer):
    """The agent of EKS Pod Identity, EC2's IMDSv2, Google's metadata server and Azure's authority in one. It gives the keys (id, secret and
    session token) or the bearer token."""

    proof = "header.claims+/=.signature"  # what a client has in its token file

    def __init__(self, keys=(), bearer=""):
        super().__init__()
        self.keys, self.bearer = keys, bearer

    def settings(self, kind, folder):
        """They replace the static credentials of a client."""
        (folder / "proof").write_text(self.proof + "\n")
        proven = {"credentials.token.file": folder / "proof"}
        own = {"container": proven | {"credentials.endpoint": f"{self.endpoint}/v1/credentials?id=a%2Fb"},
               "azure-identity": proven | {"azure.tenant.id": "tenant", "azure.client.id": "client"}, "google": {"region": None}}
        return (dict.fromkeys(["access.key.id", "secret.access.key", "session.token", "azure.account.key"]) |
                {"credentials": kind, "credentials.endpoint": self.endpoint} | own.get(kind, {}))

    def answer(self, request):
        expiry = datetime.datetime.now(datetime.UTC) + datetime.timedelta(hours=1)
        keys = json.dumps(dict(zip(("AccessKeyId", "SecretAccessKey", "Token"), self.keys, strict=False), Expiration=f"{expiry:%FT%TZ}"))
        token = json.dumps({"access_token": self.bearer, "expires_in": 3599, "token_type": "Bearer"})
        form = {"grant_type": "client_credentials", "client_id": "client", "scope": "https://storage.azure.com/.default",
                "client_assertion_type": "urn:ietf:params:oauth:client-assertion-type:jwt-bearer", "client_assertion": self.proof}
        headers = request.headers
        has_session = headers["X-aws-ec2-metadata-token"] == "session"
        is_allowed, text = {
            "GET /v1/credentials?id=a%2Fb": (headers["Authorization"] == self.proof, keys),
            "PUT /latest/api/token": ("X-aws-ec2-metadata-token-ttl-seconds" in headers, "session"),
            f"GET {ROLES}": (has_session, "brokers"),
            f"GET {ROLES}brokers": (has_session, keys),
            "GET /computeMetadata/v1/instance/service-accounts/default/token": (headers["Metadata-Flavor"] == "Google", token),
            "POST /tenant/oauth2/v2.0/token": (dict(urllib.parse.parse_qsl(request.body.decode())) == form, token),
        }.get(f"{request.command} {request.path}", (False, ""))
        refusal = json.dumps({"error": "invalid_client", "error_description": f"Unknown: {headers['Authorization']}"})
        return (200, {}, text.encode()) if is_allowed else (401, {}, refusal.encode())


class ConnectProxy(LocalServer):
    """Connects to the given ports of loopback only, whatever host is asked for. targets has each HOST:PORT that it has connected."""

    def __init__(self, *ports, login=None):
        super().__init__()
        self.ports, self.login, self.targets = ports, login, set()
        self.server.RequestHandlerClass.do_CONNECT = lambda request: self.tunnel(request)

    def tunnel(self, request):
        port = int(request.path.rpartition(":")[2])
        request.close_connection = True
        if self.login and request.headers["Proxy-Authorization"] != f"Basic {base64.b64encode(self.login.encode()).decode()}":
            request.send_error(407)
        elif port not in self.ports:
            request.send_error(403)
        else:
            self.targets.add(request.path)
            with socket.create_connection(("127.0.0.1", port)) as server, contextlib.suppress(ConnectionError):
                request.wfile.write(b"HTTP/1.0 200 Connection established\r\n\r\n")
                other = {server: request.connection, request.connection: server}
                while data := (ready := select.select(list(other), [], [])[0][0]).recv(1 << 16):
                    other[ready].sendall(data)
