"""MinIO and Garage on loopback, each with one bucket and a key for it, and a mock of STS.

    with Minio(folder) as store:
        lines = store.properties("prod")    # for a broker's properties file
        store.objects("prod/")              # {key: size}

The constructor installs the server, and exits with status 77 (skipped) if it cannot be had.
"""
import base64
import datetime
import http.server
import os
import pathlib
import secrets
import shutil
import signal
import subprocess
import sys
import threading
import urllib.parse

import botocore.config
import botocore.exceptions
import botocore.session

from harness.free_port import free_port
from harness.paths import SUPPORT
from harness.waiting import eventually

# botocore must use nothing but the address and the keys that it is given.
os.environ.update(AWS_EC2_METADATA_DISABLED="true", AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull)
os.environ.pop("AWS_PROFILE", None)


class ObjectStore:
    """One server process. stop() and start() keep its objects and its port."""

    program = ""
    region = "us-east-1"
    launcher = ()  # the words before the program
    bucket = "tier"

    def __init__(self, folder):
        installed = subprocess.run([SUPPORT / "object_stores.sh", self.program], stdout=subprocess.PIPE, text=True, check=False)
        if installed.returncode != 0:
            sys.exit(installed.returncode)
        self.binary = installed.stdout.strip()
        self.folder = pathlib.Path(folder)
        self.folder.mkdir(parents=True)
        self.port = free_port()
        self.endpoint = f"http://127.0.0.1:{self.port}"
        self.authority = None  # the file of the certificate that a client must trust
        self.access_key_id = "GK" + secrets.token_hex(12)  # Garage takes only keys of this form
        self.secret_access_key = secrets.token_hex(32)
        self.process = None
        self.s3 = None

    def __enter__(self):
        self.s3 = self.client("s3")
        try:
            self.launch()
            self.make_bucket()
            self.wait_for(self.objects)
        except BaseException:
            self.stop()
            raise
        return self

    def __exit__(self, *_):
        self.stop()

    def command(self):
        """The words and the environment of the server."""
        raise NotImplementedError

    def make_bucket(self):
        raise NotImplementedError

    def launch(self):
        words, environment = self.command()
        with open(self.folder / "server.log", "ab") as log:
            self.process = subprocess.Popen([*self.launcher, self.binary, *words], env={"HOME": str(self.folder), **environment},
                                            stdout=log, stderr=log)

    def wait_for(self, action):
        """Repeats the action until the server takes it."""
        def succeeds():
            if self.process.poll() is not None:
                raise RuntimeError(f"{self.program} has exited: {(self.folder / 'server.log').read_text()[-2000:]}")
            action()
            return True
        errors = botocore.exceptions.BotoCoreError, botocore.exceptions.ClientError, subprocess.CalledProcessError, ConnectionError
        eventually(succeeds, 60, 0.1, what=f"{self.program} answers", ignore=errors)

    def start(self):
        self.launch()
        self.wait_for(self.objects)

    def stop(self):
        if self.process:
            self.process.kill()
            self.process.wait()
            self.process = None

    def pause(self):
        """The server takes connections and answers nothing until resume()."""
        self.process.send_signal(signal.SIGSTOP)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def client(self, service):
        config = botocore.config.Config(signature_version="s3v4" if service == "s3" else "v4", s3={"addressing_style": "path"},
                                        retries={"max_attempts": 0}, proxies={})
        return botocore.session.Session().create_client(
            service, region_name=self.region, endpoint_url=self.endpoint, verify=self.authority, config=config,
            aws_access_key_id=self.access_key_id, aws_secret_access_key=self.secret_access_key)

    def settings(self, prefix=""):
        """The settings of a client, without the `millrace.bucket.` before their names."""
        trust = {"ssl.ca.location": self.authority} if self.authority else {}
        return {"url": f"s3://{self.bucket}/{prefix}", "endpoint": self.endpoint, "region": self.region,
                "access.key.id": self.access_key_id, "secret.access.key": self.secret_access_key, **trust}

    def properties(self, prefix=""):
        return [f"millrace.bucket.{name}={value}" for name, value in self.settings(prefix).items()]

    def objects(self, prefix=""):
        """The size of each object, by its key."""
        pages = self.s3.get_paginator("list_objects_v2").paginate(Bucket=self.bucket, Prefix=prefix)
        return {entry["Key"]: entry["Size"] for page in pages for entry in page.get("Contents", [])}

    def unfinished_uploads(self, prefix=""):
        """Their keys. MinIO finds them only with an empty prefix or with the whole key."""
        pages = self.s3.get_paginator("list_multipart_uploads").paginate(Bucket=self.bucket, Prefix=prefix)
        return [entry["Key"] for page in pages for entry in page.get("Uploads", [])]

    def read(self, key):
        return self.s3.get_object(Bucket=self.bucket, Key=key)["Body"].read()

    def write(self, key, data):
        self.s3.put_object(Bucket=self.bucket, Key=key, Body=data)

    def alter(self, key, position):
        """Inverts one byte of an object."""
        data = bytearray(self.read(key))
        data[position] ^= 0xff
        self.write(key, bytes(data))

    def delete(self, key):
        self.s3.delete_object(Bucket=self.bucket, Key=key)


