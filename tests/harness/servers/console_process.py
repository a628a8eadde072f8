"""`millrace console` as a process."""
import base64
import json
import pathlib
import re
import select
import subprocess
import urllib.parse
import urllib.request

START_SECONDS = 20


class Console:
    """For a with statement, at whose end the process ends. words are the options of the command. login is "user:password" if they
    name a login file, and errors is a file for the log."""

    def __init__(self, binaries, *words, login=None, errors=None):
        self.login = login
        self.errors = errors
        self.command = [pathlib.Path(binaries, "millrace"), "console", *map(str, words)]
        self.process = None
        self.address = ""  # as printed, with the token
        self.url = ""  # up to and including the slash
        self.token = ""

    def __enter__(self):
        self.process = subprocess.Popen(self.command, stdout=subprocess.PIPE, stderr=self.errors, text=True)
        line = self.process.stdout.readline() if select.select([self.process.stdout], [], [], START_SECONDS)[0] else ""
        if not (printed := re.search(r"(https?://\S+/)(?:#token=(\w+))?", line)):
            self.stop()
            raise RuntimeError(f"the console printed no address, but {line!r}")
        self.address, self.url, self.token = printed[0], printed[1], printed[2] or ""
        return self

    def __exit__(self, *_):
        self.stop()

    def stop(self):
        self.process.kill()
        self.process.wait()
        self.process.stdout.close()

    def get(self, route, authorization=None, **parameters):
        """The answer of api/ROUTE."""
        return self.send(f"{route}?{urllib.parse.urlencode(parameters)}", None, authorization)

    def post(self, route, **fields):
        return self.send(route, json.dumps(fields).encode())

    def send(self, route, body, authorization=None):
        own = f"Basic {base64.b64encode(self.login.encode()).decode()}" if self.login else f"Bearer {self.token}"
        headers = {"Authorization": authorization or own, "Content-Type": "application/json"}
        request = urllib.request.Request(f"{self.url}api/{route}", body, headers)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as answer:
            return json.load(answer)
