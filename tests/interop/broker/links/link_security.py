#!/usr/bin/env python3
"""Links to a source with TLS, SASL and ACLs: each way to authenticate, wrong credentials, missing rights, the copies of ACLs and quotas,
the right to create a link, and secrets that appear nowhere. The source is one broker of Kafka 4 with KRaft, or of Millrace.

Usage: link_security.py BIN kafka|millrace [PART...]. Exits with status 77 (skipped) without a JDK, Maven or MIT Kerberos.
"""
import os
import subprocess
import sys

from harness.clients.aged_clients import ITERATIONS
from harness.kafka_servers import require
from harness.kafka_tls import Authority, add_listeners
from harness.sasl_cluster import PACKAGE, Provider, client_file, jaas, mechanism_line, run
from harness.servers.kdc import REALM, key_distribution_center
from harness.servers.link_sites import Link
from harness.servers.rig import run_parts
from harness.servers.site_rights import (ALTER, AUTHORIZER, DESCRIBE, DESCRIBE_CONFIGS, GROUP, READ, WRITE, acl, grant, principals, quotas,
                                         revoke, set_quota)
from harness.servers.sites import TOPIC, kraft_site, millrace_site

PASSWORD = "pass-of-the-source"
SERVICE = "zookeeper"  # The test's realm has a key for this service on localhost.
OUR_AUTHORIZER = [AUTHORIZER, "super.users=User:ANONYMOUS"]
TARGET = [*OUR_AUTHORIZER, "password.encoder.secret=secret-of-the-target"]


