"""`millrace bucket check` with right and wrong settings, and the conformance cases of lib/object_store, against a real store.
A broker and a coordinator use it too, through a proxy and with credentials from a service.

Usage: bucket_stores.py BIN minio|garage|ceph|azurite UNIT_TEST_PROGRAM
"""
import contextlib
import http.client
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time

import botocore.auth
import botocore.awsrequest
import botocore.credentials
from harness.cli_runs import BIN, run
from harness.clients.bucket_runs import check_bucket
from harness.ensemble import Ensemble
from harness.kafka_servers import Checks
from harness.kafka_tls import Authority
from harness.servers.azurite import Azurite, bearer_token
from harness.servers.ceph import Ceph
from harness.servers.cloud_mocks import ConnectProxy, MockIdentity
from harness.servers.object_stores import Garage, LocalServer, Minio, MockSts
from harness.servers.tiered_site import TIERED, TieredSite, wait

NO_KEYS = {"access.key.id": None, "secret.access.key": None}


class LateRelay(LocalServer):
    """Signs each request again as a client whose clock is two days behind, and returns the store's answer."""

    def __init__(self, store):
        super().__init__()
        self.store = store

    def answer(self, request):
        store, date = self.store, time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(time.time() - 2 * 86400))
        headers = {"x-amz-date": date, "X-Amz-Content-SHA256": "UNSIGNED-PAYLOAD"}
        late = botocore.awsrequest.AWSRequest(request.command, store.endpoint + request.path, headers)
        late.context["timestamp"] = date
        keys = botocore.credentials.Credentials(store.access_key_id, store.secret_access_key)
        signer = botocore.auth.S3SigV4Auth(keys, "s3", store.region)
        signature = signer.signature(signer.string_to_sign(late, signer.canonical_request(late)), late)
        headers["Authorization"] = (f"AWS4-HMAC-SHA256 Credential={signer.scope(late)}, "
                                    f"SignedHeaders=host;x-amz-content-sha256;x-amz-date, Signature={signature}")
        connection = http.client.HTTPConnection("127.0.0.1", store.port)
        connection.request(request.command, request.path, request.body, headers)
        response = connection.getresponse()
        return response.status, {}, response.read()


def right_settings(checks, store, folder):
    settings = store.settings("prod")
    checksum = "" if isinstance(store, Ceph) else "crc32c"  # Ceph's depends on its version.
    print(check_bucket(checks, "the defaults", settings, 0, f"rejects a wrong {checksum}", "ok      rules", "is ready"))
    check_bucket(checks, "md5", settings | {"checksum": "md5"}, 0, "rejects a wrong md5")
    check_bucket(checks, "no prefix", store.settings(), 0)
    check_bucket(checks, "an awkward prefix", store.settings("a b+c/100%25=&?#/ü€*~'<>"), 0)
    (folder / "keys").write_text(f"[tier]\r\naws_access_key_id = {store.access_key_id}\r\n"
                                 f"aws_secret_access_key = {store.secret_access_key}\r\n", encoding="utf-8-sig")
    from_file = {"credentials": "file", "credentials.file": folder / "keys", "credentials.profile": "tier"}
    check_bucket(checks, "a credentials file from Windows", settings | NO_KEYS | from_file, 0)
    (folder / "server.properties").write_text("\n".join(store.properties("prod")))
    check_bucket(checks, "a broker's properties", {"config": folder / "server.properties"}, 0)


def wrong_settings(checks, store):
    settings = store.settings("prod")
    for change, text in [({"access.key.id": "GK" + "0" * 24}, "does not know the access key id"),
                         ({"secret.access.key": "0" * 64}, "the secret access key is wrong"),
                         ({"url": "s3://missing"}, "the bucket does not exist"),
                         ({"region": "eu-west-9"}, "correct millrace.bucket.region"),
                         ({"endpoint": store.endpoint.replace("http:", "https:")}, "TLS handshake failed")]:
        if "region" not in change or not isinstance(store, Ceph):  # Ceph takes any region.
            check_bucket(checks, f"a wrong {next(iter(change))}", settings | change, 1, text)
    with LateRelay(store) as relay:
        check_bucket(checks, "a clock that is off", settings | {"endpoint": relay.endpoint}, 1, "the clock of this machine")


def web_identity(checks, store, folder, keys):
    with MockSts(keys, "header.claims.signature") as sts:
        settings = store.settings("prod") | NO_KEYS | {"credentials": "web-identity", "role.arn": sts.role_arn,
                                                       "web.identity.token.file": folder / "token", "sts.endpoint": sts.endpoint}
        check_bucket(checks, "a missing token file", settings, 1, "check millrace.bucket.web.identity.token.file")
        (folder / "token").write_text(sts.token + "\n")
        check_bucket(checks, "web identity", settings, 0)
        check_bucket(checks, "a wrong role", settings | {"role.arn": "arn:other"}, 1, "check millrace.bucket.role.arn")
        sts.token = "newer"
        check_bucket(checks, "an expired token", settings, 1, "the web identity token has expired")


