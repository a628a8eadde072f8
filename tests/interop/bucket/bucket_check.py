"""`millrace bucket check` with a directory, and with a small S3 server whose signatures are botocore's. Usage: bucket_check.py BIN"""
import base64
import hashlib
import pathlib
import re
import subprocess
import sys
import tempfile
import urllib.parse
from xml.sax.saxutils import escape

import botocore.auth
import botocore.awsrequest
import botocore.credentials
import botocore.utils
from harness.cli_runs import BIN
from harness.clients.bucket_runs import check_bucket
from harness.faults.host_names import HostNames
from harness.kafka_servers import Checks
from harness.servers.cloud_mocks import ConnectProxy, MockIdentity
from harness.servers.object_stores import LocalServer

SECRET = "s3cr+t/key="
# The server uses this as an upload id and as a continuation token, so that it gets into queries.
AWKWARD = "a b+c&d=e/f%20g~h*i?ü€:@"
PREFIXES = ["", "plain/two", "a b+c", "100%25/=&?#", "ü€/日本", "*~!$'(),;:@[]", "a.../..b/-_", '"<\\>^`{|}']


def error(status, code):
    return status, {}, f"<Error><Code>{code}</Code></Error>".encode()


def document(root, content=""):
    return 200, {}, f"<{root}>{content}</{root}>".encode()


class SignedBucket(LocalServer):
    """Like SeaweedFS, it checks Content-MD5 and ignores a CRC-32C. It has no bulk delete."""

    def __init__(self, *address):
        super().__init__(*address)
        self.objects = {}
        self.uploads = {}
        self.denied = None  # a method

    @staticmethod
    def is_signed(request, path, query):
        """botocore gets the decoded path and query, so it also decides how they are encoded."""
        names, signature = re.search(r"SignedHeaders=(\S+), Signature=(\w+)$", request.headers["Authorization"]).groups()
        needed = [name for name in request.headers if name.lower().startswith("x-amz-")] + ["host"]
        url = "http://" + request.headers["Host"] + botocore.utils.percent_encode(path, safe="/~")
        theirs = botocore.awsrequest.AWSRequest(request.command, url, {name: request.headers[name] for name in names.split(";") + needed},
                                                params=query)
        theirs.context["timestamp"] = request.headers["x-amz-date"]
        signer = botocore.auth.S3SigV4Auth(botocore.credentials.Credentials("id", SECRET), "s3", "eu-test-1")
        return signer.signature(signer.string_to_sign(theirs, signer.canonical_request(theirs)), theirs) == signature

    def answer(self, request):
        path, _, query = request.path.partition("?")
        path, query = urllib.parse.unquote(path), dict(urllib.parse.parse_qsl(query, keep_blank_values=True))
        key, md5 = path.removeprefix("/tier/"), base64.b64encode(hashlib.md5(request.body).digest()).decode()
        if not self.is_signed(request, path, query):
            return error(403, "SignatureDoesNotMatch")
        if request.command == self.denied:
            return error(403, "AccessDenied")
        if request.headers.get("Content-MD5", md5) != md5:
            return error(400, "BadDigest")
        if "uploads" in query or "uploadId" in query:
            return self.answer_upload(request, key, query)
        if "list-type" in query:
            return self.list(query)
        if request.command == "GET":
            return self.get(key, request.headers["Range"])
        if request.command == "PUT":
            self.objects[key] = request.body
            return 200, {"ETag": '"1"'}, b""
        if request.command == "DELETE":
            self.objects.pop(key, None)
            return 204, {}, b""
        return error(501, "NotImplemented")

    def get(self, key, wanted):
        if key not in self.objects:
            return error(404, "NoSuchKey")
        data = self.objects[key]
        if not wanted:
            return 200, {}, data
        first, last = map(int, re.findall(r"\d+", wanted))
        return 206, {"Content-Range": f"bytes {first}-{last}/{len(data)}"}, data[first:last + 1]

    def list(self, query):
        """The first page is empty."""
        if query.get("continuation-token") != AWKWARD:
            token = f"<NextContinuationToken>{escape(AWKWARD)}</NextContinuationToken>"
            return document("ListBucketResult", "<IsTruncated>true</IsTruncated>" + token)
        entries = [f"<Contents><Key>{escape(key)}</Key><Size>{len(data)}</Size></Contents>"
                   for key, data in self.objects.items() if key.startswith(query["prefix"])]
        return document("ListBucketResult", "<IsTruncated>false</IsTruncated>" + "".join(entries))

    def answer_upload(self, request, key, query):
        upload_id = f"<UploadId>{escape(AWKWARD)}</UploadId>"
        if request.command == "GET":
            entries = "".join(f"<Upload><Key>{escape(name)}</Key>{upload_id}</Upload>" for name in self.uploads)
            return document("ListMultipartUploadsResult", "<IsTruncated>false</IsTruncated>" + entries)
        if "uploads" in query:
            self.uploads[key] = b""
            return document("InitiateMultipartUploadResult", upload_id)
        if key not in self.uploads or query["uploadId"] != AWKWARD:
            return error(404, "NoSuchUpload")
        if request.command == "PUT":
            self.uploads[key] += request.body
            return 200, {"ETag": '"1"'}, b""
        data = self.uploads.pop(key)
        if request.command == "DELETE":
            return 204, {}, b""
        self.objects[key] = data
        return document("CompleteMultipartUploadResult")