class Minio(ObjectStore):
    """With an Authority of harness.kafka_tls, it speaks TLS."""

    program = "minio"

    def __init__(self, folder, authority=None, is_idle=False, kms_key=None):
        super().__init__(folder)
        self.kms = {"MINIO_KMS_SECRET_KEY": f"{kms_key}:{base64.b64encode(secrets.token_bytes(32)).decode()}"} if kms_key else {}
        self.launcher = ["chrt", "--idle", "0"] if is_idle else []
        (self.folder / "certs").mkdir()
        if authority:
            authority.issue("minio")
            shutil.copy(authority.folder / "minio.crt", self.folder / "certs/public.crt")
            shutil.copy(authority.folder / "minio.key", self.folder / "certs/private.key")
            self.authority = str(authority.certificate)
            self.endpoint = f"https://127.0.0.1:{self.port}"

    def command(self):
        return (["server", "--quiet", "--address", f"127.0.0.1:{self.port}", "--certs-dir", self.folder / "certs", self.folder / "data"],
                {"MINIO_ROOT_USER": self.access_key_id, "MINIO_ROOT_PASSWORD": self.secret_access_key, "MINIO_SITE_REGION": self.region,
                 "MINIO_UPDATE": "off", "MINIO_BROWSER": "off", "MINIO_CALLHOME_ENABLE": "off", **self.kms})

    def make_bucket(self):
        self.wait_for(lambda: self.s3.create_bucket(Bucket=self.bucket))

    def temporary_keys(self, policy=None):
        """An access key id, a secret and a session token, whose rights are limited by the JSON text of the policy."""
        limit = {"Policy": policy} if policy else {}
        keys = self.client("sts").assume_role(RoleArn="arn:minio:iam:::role/test", RoleSessionName="test", **limit)["Credentials"]
        return keys["AccessKeyId"], keys["SecretAccessKey"], keys["SessionToken"]


class Garage(ObjectStore):
    """Garage has neither TLS nor an update check."""

    program = "garage"
    region = "garage"

    def __init__(self, folder):
        super().__init__(folder)
        self.config = self.folder / "garage.toml"
        peers = f"127.0.0.1:{free_port()}"
        self.config.write_text(f"""
            metadata_dir = "{self.folder}/meta"
            data_dir = "{self.folder}/data"
            db_engine = "sqlite"
            replication_factor = 1
            rpc_bind_addr = "{peers}"
            rpc_public_addr = "{peers}"
            rpc_secret = "{secrets.token_hex(32)}"
            [s3_api]
            s3_region = "{self.region}"
            api_bind_addr = "127.0.0.1:{self.port}"
            """)

    def command(self):
        return ["-c", self.config, "server"], {"RUST_LOG": "warn"}

    def admin(self, *words):
        return subprocess.run([self.binary, "-c", self.config, *words], env={}, capture_output=True, text=True, check=True).stdout

    def make_bucket(self):
        self.wait_for(lambda: self.admin("status"))
        self.admin("layout", "assign", "--zone", "here", "--capacity", "100G", self.admin("node", "id", "--quiet").partition("@")[0])
        self.admin("layout", "apply", "--version", "1")
        self.admin("key", "import", "--yes", self.access_key_id, self.secret_access_key)
        self.admin("bucket", "create", self.bucket)
        self.admin("bucket", "allow", "--read", "--write", self.bucket, "--key", self.access_key_id)


class LocalServer:
    """Serves answer(request) on loopback. The request is a handler of http.server with a `body`. The answer is a status, a dictionary
    of headers, and bytes."""

    def __init__(self, host="127.0.0.1", port=0):
        owner = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def serve(self):
                self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                status, headers, body = owner.answer(self)
                self.send_response(status)
                for name, value in {**headers, "Content-Length": len(body)}.items():
                    self.send_header(name, str(value))
                self.end_headers()
                self.wfile.write(body)

            do_GET = do_PUT = do_POST = do_DELETE = serve

            def log_message(self, *_):
                pass

        self.server = http.server.ThreadingHTTPServer((host, port), Handler)
        self.endpoint = f"http://{host}:{self.server.server_port}"

    def answer(self, request):
        raise NotImplementedError

    def __enter__(self):
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.server.shutdown()
        self.server.server_close()


class MockSts(LocalServer):
    """Exchanges one token for the keys (id, secret and session token). It calls any other token expired."""

    role_arn = "arn:aws:iam::123456789012:role/tier"

    def __init__(self, keys, token):
        super().__init__()
        self.keys = keys
        self.token = token

    def answer(self, request):
        form = dict(urllib.parse.parse_qsl(request.body.decode()))
        code = None
        if (form.get("Action"), form.get("RoleArn")) != ("AssumeRoleWithWebIdentity", self.role_arn):
            code = "AccessDenied"
        elif form.get("WebIdentityToken") != self.token:
            code = "ExpiredTokenException"
        if code:
            return 400, {}, f"<ErrorResponse><Error><Code>{code}</Code></Error></ErrorResponse>".encode()
        expiry = datetime.datetime.now(datetime.UTC) + datetime.timedelta(hours=1)
        values = zip(("AccessKeyId", "SecretAccessKey", "SessionToken", "Expiration"), (*self.keys, f"{expiry:%FT%TZ}"), strict=True)
        text = "".join(f"<{name}>{value}</{name}>" for name, value in values)
        for name in "Credentials", "AssumeRoleWithWebIdentityResult", "AssumeRoleWithWebIdentityResponse":
            text = f"<{name}>{text}</{name}>"
        return 200, {}, text.encode()