def with_servers(checks, store, folder, settings, *ports, logged=None):
    """The ports are those of further servers behind the proxy."""
    with ConnectProxy(store.port, *ports) as proxy:
        lines = [f"millrace.bucket.{name}={value}" for name, value in (settings | {"proxy": proxy.endpoint}).items() if value is not None]
        lines += ["millrace.backup.enable=true", "millrace.backup.secret=sixteen characters", "millrace.backup.interval.ms=500"]
        with contextlib.ExitStack() as stack:
            site = TieredSite(BIN, folder / "site", lines)
            stack.callback(site.kill)
            place = site.start().create("events", settings=TIERED)
            site.fill(place)
            site.await_remote(place)
            site.assert_whole(place)
            if logged:
                site.await_log(logged)
            (folder / "bucket.properties").write_text("\n".join(lines))
            wait(lambda: run("millrace", "backup", "verify", "--config", folder / "bucket.properties",
                             f"--from={site.cluster_id()}").returncode == 0,
                 "the command line finds a whole backup")
        with Ensemble(["ours"] * 3, BIN / "millrace-coordinator", [*lines, "millrace.backup.name=zoo"]) as ensemble:
            ensemble.start()
            wait(lambda: any(key.endswith(".receipt") for key in store.objects("servers/")), "the coordinators upload a snapshot")
        checks.equal("the servers have used the proxy", proxy.targets, {f"127.0.0.1:{port}" for port in proxy.ports})