class GoogleBucket(SignedBucket):
    """It wants a bearer token, no header of Amazon's, and a KMS key for each new object. It announces a rule that expires objects."""

    @staticmethod
    def is_signed(request, path, query):
        is_new = (request.command, list(query)) in [("PUT", []), ("POST", ["uploads"])]
        return (request.headers["Authorization"] == "Bearer t0ken" and "x-amz-" not in str(request.headers) and
                b"&#34;" not in request.body[:200] and
                request.headers["x-goog-encryption-kms-key-name"] == ("projects/k" if is_new else None))

    def answer(self, request):
        status, headers, body = super().answer(request)
        rule = {"x-goog-expiration": "Fri, 21 Dec 2040 00:00:00 GMT"} if "/expiring/" in request.path else {}
        return status, headers | rule | {"x-goog-encryption-kms-key-name": "projects/k"}, body


class Gateway(SignedBucket):
    """Of the gateways that share a list, the one that is asked first stays sick."""

    def __init__(self, asked, *address):
        super().__init__(*address)
        self.asked = asked

    def answer(self, request):
        self.asked.append(self)
        return error(503, "ServiceUnavailable") if self.asked[0] is self else super().answer(request)


def with_gateways(checks, folder):
    names, asked = HostNames(folder), []
    if not names.is_possible():
        return
    names.hosts.write_text("127.0.0.2 store.test\n127.0.0.3 store.test\n")
    with Gateway(asked, "127.0.0.2") as first, Gateway(asked, "127.0.0.3", port := first.server.server_port):
        done = subprocess.run([*names.prefix, "env", "RESOLV_MULTI=on", BIN / "millrace", "bucket", "check", "--url=s3://tier",
                               "--region=eu-test-1",
                               f"--endpoint=http://store.test:{port}", "--access-key-id=id", f"--secret-access-key={SECRET}"],
                              capture_output=True, text=True, check=False)
    checks.check("a retry goes to the name's next address", done.returncode == 0 and asked.count(asked[0]) == 1, done.stdout + done.stderr)