def make_secure_source(stack, binaries, folder, jars):
    """The plain listener is a super user's. The listener SECURE has SASL over TLS, and MUTUAL wants certificates."""
    keys = folder.parent
    authority, provider = Authority(keys / "ca"), Provider(keys)
    stack.callback(provider.shutdown)
    stack.enter_context(key_distribution_center(keys))
    os.environ.update(KRB5_CONFIG=str(keys / "krb5.conf"), KRB5RCACHEDIR=str(keys))
    users = {f"user_{name}": PASSWORD for name in ("link", "limited", "auditor")}
    settings = [*authority.properties(authority.issue("broker")), "listener.name.mutual.ssl.client.auth=required",
                "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER,GSSAPI", *provider.broker_lines(),
                f"sasl.kerberos.service.name={SERVICE}", "super.users=User:ANONYMOUS;User:link;User:CN=link;User:app;User:alice",
                *(mechanism_line(mechanism, "sasl.jaas.config", jaas(mechanism, **options)) for mechanism, options in {
                    "PLAIN": users, "SCRAM-SHA-256": {}, "SCRAM-SHA-512": {}, "OAUTHBEARER": {"unsecuredLoginStringClaim_sub": "unused"},
                    "GSSAPI": keytab_options(keys, f"{SERVICE}/localhost")}.items())]
    ports = {}

    def prepare(broker):
        ports.update(add_listeners(broker, SECURE="SASL_SSL", MUTUAL="SSL"))
        broker.settings.append(f"advertised.listeners=PLAINTEXT://{broker.address}," + ",".join(
            f"{name}://localhost:{port}" for name, port in ports.items()))

    if jars:
        settings.append("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        site = kraft_site(stack, jars, folder, 1, settings, prepare, [
            f"-Djava.security.krb5.conf={keys}/krb5.conf", f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={provider.url}/keys"])
    else:
        site = millrace_site(stack, binaries, folder, 1, [*OUR_AUTHORIZER, *settings])
        prepare(site.brokers[0])
    site.authority, site.provider, site.keys = authority, provider, keys
    site.secure, site.mutual = (f"localhost:{port}" for port in ports.values())
    return site


def keytab_options(keys, principal):
    return {"useKeyTab": "true", "storeKey": "true", "keyTab": f"{keys}/keytab", "principal": f"{principal}@{REALM}"}


def sasl_file(rig, mechanism, *lines, **options):
    """The properties of a client of the listener SECURE, with its trust store in a file as a user has it."""
    return client_file(rig.folder, "source", mechanism, "security.protocol=SASL_SSL", *rig.source.authority.properties(), *lines, **options)


def add_scram_user(binaries, site, user, mechanism):
    run(binaries / "kafka-configs.sh", "--bootstrap-server", site.addresses, "--alter", "--user", user, "--add-config",
        f"{mechanism}=[iterations={ITERATIONS},password={PASSWORD}]").check_returncode()


def check_copies(rig, target, name, address, file):
    link, place = rig.new_link(name, target=target), rig.source.create(name)
    rig.source.write(place, name)
    link.create(name, "--source-config", file, through=address)
    link.await_copy(place)
    rig.checks.equal(f"a link with {name} copies", target.values(place), [name])
    return link


def check_secrets_hidden(rig, links, secrets):
    """The coordinator's files have everything that was ever in a znode."""
    target = links[0].target
    for link in links:
        for words in ("status", "--partitions"), ("status", "--json"), ("check",):
            link.run(*words)
    configs = run(rig.binaries / "kafka-configs.sh", "--bootstrap-server", target.addresses, "--describe", "--all",
                  "--entity-type", "topics")
    texts = {"the output of the commands": "".join(link.printed for link in links) + configs.stdout,
             "DescribeLinks": repr([link.describe(with_check=True) for link in links]),
             "the admin listener": "".join(target.brokers[0].admin(path) for path in ("/metrics", "/v1/status"))}
    for what, server in ("the broker's log and files", target.brokers[0]), ("the coordinator's log and znodes", target.coordinator):
        found = subprocess.run(["grep", "-rlF", *(f"-e{secret}" for secret in secrets), server.folder], capture_output=True, check=False)
        rig.checks.check(f"no secret is in {what}", found.returncode == 1, found)
    for what, text in texts.items():
        rig.checks.equal(f"no secret is in {what}", [secret for secret in secrets if secret in text], [])


def logins(rig):
    source = rig.source
    target = rig.new_site(settings=[*TARGET, f"millrace.link.keytab.dir={source.keys}"]).start()
    for mechanism in "SCRAM-SHA-256", "SCRAM-SHA-512":
        add_scram_user(rig.binaries, source, "link", mechanism)
    oauth = [f"sasl.oauthbearer.token.endpoint.url={source.provider.url}/token",
             f"sasl.login.callback.handler.class={PACKAGE}.oauthbearer.OAuthBearerLoginCallbackHandler"]
    ways = {**{mechanism: ([], dict(username="link", password=PASSWORD)) for mechanism in ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512")},
            "OAUTHBEARER": (oauth, dict(clientId="app", clientSecret="app-secret")),
            "GSSAPI": ([f"sasl.kerberos.service.name={SERVICE}"], keytab_options(source.keys, "alice"))}
    links = [check_copies(rig, target, mechanism.lower(), source.secure, sasl_file(rig, mechanism, *lines, **options))
             for mechanism, (lines, options) in ways.items()]
    certificate, file = source.authority.issue("link"), rig.folder / "mutual.properties"
    file.write_text("\n".join(["security.protocol=SSL", *source.authority.properties(certificate), ""]))
    links.append(check_copies(rig, target, "certificate", source.mutual, file))
    target.kill()
    target.start()
    for link in links:
        source.write(f"{link.name}-0", "again")
        link.await_copy(f"{link.name}-0")
    rig.checks.equal("all of them go on after a restart", {target.offset(f"{link.name}-0") for link in links}, {2})
    check_secrets_hidden(rig, links, [PASSWORD, "app-secret", certificate.read_text().splitlines()[2]])


def wrong_credentials(rig):
    source, link = rig.source, rig.new_link(target=rig.new_site(settings=TARGET).start())
    place = source.create("guarded")
    source.write(place, "a")

    def create(file, status=1, link=link):
        return link.create("guarded", "--source-config", file, through=source.secure, status=status)

    refusal = create(sasl_file(rig, "PLAIN", username="link", password="a-wrong-password"))
    rig.checks.check(f"a wrong password is refused: {refusal.strip()}", "authenticat" in refusal.lower())
    refusal = create(sasl_file(rig, "PLAIN", *Authority(rig.folder / "other").properties(), username="link", password=PASSWORD))
    rig.checks.check(f"a source that is not trusted is refused: {refusal.strip()}", "certificate" in refusal)
    refusal = create(sasl_file(rig, "PLAIN", username="link", password=PASSWORD), link=rig.new_link())
    rig.checks.check(f"a cluster that cannot encrypt the password refuses it: {refusal.strip()}", "password.encoder.secret" in refusal)

    add_scram_user(rig.binaries, source, "link", "SCRAM-SHA-512")
    create(sasl_file(rig, "SCRAM-SHA-512", username="link", password=PASSWORD), 0)
    link.await_copy(place)
    run(rig.binaries / "kafka-configs.sh", "--bootstrap-server", source.addresses, "--alter", "--user", "link", "--add-config",
        "SCRAM-SHA-512=[password=the-next-password]").check_returncode()
    link.target.brokers[0].stop()
    link.target.start()
    source.write(place, "b")
    line = link.await_status("authenticat")
    rig.checks.equal(f"a password that has changed is in the status: {line.strip()}", link.target.values(place), ["a"])
    link.run("update", "--source", source.secure, "--topics", "guarded", "--source-config",
             sasl_file(rig, "SCRAM-SHA-512", username="link", password="the-next-password"))
    link.await_copy(place)
    check_secrets_hidden(rig, [link], [PASSWORD, "a-wrong-password", "the-next-password"])


def least_rights(rig):
    """The rights that docs/operations/second-site.md lists are enough, and the loss of one is in the status."""
    source, link = rig.source, rig.new_link(target=rig.new_site(settings=TARGET).start())
    place = source.create("rights")
    reading, configs = (acl("limited", operation, TOPIC, "rights") for operation in (READ, DESCRIBE_CONFIGS))
    grant(source, reading, configs, acl("limited", DESCRIBE, GROUP, "rights"))
    source.write(place, "a")
    source.commit("rights", place, 1)
    link.create("rights", "--groups", "rights", "--source-config", sasl_file(rig, "PLAIN", username="limited", password=PASSWORD),
                through=source.secure)
    link.await_copy(place)
    link.await_offsets("rights", {place: 1})
    rig.checks.equal("Read and DescribeConfigs on the topic, and Describe on the group, are enough", link.describe()["problems"], [])
    describing = acl("limited", DESCRIBE, TOPIC, "rights")
    grant(source, describing)
    for what, acls in ("Read", [reading]), ("any right", [reading, describing, configs]):
        copied = link.target.batches(place)
        revoke(source, *acls)
        line = link.await_status("Read on it")
        source.write(place, "b")
        rig.checks.check(f"without {what} the copy stays, and the status has: {line.strip()}", link.target.batches(place) == copied)
        grant(source, *acls)
        link.await_copy(place)
        link.wait(lambda: "Problem" not in link.run("status"), "the problem is gone")
    link.run("promote")
    rig.checks.equal("these rights are enough for a promotion", link.topic("rights")["state"], "promoted")


def acls_and_quotas(rig):
    source, link = rig.source, rig.new_link(target=rig.new_site(settings=TARGET).start())
    target, place = link.target, source.create("ledger")
    listing = [acl("auditor", DESCRIBE), acl("auditor", DESCRIBE_CONFIGS)]
    ann, bob, both = (acl(user, WRITE, TOPIC, "ledger") for user in ("ann", "bob", "both"))
    grant(source, *listing, acl("auditor", READ, TOPIC, "ledger"), acl("auditor", DESCRIBE_CONFIGS, TOPIC, "ledger"), ann, bob, both)
    grant(target, acl("local", WRITE, TOPIC, "ledger"), both)
    add_scram_user(rig.binaries, source, "ann", "SCRAM-SHA-512")
    for site, user, rate in (source, "ann", 1000), (source, "bob", 2000), (target, "local", 3000):
        set_quota(site, user, rate)
    link.create("ledger", "--acls", "--quotas", "--source-config", sasl_file(rig, "PLAIN", username="auditor", password=PASSWORD),
                through=source.secure)

    def await_users(what, users, rates):
        wanted = {f"User:{user}" for user in users}, rates
        link.wait(lambda: (principals(target, "ledger"), quotas(target)) == wanted, what)
        rig.checks.equal(what, (principals(target, "ledger"), quotas(target)), wanted)

    await_users("ACLs and quotas are copied", ["ann", "bob", "both", "local", "auditor"], {"ann": 1000, "bob": 2000, "local": 3000})
    rig.checks.check("the check names a user that does not exist here", "ann" in link.run("check"), link.printed)
    revoke(source, bob, both)
    set_quota(source, "bob", None)
    set_quota(source, "ann", 1500)
    remaining = ["ann", "local", "auditor"], {"ann": 1500, "local": 3000}
    await_users("the link deletes only what both clusters have had", *remaining)
    revoke(source, *listing)
    link.wait(lambda: {each["kind"] for each in link.describe()["problems"]} == {"differences", "acls", "quotas"},
              "both listings fail")
    source.write(place, "a")
    link.await_copy(place)
    await_users("a failed listing is not an empty one", *remaining)


def fencing_by_acls(rig):
    """As docs/migration/from-kraft.md advises: the producers lose their right at the source while the promotion waits."""
    source, link = rig.source, rig.new_link(target=rig.new_site(settings=TARGET).start())
    place, writing = source.create("fenced"), acl("ann", WRITE, TOPIC, "fenced")
    grant(source, writing)
    link.create("fenced", "--acls")
    link.wait(lambda: principals(link.target, "fenced") == {"User:ann"}, "the ACL is copied")
    payer = source.producer("payer")
    payer.send(place, ["a"])
    link.run("promote", "--timeout", "1", status=1)
    revoke(source, writing)
    link.wait(lambda: not principals(source, "fenced"), "the source has removed the ACL")
    payer.end(commit=True)
    link.run("promote")
    rig.checks.equal("an ACL that is removed during the promotion stays here", principals(link.target, "fenced"), {"User:ann"})


def ranges_of_hosts(rig):
    """The same user sees the same topics in both clusters."""
    source, target = rig.source, rig.new_site(settings=[*TARGET, "sasl.enabled.mechanisms=PLAIN",
                                                        mechanism_line("PLAIN", "sasl.jaas.config", jaas("PLAIN", user_limited=PASSWORD))])
    port = add_listeners(target.brokers[0], SECURE="SASL_PLAINTEXT")["SECURE"]
    link, login = rig.new_link(target=target.start()), dict(username="limited", password=PASSWORD)
    for number, host in enumerate(["127.9.9.9/8", "127.0.0.0/31", "0.0.0.0/0", "127.0.0.2/31", "::/0"]):
        source.create(f"range{number}")
        grant(source, acl("limited", DESCRIBE, TOPIC, f"range{number}", host=host))
    link.create("range.*", "--acls")
    link.run("status", "--wait")
    link.wait(lambda: principals(target, "range4"), "the ACLs are copied")
    for address, file in ((source.secure, sasl_file(rig, "PLAIN", **login)),
                          (f"127.0.0.1:{port}", client_file(rig.folder, "limited", "PLAIN", **login))):
        listed = run(rig.binaries / "kafka-topics.sh", "--bootstrap-server", address, "--command-config", file, "--list", "--topic", "ra.*")
        rig.checks.equal(f"the ranges that match at {address}", listed.stdout.split(), ["range0", "range1", "range2"])


def right_to_link(rig):
    target = rig.new_site(settings=[*TARGET, "sasl.enabled.mechanisms=PLAIN",
                                    mechanism_line("PLAIN", "sasl.jaas.config", jaas("PLAIN", user_ann=PASSWORD))])
    ports = add_listeners(target.brokers[0], SECURE="SASL_PLAINTEXT")
    target.start()
    link = Link(rig.binaries, "old", rig.source, target, f"127.0.0.1:{ports['SECURE']}",
                ["--command-config", client_file(rig.folder, "ann", "PLAIN", username="ann", password=PASSWORD)])
    rig.source.create("allowed")

    def check_refused(what, refusal):
        rig.checks.check(f"{what}: {refusal.splitlines()[-1]}", "authoriz" in refusal.lower())

    check_refused("the status needs Describe on the cluster", link.run("status", status=1))
    grant(target, acl("ann", DESCRIBE), acl("ann", DESCRIBE_CONFIGS))
    check_refused("a link needs Alter on the cluster", link.create("allowed", status=1))
    grant(target, acl("ann", ALTER))
    link.create("allowed")
    link.await_copy("allowed-0")
    revoke(target, acl("ann", ALTER))
    for action in "pause", "promote", "failover", "delete":
        check_refused(f"and so does {action}", link.run(action, status=1))
    rig.checks.check("Describe is enough for the status", "mirroring" in link.run("status"), link.printed)


def main(binaries, kind, *chosen):
    require("krb5kdc", "openssl")
    parts = [logins, wrong_credentials, least_rights, acls_and_quotas, fencing_by_acls, ranges_of_hosts, right_to_link]
    return run_parts("link_security", parts, binaries, chosen,
                     lambda stack, folder, jars: make_secure_source(stack, binaries, folder, jars), kind)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