def rules(checks, store):
    """The rule for the prefix servers/ stays."""
    rule = {"ID": "tidy", "Status": "Enabled", "Filter": {"Prefix": "servers/"}, "Expiration": {"Days": 1}}
    store.s3.put_bucket_lifecycle_configuration(Bucket=store.bucket, LifecycleConfiguration={"Rules": [rule]})
    check_bucket(checks, "a rule that expires objects", store.settings("servers"), 1, "FAILED  rules", "tidy", "is not ready")
    check_bucket(checks, "a rule for another prefix", store.settings("prod"), 0, "ok      rules")
    if not isinstance(store, Garage):  # Garage has neither locks nor versions.
        store.s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
        store.s3.put_object_lock_configuration(Bucket="locked", ObjectLockConfiguration={
            "ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}})
        check_bucket(checks, "a lock and versions", store.settings() | {"url": "s3://locked"}, 0, "locks objects", "keeps versions",
                     "keeps the 5 MiB")


def any_store(checks, store, folder, role_keys):
    """Without keys of a role, all credentials are static."""
    store.write("prod/kept", b"abc")
    right_settings(checks, store, folder)
    wrong_settings(checks, store)
    if role_keys:
        web_identity(checks, store, folder, role_keys)
    store.stop()
    check_bucket(checks, "a store that is down", store.settings(), 1, "Connection refused", "check millrace.bucket.endpoint")
    store.start()
    checks.equal("only what was there before is left", (store.objects(), store.unfinished_uploads()), ({"prod/kept": 3}, []))
    store.alter("prod/kept", 1)
    checks.equal("the harness alters an object", store.read("prod/kept"), b"a\x9dc")
    store.delete("prod/kept")
    checks.equal("the harness deletes an object", store.objects(), {})
    conformance(checks, store)
    rules(checks, store)
    with MockIdentity(role_keys) as identity:
        role = identity.settings("container" if isinstance(store, Minio) else "instance", folder) if role_keys else {}
        with_servers(checks, store, folder, store.settings("servers") | role, logged="a lifecycle rule of the bucket expires")


def azure(checks, store, folder):
    settings = store.settings("prod")
    print(check_bucket(checks, "a shared key", settings, 0, "rejects a wrong md5", "Azure shows no lifecycle policy", "is ready"))
    check_bucket(checks, "no prefix", store.settings(), 0)
    check_bucket(checks, "an awkward prefix", store.settings("a b+c/100%25=&?#/ü€*~'<>"), 0)
    check_bucket(checks, "a wrong key", settings | {"azure.account.key": "d3Jvbmc="}, 1, "the storage account refuses", "request id")
    check_bucket(checks, "a wrong container", settings | {"url": "az://missing"}, 1, "the bucket does not exist")
    from_file = settings | {"azure.account.key": None, "azure.account.key.file": folder / "key"}
    (folder / "key").write_text(store.key + "\r\n", encoding="utf-16")
    check_bucket(checks, "a key file from Windows", from_file, 0)
    (folder / "key").write_text(f"AccountName={store.account};AccountKey={store.key}")
    check_bucket(checks, "a connection string in it", from_file, 1, "has no key in base64")
    checks.equal("nothing is left", store.objects(), {})
    conformance(checks, store)
    with MockIdentity(bearer=bearer_token(-1)) as identity:
        federated = store.settings("servers") | identity.settings("azure-identity", folder)
        check_bucket(checks, "an expired bearer token", federated, 1, "the storage account refuses")
        identity.bearer = bearer_token()
        check_bucket(checks, "a federated token", federated, 0)
        check_bucket(checks, "another client id", federated | {"azure.client.id": "other"}, 1, "invalid_client", "the client id")
        with_servers(checks, store, folder, federated, identity.server.server_port)


def conformance(checks, store):
    environment = {**os.environ, "MILLRACE_TEST_BUCKET": "\n".join(store.properties("conformance"))}
    if isinstance(store, Ceph):
        environment["MILLRACE_TEST_NEEDS_ALL_PARTS"] = "1"
    done = subprocess.run([sys.argv[3], "[store]"], env=environment, capture_output=True, text=True, check=False)
    checks.check("the conformance cases", done.returncode == 0 and store.objects("conformance/"), done.stdout + done.stderr)


def minio_rights(checks, store):
    def settings_with(rights):
        statement = {"Effect": "Allow", "Action": rights, "Resource": ["arn:aws:s3:::tier", "arn:aws:s3:::tier/prod/*"]}
        keys = store.temporary_keys(json.dumps({"Version": "2012-10-17", "Statement": [statement]}))
        return store.settings("prod") | dict(zip(("access.key.id", "secret.access.key", "session.token"), keys, strict=True))

    needed = ["s3:PutObject", "s3:GetObject", "s3:DeleteObject", "s3:ListBucket", "s3:ListBucketMultipartUploads",
              "s3:AbortMultipartUpload"]
    check_bucket(checks, "six rights suffice", settings_with(needed), 0)
    check_bucket(checks, "a wrong session token", settings_with(needed) | {"session.token": "wr0ng"}, 1, "the session token is not valid")
    for right in needed:
        check_bucket(checks, f"without {right}", settings_with([other for other in needed if other != right]), 1,
                     f"grant the right {right} ")


def minio_tls(checks, folder):
    with Minio(folder / "secure", Authority(folder / "ours"), kms_key="records") as store:
        settings = store.settings()
        check_bucket(checks, "TLS", settings, 0)
        store.s3.create_bucket(Bucket="kept", ObjectLockEnabledForBucket=True)
        check_bucket(checks, "a KMS key", settings | {"url": "s3://kept", "kms.key.id": "records"}, 0)
        written = [store.s3.head_object(Bucket="kept", Key=one["Key"], VersionId=one["VersionId"])
                   for one in store.s3.list_object_versions(Bucket="kept")["Versions"]]
        checks.equal("both kinds of upload have used it", [one.get("SSEKMSKeyId") for one in written], ["arn:aws:kms:records"] * 2)
        check_bucket(checks, "an unknown KMS key", settings | {"kms.key.id": "other"}, 1, "the KMS key cannot be used")
        check_bucket(checks, "the system's authorities", settings | {"ssl.ca.location": None}, 1, "TLS handshake failed", "ssl.ca.location")
        check_bucket(checks, "another authority", settings | {"ssl.ca.location": Authority(folder / "other").certificate}, 1,
                     "TLS handshake failed")
        check_bucket(checks, "a missing authority", settings | {"ssl.ca.location": folder / "none"}, 1, "ssl.ca.location")
        plain = {"endpoint": store.endpoint.replace("https:", "http:"), "ssl.ca.location": None}
        check_bucket(checks, "HTTP to a port with TLS", settings | plain, 1, "millrace.bucket.endpoint")


def main():
    checks = Checks(f"bucket_stores.{sys.argv[2]}")
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        if sys.argv[2] == "minio":
            with Minio(folder / "store") as store:
                any_store(checks, store, folder, store.temporary_keys())
                minio_rights(checks, store)
            minio_tls(checks, folder)
        elif sys.argv[2] == "azurite":
            with Azurite(folder / "store") as store:
                azure(checks, store, folder)
        elif sys.argv[2] == "ceph":
            with Ceph(folder / "store") as store:
                any_store(checks, store, folder, ())
        else:
            with Garage(folder / "store") as store:
                any_store(checks, store, folder, (store.access_key_id, store.secret_access_key, "ignored-by-garage"))
                store.admin("bucket", "deny", "--write", store.bucket, "--key", store.access_key_id)
                check_bucket(checks, "a key that may only read", store.settings(), 1, "grant the right s3:PutObject")
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