def with_identities(checks, server, folder, static):
    port = server.server.server_port
    with (MockIdentity(("id", SECRET, "session"), "t0ken") as identity, GoogleBucket() as google,
          ConnectProxy(port, login="user:pa:ss") as proxy):
        check_bucket(checks, "an instance's role", static | identity.settings("instance", folder), 0)
        settings = static | identity.settings("google", folder)
        settings |= {"endpoint": google.endpoint, "checksum": None, "kms.key.id": "projects/k"}
        check_bucket(checks, "Google's bearer token and KMS key", settings, 0, "rejects a wrong md5", "unknown rules")
        check_bucket(checks, "a rule that is only announced", settings | {"url": "s3://tier/expiring"}, 1, "FAILED  rules", "21 Dec 2040")

        settings = static | identity.settings("container", folder) | {"proxy": proxy.endpoint}
        check_bucket(checks, "a proxy that wants a password", settings, 1, "HTTP 407", "millrace.bucket.proxy")
        settings["proxy.credentials.file"] = folder / "login"
        check_bucket(checks, "a missing file for it", settings, 1, "check millrace.bucket.proxy.credentials.file")
        (folder / "login").write_text(f"{proxy.login}\r\n", encoding="utf-8-sig")
        check_bucket(checks, "a container's credentials, and a proxy", settings, 0)
        checks.equal("only the store is reached through the proxy", proxy.targets, {f"127.0.0.1:{port}"})
        check_bucket(checks, "a proxy that forbids the store", settings | {"endpoint": google.endpoint}, 1, "it refuses (HTTP 403)")
        identity.proof = "newer"
        check_bucket(checks, "a container's token that is refused", settings, 1, "Unknown: [hidden]", "credentials.token.file")


def with_server(checks, server, folder):
    settings = {"url": "s3://tier/p", "endpoint": server.endpoint, "region": "eu-test-1", "checksum": "md5",
                "access.key.id": "id", "secret.access.key": SECRET + "\n", "session.token": "a  token/+="}
    for prefix in PREFIXES:
        check_bucket(checks, f"botocore signs the same below '{prefix}'", settings | {"url": f"s3://tier/{prefix}"}, 0, "is ready")
    check_bucket(checks, "botocore refuses another secret", settings | {"secret.access.key": "0ther"}, 1, "the secret access key is wrong")
    check_bucket(checks, "a checksum that is ignored is replaced", settings | {"checksum": None}, 0, "rejects a wrong md5")
    check_bucket(checks, "a KMS key that is ignored fails", settings | {"kms.key.id": "k"}, 1, "does not confirm that it has encrypted")
    with_identities(checks, server, folder, settings)
    checks.equal("nothing is left", (server.objects, server.uploads), ({}, {}))

    (folder / "secrets").write_text(f"key={SECRET}\n")
    lines = ["broker.id=1", "config.providers=file,env", "millrace.bucket.regoin=x", "millrace.bucket.url=s3://other",
             "config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider",
             "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider",
             "ssl.key.password=${file:/on/the/broker:key}", "millrace.bucket.access.key.id=${env:BUCKET_ID}",
             f"millrace.bucket.secret.access.key=${{file:{folder}/secrets:key}}"]
    (folder / "server.properties").write_text("\r\n".join(lines))
    rest = {name: settings[name] for name in ("url", "endpoint", "region", "checksum")} | {"config": folder / "server.properties"}
    check_bucket(checks, "a broker's file with providers, and options above it", rest, 0, "did you mean millrace.bucket.region?",
                 environment={"BUCKET_ID": "id"})
    check_bucket(checks, "a variable without a value", rest, 1, "millrace.bucket.access.key.id has a variable")

    server.denied = "DELETE"
    check_bucket(checks, "missing rights are named", settings, 1, "s3:AbortMultipartUpload", "s3:DeleteObject",
                 "may be left in s3://tier/p/")


def main():
    checks = Checks("bucket_check")
    with tempfile.TemporaryDirectory() as name, SignedBucket() as server:
        folder = pathlib.Path(name)
        tier = folder / "tier"
        check_bucket(checks, "a missing directory", {"url": f"file://{tier}"}, 1, f"the directory {tier} does not exist")
        tier.mkdir()
        check_bucket(checks, "a directory", {"url": f"file://{tier}"}, 0, "median latency", "is ready")
        checks.equal("nothing is left in it", [path.name for path in tier.rglob("*")], [".unfinished"])
        check_bucket(checks, "no store", {}, 1, "give --config or --url")
        check_bucket(checks, "no endpoint", {"url": "s3://tier"}, 1, "millrace.bucket.endpoint is not set")
        with_server(checks, server, folder)
        with_gateways(checks, folder)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
