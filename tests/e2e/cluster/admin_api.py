"""The cluster's API server, as its administrator. A call costs a hundredth of a run of kubectl, so whoever asks often asks here."""
import http.client
import json
import ssl

JSON = "application/json"
ANSWER_SECONDS = 60


class NotFound(http.client.HTTPException):
    """There is no such object."""


class AdminApi:
    """For one thread. address: HOST:PORT. pki: the directory with ca.crt, admin.crt and admin.key."""

    def __init__(self, address, pki):
        self.address = address
        self.context = ssl.create_default_context(cafile=pki / "ca.crt")
        self.context.load_cert_chain(pki / "admin.crt", pki / "admin.key")
        self.kept = self.connect(ANSWER_SECONDS)

    def connect(self, seconds):
        return http.client.HTTPSConnection(self.address, context=self.context, timeout=seconds)

    def send(self, method, path, body, accept):
        try:
            self.kept.request(method, path, json.dumps(body) if body else None, {"Content-Type": JSON, "Accept": accept})
            answer = self.kept.getresponse()
            return answer.status, answer.read()
        except (OSError, http.client.HTTPException):
            self.kept.close()
            raise

    def ask(self, method, path, body=None, accept=JSON):
        """The answer; an HTTPException for any that is no success."""
        try:
            status, text = self.send(method, path, body, accept)
        except (ConnectionError, ssl.SSLEOFError):  # the server closes a connection that was idle
            status, text = self.send(method, path, body, accept)
        if status >= 300:
            raise (NotFound if status == 404 else http.client.HTTPException)(f"{method} {path}: {text.decode()[:500]}")
        return json.loads(text)
