"""Replicas of `millrace registry` as processes, and their REST API."""
import base64
import json
import pathlib
import re
import subprocess
import urllib.error
import urllib.request

from harness.free_port import free_port

SECONDS = 40  # a replica gives up before


def avro_record(name, *fields):
    return json.dumps({"type": "record", "name": name, "fields": list(fields)})


class Registry:
    """A running replica, which is killed at the end of the ExitStack. tls is the SSLContext of its callers."""

    def __init__(self, stack, binaries, folder, brokers, *options, tls=None):
        self.port, self.tls = free_port(), tls
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.port}"
        self.log = pathlib.Path(folder) / f"registry-{self.port}.log"
        self.command = [pathlib.Path(binaries) / "millrace", *self.words(brokers, options)]
        self.start()
        stack.callback(self.kill)

    def words(self, brokers, options):
        return ["registry", "--bootstrap-server", brokers, "--port", str(self.port), *options]

    def start(self):
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(self.command, stdout=subprocess.PIPE, stderr=log, text=True)
        assert self.process.stdout.readline().startswith("Registry: "), self.log.read_text()

    def kill(self):
        self.process.kill()
        self.process.wait()
        self.process.stdout.close()

    def stop(self):
        """Returns the exit status."""
        self.process.terminate()
        return self.process.wait(SECONDS)

    def opener(self):
        if not self.tls:
            return PLAIN
        return urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=self.tls))

    def call(self, line, body=None, login=None, headers=()):
        """line is a method and a target. Returns the status and the decoded answer."""
        method, target = line.split()
        sent = {"Content-Type": "application/vnd.schemaregistry.v1+json", **dict(headers)}
        if login:
            sent["Authorization"] = "Basic " + base64.b64encode(login.encode()).decode()
        request = urllib.request.Request(self.url + target, None if body is None else json.dumps(body).encode(), sent, method=method)
        try:
            with self.opener().open(request, timeout=SECONDS) as answer:
                return answer.status, json.load(answer)
        except urllib.error.HTTPError as error:
            with error:
                return error.code, json.load(error)

    def ask(self, line, body=None, **options):
        """The answer of a call that has to succeed."""
        status, answer = self.call(line, body, **options)
        assert status == 200, f"{line}: {answer}\n{self.log.read_text()[-3000:]}"
        return answer

    def refusal(self, line, body=None, **options):
        """The error code and the message of a call that has to fail."""
        status, answer = self.call(line, body, **options)
        assert status != 200, f"{line} is not refused: {answer}"
        return answer["error_code"], answer["message"]

    def metrics(self):
        """The registry's own series, by their names without the common prefix."""
        with self.opener().open(self.url + "/metrics", timeout=SECONDS) as answer:
            return {name: float(value) for name, value in re.findall(r"(?m)^millrace_registry_(\S+) (\S+)", answer.read().decode())}

    def register(self, subject, schema, **options):
        return self.ask(f"POST /subjects/{subject}/versions", {"schema": schema}, **options)["id"]


PLAIN = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def writer_among(replicas):
    """The replica that has last begun to write."""
    def last_offset(replica):
        return max(map(int, re.findall(r"This replica writes .* offset (\d+)", replica.log.read_text())), default=-1)
    return max(replicas, key=last_offset)
