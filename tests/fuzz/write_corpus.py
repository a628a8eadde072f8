#!/usr/bin/env python3
"""Writes the first inputs of every target but the codec ones: PYTHONPATH=tests tests/fuzz/write_corpus.py FOLDER.

Captured bytes come from tests/golden; everything else is made here. Inputs that once broke something are added by hand under
names that begin with "broke-", and are left alone.
"""
import base64
import gzip
import pathlib
import ssl
import struct
import subprocess
import sys

from harness.kafka_messages import APIS, Codec

GOLDEN = pathlib.Path(__file__).resolve().parent.parent / "golden"


def golden(name):
    lines = (GOLDEN / f"{name}.hex").read_text().splitlines()
    return bytes.fromhex("".join(line for line in lines if not line.startswith("#")))


def piece(content):
    return struct.pack(">H", len(content)) + content


def framed(data):
    return struct.pack(">i", len(data)) + data


def text(content):
    return framed(content if isinstance(content, bytes) else content.encode())


def choose(index, content=b""):
    return bytes([ord("a") + index]) + (content.encode() if isinstance(content, str) else content)


def numbered(choice, contents):
    return {f"{choice}-{number:02}": choose(choice, content) for number, content in enumerate(contents)}


def sasl_logins():
    def request(key, version, body):
        return piece(struct.pack(">hhih", key, version, 1, -1) + body)

    handshake = struct.pack(">h", 5) + b"PLAIN"
    return {
        "jaas": choose(0, 'KafkaServer { /* c */ a.PlainLoginModule required user_a="\\101${/}" debug=true; }; // end'),
        "rules": choose(1, "RULE:[2:$1@$0](.*@R)s/(.*)@.*/$1/g/L,DEFAULT\n===\nA/host@R"),
        "keys": choose(2, '{"keys":[{"kty":"OKP","crv":"Ed25519","x":"' + "B" * 43 + '"},{"kty":"EC","crv":"P-256"},{"kty":"RSA","n":"' +
                       "z" * 344 + '","e":"AQAB"}]}\n===\neyJhbGciOiJSUzI1NiJ9.e30.AAAA'),
        "token": choose(3, '{"version":2,"owner":"User%3Aa","renewers":["User:b"],"issueTimestamp":1,"maxTimestamp":3,'
                           '"expiryTimestamp":2,"tokenId":"id"}'),
        "plain": choose(4, choose(0, piece(b"\0ann\0guess"))),
        "scram": choose(4, choose(1, piece(b"n,,n=ann,r=c,tokenauth=true") + piece(b"c=biws,r=cs,p=" + b"A" * 43 + b"="))),
        "bearer": choose(4, choose(2, piece(b"n,a=ann,\1auth=Bearer eyJhbGciOiJub25lIn0.eyJzdWIiOiJhbm4iLCJleHAiOjl9.\1\1") + piece(b"\1"))),
        "framed": choose(5, request(18, 0, b"") + request(17, 1, handshake) + request(36, 1, framed(b"\0ann\0guess"))),
        "bare": choose(5, request(17, 0, handshake) + piece(b"\0ann\0guess") + request(3, 0, bytes(4))),
    }


def kafka_records():
    seeds = {}
    for codec, name in enumerate(["gzip", "snappy", "lz4", "zstd"], 1):
        batch = golden(f"kafka/java_batch_{name}")
        seeds[f"codec-{name}"] = choose(0, choose(codec, batch[61:]))
        seeds[f"batch-{name}"] = choose(1, batch)
    seeds["codec-none"] = choose(0, choose(0, "plain"))
    seeds["codec-gzip-bomb"] = choose(0, choose(1, gzip.compress(bytes(300_000), mtime=0)))
    seeds["codec-gzip-two"] = choose(0, choose(1, gzip.compress(b"one", mtime=0) + gzip.compress(b"two", mtime=0)))
    seeds["codec-snappy-raw"] = choose(0, choose(2, b"\x05\x10hello"))
    seeds["batch-headers"] = choose(1, golden("kafka/kcat_batch_headers"))
    transaction = golden("kafka/java_transaction_log")
    seeds["batch-transaction"] = choose(1, transaction)
    first = 12 + struct.unpack(">i", transaction[8:12])[0]
    seeds["marker"] = choose(2, transaction[first:])
    return seeds


def kafka_frames():
    seeds = {}
    for path in sorted((GOLDEN / "kafka").glob("*_request.hex")):
        seeds[path.stem] = choose(0, golden(f"kafka/{path.stem}")[4:])
    for stem, key, version in [("java_fetch_v17_response", 1, 17), ("java_produce_v11_response", 0, 11),
                               ("java_api_versions_v3_response", 18, 3), ("java_leader_and_isr_v7_response", 4, 7)]:
        seeds[stem] = choose(1, bytes([key, version]) + golden(f"kafka/{stem}")[4:])
    seeds.update(numbered(2, ["AAAAAAAAAAAAAAAAAAAAAA", "vJmAEcvUQKe3i1C8lpUnCg", "_-", ""]))
    seeds.update(numbered(3, ["orders", "__consumer_offsets", "a.b_c-d", "..", "a/b", "x" * 250, "caf\u00e9"]))
    return seeds


def kafka_client():
    versions = golden("kafka/java_api_versions_v3_response")[8:]

    def frame(number, body):
        return choose(1, bytes([number]) + piece(body))

    metadata = golden("kafka/java_metadata_v4_response")[8:]
    return {"versions": frame(0, versions) + frame(1, metadata), "versions-1": frame(1, versions) + frame(2, metadata),
            "wrong-id": frame(0, versions) + frame(9, metadata), "hang-up": frame(0, versions) + choose(2),
            "silence": frame(0, versions) + choose(3, b"\xff"), "huge": choose(0, piece(struct.pack(">i", 0x7fffffff))),
            "cut": choose(0, piece(struct.pack(">ii", len(versions) + 4, 0) + versions[:50])),
            "unsupported": frame(0, struct.pack(">hi", 35, 1) + struct.pack(">hhh", 18, 0, 0))}


def zk_texts():
    return (numbered(0, ["/", "/a/b", "/a//b", "/a/./b", "/a/..", "/a/", "a", "/caf\u00e9", "/\ue000", "/\U0001f600"])
            | numbered(1, ["world:anyone:cdrwa", "digest:bob:Zm9v:rw,ip:10.0.0.1/8:r", "ip:::1:a", "a:b", ":"])
            | numbered(2, ["localhost:2181", "a,b:1,c:65535/kafka", "[::1]:2181,h/x/y", "h:0/", "/only"]))


def acl_nodes():
    entry = '{{"principal":"{}","permissionType":"{}","operation":"{}","host":"{}"}}'.format
    acls = '{{"version":1,"acls":[{}]}}'.format
    return (numbered(0, [acls(entry("User:a", "Allow", "Read", "*") + "," + entry("User:*", "DENY", "all", "10.0.0.1")), acls(""),
                         acls(entry("User:a", "Allow", "Fly", "*")), acls(entry("a", "Any", "Read", "*")), acls("1"), "[]", "{"])
            | numbered(1, ["TOPIC:a", "TransactionalId:a:b", "GROUP:", "ANY:a", "TOPIC:a/b"])
            | numbered(2, ['{"version":1,"resourceType":"GROUP","name":"a","patternType":"PREFIXED"}', '{"name":1}', "null"]))


def link_input():
    def batch(offset, epoch, count=2):
        return struct.pack(">qiibIhiqqqhii", offset, 49, epoch, 2, 0, 0, count - 1, 0, 0, -1, -1, -1, count)

    mirror = ('{"version":1,"link":"old","source_topic_id":"AAAAAAAAAAAAAAAAAAAAAA","revision":7,"phase":"sealing","epoch_floor":20000,'
              '"resumes":0,"behind_since":-1,"aborted_count":1,"promoted_at":-1,"stops":[[1,4,5,9]],"rewinds":[[0,9,-1,1]],'
              '"cut_overs":[[4,10,2,12,300,7,8]]}')
    links = '{"version":1,"links":{"old":{"settings":{"topics":".*"},"upstream":["a"],"is_paused":false,"phase":"open"}}}'
    first = b"a" + piece(batch(0, 1) + batch(2, 3))
    return (numbered(0, [mirror, '{"version":2}', "[]"]) | numbered(1, [links, '{"version":1,"links":{"old":1}}'])
            | numbered(2, ['{"version":1,"made":["a"]}', '{"version":1}'])
            | {"3-again": choose(3, first + b"b" + piece(batch(2, 3) + batch(9, 4))),
               "3-back": choose(3, first + b"a" + piece(batch(3, 3)) + b"a" + piece(batch(4, 2)) + b"a" + piece(batch(4, 3)[:30]))})


def zk_logins():
    def packet(status, token):
        return struct.pack(">qii", 0x5f2435013501edcc, status, len(token)) + token

    challenge = b'realm="zk-sasl-md5",nonce="abc",qop="auth,auth-int",charset=utf-8,algorithm=md5-sess'
    response = b'username="al\\"ice",nc=00000001,cnonce="x",digest-uri="zookeeper/zk-sasl-md5",response=00,qop=auth,authzid="\xc3\xa4"'
    return {"response": b"a" + response, "open_quote": b'ausername="alice',
            "challenge": b"b" + struct.pack(">H", len(challenge)) + challenge + b"rspauth=00",
            "caller": b"c" + packet(0, b"") + packet(0, challenge + b"," + response), "no_login": b"c" + bytes(20),
            "called": b"d" + packet(0, challenge) + packet(1, b"rspauth=00"), "refused": b"d" + packet(-1, b"")}


def http_request():
    get = "GET /v1/status?a=b%20c&d HTTP/1.1\r\nHost: h\r\n\r\n"
    post = "POST /x HTTP/1.1\r\nHost: h\r\nContent-Length: 5\r\nExpect: 100-continue\r\n\r\nhello"
    chunks = ("PUT /y HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n"
              "5;x=y\r\nhello\r\n0\r\nTrailer: t\r\n\r\n")
    requests = [get, post, chunks, get + post + chunks, "\r\n" + get, "GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n",
                "GET / HTTP/2.0\r\n\r\n", "GET /%zz HTTP/1.1\r\nHost: h\r\n\r\n",
                "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 5\r\nContent-Length: 6\r\n\r\n",
                "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 99999999999\r\n\r\n",
                "GET / HTTP/1.1\r\nHost: h\r\nA: b\r\nA: c\r\nConnection: close, x\r\n\r\n"]
    return ({f"0-{number:02}": choose(0, chr(number * 11) + request) for number, request in enumerate(requests)}
            | numbered(1, ["a%2Fb+c", "%00", "%", "%4", "100%", "\u00fc ?&#"])
            | numbered(2, ["host:9092", "[::1]:2181", ":80", "a:b:c", "h:65536", "[x", "h:"])
            | numbered(3, ["one\ntwo\r\n\nthree", "x" * 70, "\r\n\r\n"]))


def config_files():
    zoo = ("tickTime=2000\ndataDir=/d\nclientPort=2181\ninitLimit=10\n4lw.commands.whitelist=*\nautopurge.purgeInterval=1\n"
           "admin.serverPort=0\n")
    servers = "server.1=a:2888:3888\nserver.2=[::1]:2888:3888:observer;2181\nserver.3 c:2888:3888\n"
    broker = ("broker.id=1\nlisteners=PLAINTEXT://:9092\nzookeeper.connect=localhost:2181/kafka\nlog.dirs=/a,/b\n"
              "log.retention.hours=168\nnum.partitions=3\ncompression.type=zstd\n")
    return (numbered(1, [zoo, "dataDir=/d\nserver.1=a:2888:3888\nserver.2=b:2888:3888;2181\n", "clientPort=x\n",
                           zoo + "maxSessionTimeout=1\n", "dataDir=/d\nclientPort=70000\nunknownKey=1\n",
                           zoo + servers + "syncLimit=5\ngroup.1=1:3\nweight.1=2\n",
                           "dynamicConfigFile=/d/servers\n" + servers])
            | numbered(2, [broker, broker + "log.segment.bytes=1\n", "listeners=A://h:1,B://[::1]:2\n",
                           broker + "offsets.retention.minutes=1\nlog.cleanup.policy=compact,delete\n"]))


def txn_payloads():
    log = golden("zk/log.1")
    at = 16
    found = []
    while at + 12 <= len(log):
        size = struct.unpack(">i", log[at + 8:at + 12])[0]
        if size <= 0:
            break
        found.append(log[at + 12:at + 12 + size])
        at += 13 + size
    return found


def snapshot_inside():
    """What stands between the header and the first seal."""
    snapshot = golden("zk/snapshot.14")
    end = snapshot.find(struct.pack(">i", 1) + b"/", 16)
    while snapshot[end - 8 - 5:end - 8] != struct.pack(">i", 1) + b"/":
        end = snapshot.find(struct.pack(">i", 1) + b"/", end + 1)
    return snapshot[16:end - 8]


def coordinator_files():
    payloads = txn_payloads()
    seeds = numbered(0, payloads[::4])
    for first, count in [(0, 1), (0, 8), (0, 15), (2, 4)]:
        chosen = payloads[first:first + count]
        seeds[f"log-{first}-{count}"] = choose(1, bytes([len(chosen)]) + b"".join(map(piece, chosen)) + bytes(64))
    torn = payloads[0]
    seeds["log-torn"] = choose(1, bytes([1]) + piece(torn) + struct.pack(">qi", 77, 40) + b"x" * 10 + bytes(600))
    inside = snapshot_inside()
    for sections in range(3):
        seeds[f"snapshot-{sections}"] = choose(2, choose(sections, inside))
    seeds["snapshot-root"] = choose(2, choose(1, struct.pack(">ii", 0, 0) + text("") + struct.pack(">i", -1) +
                                              struct.pack(">q", -1) + bytes(60) + text("/")))
    seeds["snapshot-and-log"] = choose(5, piece(inside) + bytes([15]) + b"".join(map(piece, payloads[:15])))
    seeds["gzip"] = choose(3, gzip.compress(golden("zk/snapshot.14"), mtime=0))
    seeds["gzip-bomb"] = choose(3, gzip.compress(golden("zk/snapshot.14")[:16] + bytes(200_000), mtime=0))
    return seeds | numbered(4, ["1", "255\n", "x", "", "99999999999999999999"])


def zk_request(xid, op, body):
    return struct.pack(">ii", xid, op) + body


ACL = struct.pack(">ii", 1, 31) + text("world") + text("anyone")


def create(xid, path, flags=0, op=1, data=b"x"):
    return zk_request(xid, op, text(path) + struct.pack(">i", len(data)) + data + ACL + struct.pack(">i", flags))


def coordinator_client():
    def step(client, frame):
        return choose(2, choose(client, piece(frame)))

    def run(*frames):
        return choose(0, choose(0)) + b"".join(step(0, frame) for frame in frames)

    multi = b"".join([struct.pack(">ib", 1, 0) + struct.pack(">i", -1) + create(0, "/m")[8:],
                      struct.pack(">ib", 5, 0) + struct.pack(">i", -1) + text("/m") + text("y") + struct.pack(">i", -1),
                      struct.pack(">ib", 13, 0) + struct.pack(">i", -1) + text("/m") + struct.pack(">i", 1),
                      struct.pack(">ib", 2, 0) + struct.pack(">i", -1) + text("/m") + struct.pack(">i", -1),
                      struct.pack(">ib", -1, 1) + struct.pack(">i", -1)])
    reads = [zk_request(2, 4, text("/a") + b"\1"), zk_request(3, 3, text("/b") + b"\1"),
             zk_request(4, 8, text("/") + b"\1"), zk_request(5, 12, text("/") + b"\0"),
             zk_request(6, 6, text("/a")), zk_request(7, 9, text("/a")), zk_request(8, 103, text("/")),
             zk_request(9, 104, text("/"))]
    auth = zk_request(-4, 100, struct.pack(">i", 0) + text("digest") + text("bob:secret"))
    watches = zk_request(-8, 101, struct.pack(">q", 1) + struct.pack(">i", 1) + text("/a") + struct.pack(">ii", 0, 0))
    ttl = zk_request(3, 21, text("/t") + text("x") + ACL + struct.pack(">iq", 5, 60_000))
    return {
        "create": run(create(1, "/a")),
        "kinds": run(create(1, "/e", 1), create(2, "/s", 2), ttl, create(4, "/c", 4, 19), create(5, "/p", 3, 15)),
        "reads": run(create(1, "/a"), *reads),
        "changes": run(create(1, "/a"), zk_request(2, 5, text("/a") + text("new") + struct.pack(">i", 0)),
                       zk_request(3, 7, text("/a") + ACL + struct.pack(">i", -1)),
                       zk_request(4, 2, text("/a") + struct.pack(">i", -1))),
        "multi": run(zk_request(1, 14, multi)),
        "auth": run(auth, create(1, "/a"), zk_request(2, 107, b"")),
        "watches": run(create(1, "/a"), watches, zk_request(2, 106, text("/a") + struct.pack(">i", 1)),
                       zk_request(3, 18, text("/a") + struct.pack(">i", 3))),
        "ping-close": run(zk_request(-2, 11, b""), zk_request(1, -11, b"")),
        "look": run(create(1, b"/caf\xe9", 1), zk_request(2, 3, text(b"/\xff") + b"\1")) + choose(6),
        "requests": choose(0, choose(0)) + b"".join(
            choose(5, choose(0, choose(op, choose(0, choose(name)) + piece(b"x") + choose(0, bytes([31, op % 6, 9])))))
            for op in range(16) for name in (0, 2)) + choose(6),
        "expiry": run(create(1, "/e", 1)) + choose(3, b"\xff") + choose(3, b"\xff"),
        "hang-up": run(create(1, "/e", 1)) + choose(4, choose(0)) + choose(0, choose(1)),
        "two": run(create(1, "/a")) + choose(0, choose(1)) + step(1, zk_request(1, 2, text("/a") + struct.pack(">i", -1))),
        "half": choose(1, choose(0, piece(struct.pack(">i", 44) + b"\0" * 20))) + choose(1, choose(0, piece(b"\0" * 24))),
        "unknown": run(zk_request(1, 77, b"rest"), create(2, "bad")),
        "huge": choose(1, choose(0, piece(struct.pack(">i", 0x7fffffff)))),
    } | {f"word-{word}": choose(1, choose(2, piece(word.encode())))
         for word in ["ruok", "srvr", "mntr", "stat", "cons", "conf", "envi", "wchs", "dump", "isro", "abcd"]}


def broker_client():
    def request(key, version, body, client=0):
        return choose(1, choose(client, piece(struct.pack(">hhih", key, version, 1, -1) + body)))

    def of_any(index, version, seed):
        return choose(3, choose(0, bytes([index, version, seed % 256])))

    captured = {path.stem: choose(1, choose(0, piece(golden(f"kafka/{path.stem}")[4:])))
                for path in sorted((GOLDEN / "kafka").glob("*_request.hex"))}
    batch = golden("kafka/kcat_batch_headers")
    topic = struct.pack(">i", 1) + short("orders")
    produce = request(0, 7, struct.pack(">hhi", -1, -1, 1000) + topic + struct.pack(">iii", 1, 0, len(batch)) + batch)
    silent = request(0, 7, struct.pack(">hhi", -1, 0, 1000) + topic + struct.pack(">iii", 1, 0, len(batch)) + batch)
    fetch = request(1, 4, struct.pack(">iiiib", -1, 500, 1, 1 << 20, 0) + topic + struct.pack(">iiqi", 1, 0, 0, 1 << 20))
    old_fetch = request(1, 0, struct.pack(">iii", -1, 500, 1) + topic + struct.pack(">iiqi", 1, 0, 0, 1 << 20))
    offsets = request(2, 1, struct.pack(">i", -1) + topic + struct.pack(">iiq", 1, 0, -1))
    metadata = request(3, 1, struct.pack(">i", -1))
    coordinator = request(10, 0, short("readers"))
    join = request(11, 0, short("readers") + struct.pack(">i", 10_000) + short("") + short("consumer") + struct.pack(">i", 1) +
                   short("range") + struct.pack(">i", 0))
    commit = request(8, 2, short("readers") + struct.pack(">i", -1) + short("") + struct.pack(">q", -1) + topic +
                     struct.pack(">iiq", 1, 0, 5) + short("m"))
    committed = request(9, 1, short("readers") + topic + struct.pack(">ii", 1, 0))
    escape = request(4, 1, struct.pack(">iii", 1, 1, 1) + short("../orders") + struct.pack(">iiii", 0, 1, 1, 0) +
                     struct.pack(">iiiiib", 1, 1, 0, 1, 1, 1) + struct.pack(">i", 0))
    sender = short("a") + struct.pack(">qh", 1, 0)
    init = request(22, 0, short("a") + struct.pack(">i", 1000))
    begin = init + request(24, 0, sender + topic + struct.pack(">ii", 1, 0)) + request(25, 0, sender + short("readers"))
    wait = choose(4, b"\x7f")

    def often(count, one):
        return struct.pack(">i", count) + one * count

    many = struct.pack(">i", 1) + short("orders") + often(2000, struct.pack(">iqi", 0, 0, 1 << 20))
    repeated = {
        "configs": request(32, 1, often(2000, b"\2" + short("orders") + struct.pack(">i", -1)) + b"\0"),
        "fetch": produce + request(1, 2, struct.pack(">iii", -1, 500, 1) + many),
        "metadata": request(3, 1, often(2000, short("orders"))),
        "groups": join + request(15, 0, often(2000, short("readers"))),
    }
    long_names = b"".join(choose(6, choose(0, bytes([index, 2, index, 7]))) for index in range(40))
    return captured | {f"repeated-{name}": steps for name, steps in repeated.items()} | {"long-names": long_names} | {
        "produce-fetch": produce + fetch + old_fetch + offsets, "long-poll": fetch + produce + wait, "silent": silent + metadata,
        "group": coordinator + join + wait + commit + committed, "expiry": join + wait * 8, "metadata": metadata,
        "versions": request(18, 0, b"") + request(18, 99, b"") + request(18, 3, b"\0\2a\2b\0"), "unserved": request(58, 0, b""),
        "transaction": begin + request(26, 0, sender + b"\1") + fetch, "fencing": begin + init + init, "timed-out": begin + wait * 3,
        "producer": request(22, 0, struct.pack(">hi", -1, 60_000)), "escape": escape, "hang-up": join + choose(5, choose(0)) + wait,
        "two": produce + request(1, 4, struct.pack(">iiiib", -1, 500, 1, 1 << 20, 0) + topic + struct.pack(">iiqi", 1, 0, 0, 1 << 20), 1),
        "huge": choose(0, choose(0, piece(struct.pack(">i", 0x7fffffff)))), "half": choose(0, choose(0, piece(struct.pack(">ih", 44, 3)))),
    } | {f"any-{first:02}": b"".join(of_any(index, version, 7 * index + version) for index in range(first, first + 4)
                                     for version in range(0, 12, 3)) for first in range(0, 76, 4)} | kafka_4_requests(request, batch)


def kafka_4_requests(request, batch):
    """Random topic ids and member ids lead nowhere, so these inputs use those of the target's world."""
    def ask(name, **fields):
        api = APIS[name]
        return request(api.key, api.versions[-1], b"\0" + Codec(api, api.versions[-1]).write("", api.request, fields))

    def orders(**partition):
        topic_id = base64.urlsafe_b64decode("lMt-darETGKkGf4HgNLXcg==")
        return [dict(name="orders", topic_name="orders", topic_id=topic_id, partitions=[partition])]

    member = dict(group_id="readers", member_id="m", rebalance_timeout_ms=1000, subscribed_topic_names=["orders"], topic_partitions=[])
    produce = ask("Produce", acks=-1, timeout_ms=1000, topics=orders(records=batch))
    offsets = ask("OffsetCommit", **member, generation_id_or_member_epoch=2, topics=orders())
    offsets += ask("OffsetFetch", groups=[member | dict(topics=None)])
    accept = orders(acknowledgement_batches=[dict(acknowledge_types=[1])])
    state = orders(state_batches=[dict(last_offset=1, delivery_state=2)])
    wait = choose(4, b"\x7f")
    return {
        "topic-ids": produce + ask("DescribeTopicPartitions", response_partition_limit=2, cursor=dict(topic_name="c")) + offsets,
        "group-settings": ask("IncrementalAlterConfigs", resources=[dict(resource_type=32, resource_name="..", configs=[
            dict(name="share.auto.offset.reset", value="by_duration:PT1S")])]) + ask("ListConfigResources"),
        "consumer-group": ask("ConsumerGroupHeartbeat", **member) + offsets + ask("ConsumerGroupDescribe", group_ids=["readers"]) +
        ask("ConsumerGroupHeartbeat", **member | dict(member_id="n"), subscribed_topic_regex="o.*") + wait * 8,
        "share-group": ask("AlterShareGroupOffsets", **member, topics=orders()) + ask("ShareGroupHeartbeat", **member) + produce +
        ask("ShareFetch", **member, max_records=5, topics=orders()) +
        ask("ShareAcknowledge", **member, share_session_epoch=1, topics=accept) +
        ask("DescribeShareGroupOffsets", groups=[member | dict(topics=None)]) + wait * 8 +
        ask("DeleteShareGroupOffsets", **member, topics=orders()),
        "share-state": b"".join(ask(f"{verb}ShareGroupState", **member, topics=state)
                                for verb in ("Initialize", "Write", "Read", "Delete")),
    }


def broker_files():
    def folder(clean, point, files):
        return choose(0, choose(clean, bytes([point]))) + b"".join(choose(kind, piece(content)) for kind, content in files)

    def of(name):
        return golden(f"broker_log/{name}")

    zero = "00000000000000000000"
    plain = [(0, of(f"plain.{zero}.log")), (2, of(f"plain.{zero}.timeindex")), (6, of("plain.leader-epoch-checkpoint")),
             (7, of("plain.partition.metadata"))]
    indexed = [(0, of(f"idx.{zero}.log")), (1, of(f"idx.{zero}.index")), (2, of(f"idx.{zero}.timeindex")),
               (4, of("idx.00000000000000000010.log")), (5, of("idx.00000000000000000010.snapshot")),
               (9, of("idx.00000000000000000010.index"))]
    transactional = [(0, of(f"tx.{zero}.log")), (3, of(f"tx.{zero}.txnindex"))]
    batch = golden("kafka/kcat_batch_headers")
    transaction = golden("kafka/java_transaction_log")
    first = 12 + struct.unpack(">i", transaction[8:12])[0]
    seeds = {
        "folder-plain": folder(1, 15, plain), "folder-plain-crashed": folder(0, 0, plain),
        "folder-indexed": folder(1, 20, indexed), "folder-indexed-crashed": folder(0, 10, indexed),
        "folder-transactions": folder(0, 0, transactional), "folder-transactions-clean": folder(1, 7, transactional),
        "folder-torn": folder(0, 0, [(0, of(f"plain.{zero}.log")[:-7])]),
        "folder-swap": folder(0, 0, [(0, plain[0][1]), (8, of("idx.00000000000000000010.log"))]),
        "append-leader": choose(1, choose(0, piece(batch))),
        "append-twice": choose(1, choose(0, piece(batch)) + choose(2, piece(of("idx.00000000000000000010.log")))),
        "append-transaction": choose(1, choose(0, piece(transaction[:first])) + choose(1, piece(transaction[first:]))),
        "snapshot-plain": choose(6, of("plain.00000000000000000015.snapshot")),
        "snapshot-tx": choose(6, of("tx.00000000000000000007.snapshot")),
        "metadata": choose(4, of("plain.partition.metadata")),
        "meta": choose(5, of("directory.meta.properties")),
    }
    for codec in ["gzip", "snappy", "lz4", "zstd"]:
        seeds[f"append-{codec}"] = choose(1, choose(0, piece(golden(f"kafka/java_batch_{codec}"))))
    return (seeds | numbered(2, ["0\n2\nt 0 5\nt 1 7\n", "0\n0\n", "", "0\n1\nt 0 x\n", "1\n0\n"])
            | numbered(3, ["0\n2\n0 0\n3 17\n", "0\n1\n-1 5\n", "0\n2\n3 5\n3 5\n"])
            | numbered(5, ["version=0\nbroker.id=1\ncluster.id=abc\n", "version=1\n", "broker.id=x\n"])
            | numbered(7, [zero + ".log", zero + ".index.deleted", "t-3", "a.b-c-12", "t-3.0123456789abcdef0123456789abcdef-delete",
                           "00000000000000000007.snapshot", "99999999999999999999.log", "t--1", "-0"]))


def journal_files():
    def step(kind, partition, number, content=b""):
        return choose(kind, choose(partition, bytes([number]) + piece(content)))

    appends = step(0, 0, 0, b"first-") + step(0, 1, 0, b"other-") + step(0, 0, 6, b"second")
    entry = b"\x01\x01t\x00" + bytes(16) + b"\x00\x00\x03abc"
    return {"appends": appends, "wrapped": appends * 3, "forgotten": appends + step(1, 0, 0) + step(4, 0, 0, b"new"),
            "entries": step(2, 0, 0, entry + b"\x02\x01t\x02"), "damaged": appends + step(3, 0, 50, b"ab"),
            "torn": appends + step(3, 0, 50, b"abcd"), "damaged-header": appends + step(3, 0, 9),
            "misfits": step(0, 2, 0, b"nobody") + step(0, 0, 9, b"behind"),
            "unmarked": appends + step(4, 0, 0, b"new") + step(5, 0, 0, b"version=0\n")}


def short(content):
    data = content.encode()
    return struct.pack(">h", len(data)) + data


def share_records():
    topic = bytes(15) + b"\x01"
    key = short("g") + topic + struct.pack(">i", 0)
    batches = b"\x03" + struct.pack(">qqbhxqqbhx", 5, 9, 0, 1, 7, 7, 2, 1)
    snapshot = piece(b"\0\0" + key) + piece(struct.pack(">hiiiqqq", 0, 0, 2, 1, 5, 1, 1) + batches + b"\0")
    update = piece(b"\0\1" + key) + piece(struct.pack(">hiiq", 0, 0, 3, 6) + batches + b"\x01\x00\x04" + struct.pack(">i", 1))
    assigned = b"\x02" + topic + b"\x02" + struct.pack(">ix", 0)
    group = [("m", b"\x00\x02c\x02h\x02\x02t"), ("", struct.pack(">iq", 3, 0)), ("", struct.pack(">i", 3)), ("m", assigned),
             ("m", struct.pack(">iib", 3, 2, 0) + assigned), ("", b"\x01\x02" + topic + b"\x02t\x02" + struct.pack(">ix", 0) + b"\x01")]
    records = b"".join(bytes([kind]) + piece(name.encode()) + piece(b"\0\0" + value + b"\0") for kind, (name, value) in enumerate(group))
    return {"state": b"a" + snapshot + update, "deleted-state": b"a" + update + snapshot + piece(b"\0\0" + key) + piece(b""),
            "group": b"b" + records, "key": b"cg:h:AAAAAAAAAAAAAAAAAAAABw:3", "pattern": rb"d(?<n>[]a[:digit:]]{1,9})\Q.\E\x{41}|\pL*"}


def broker_records():
    offset_key = struct.pack(">h", 1) + short("g") + short("orders") + struct.pack(">i", 3)
    offset_value = struct.pack(">hqi", 3, 42, 5) + short("note") + struct.pack(">q", 1_700_000_000_000)
    group_key = struct.pack(">h", 2) + short("g")
    subscription = struct.pack(">hi", 1, 1) + short("orders") + struct.pack(">ii", -1, 0)
    member = (short("m-1") + short("static-1") + short("client") + short("/host") + struct.pack(">ii", 300_000, 10_000) +
              struct.pack(">i", len(subscription)) + subscription + struct.pack(">i", 4) + b"assn")
    group_value = (struct.pack(">h", 3) + short("consumer") + struct.pack(">i", 7) + short("range") + short("m-1") +
                   struct.pack(">q", 1_700_000_000_000) + struct.pack(">i", 1) + member)
    empty_group = (struct.pack(">h", 3) + short("consumer") + struct.pack(">i", 1) + struct.pack(">hh", -1, -1) +
                   struct.pack(">q", 5) + struct.pack(">i", 0))

    def record(flags, key, value):
        return bytes([flags]) + piece(key) + piece(value)

    topic = b"\x02" + bytes(15) + b"\x01" + b"\x03" + struct.pack(">ii", 0, 1)
    classic = struct.pack(">i", 10_000) + b"\x02\x06range" + bytes([len(subscription) + 1]) + subscription + b"\0\0"
    profile = b"\x02i\0\x02c\x03/h\x02\x07orders\x04o.*" + struct.pack(">i", 300_000) + b"\0\x01\0"

    def consumer_group(tag):
        return b"".join(record(0, struct.pack(">h", kind) + short("g") + (short(name) if name else b""), b"\0\0" + value)
                        for kind, name, value in [
            (5, "m-1", profile + bytes([len(tag)]) + tag),
            (3, "", struct.pack(">i", 2) + b"\0"),
            (16, "o.*", b"\x02\x07orders" + bytes(17)),
            (7, "m-1", topic + b"\0\0"),
            (6, "", struct.pack(">i", 2) + b"\0"),
            (8, "m-1", struct.pack(">iib", 2, 0, 0) + topic + b"\x01\0\x09\x03" + struct.pack(">ii", 2, 2) + b"\x01\0")])

    nodes = [
        (0, '{"listener_security_protocol_map":{"PLAINTEXT":"PLAINTEXT"},"endpoints":["PLAINTEXT://h:9092"],"jmx_port":-1,'
            '"features":{},"host":"h","timestamp":"1700000000000","port":9092,"version":5}'),
        (0, '{"host":"h","port":9092,"version":1}'),
        (1, '{"version":2,"brokerid":1,"timestamp":"1","kraftControllerEpoch":-1}'), (2, "17"),
        (3, '{"removing_replicas":{},"partitions":{"0":[1,2],"1":[2]},"topic_id":"vJmAEcvUQKe3i1C8lpUnCg",'
            '"adding_replicas":{"0":[2]},"version":3}'),
        (4, '{"controller_epoch":1,"leader":1,"version":1,"leader_epoch":0,"isr":[1],"leader_recovery_state":1}'),
        (5, '{"version":"1","id":"abc"}'), (6, '{"version":1,"config":{"retention.ms":"1000"}}'), (6, ""),
        (7, '{"version":2,"entity_path":"topics/orders"}'),
        (7, '{"version":1,"entity_type":"topics","entity_name":"orders"}'),
        (8, '{"version":1,"broker":1,"block_start":"0","block_end":"999"}'),
        (9, '{"features":{"a":{"min_version_level":1,"max_version_level":3}},"version":1,"status":1}'),
        (10, '{"version":1,"partitions":[{"topic":"orders","partition":0}]}'),
        (11, '{"version":1,"broker":1,"event":1}'),
    ]
    transactions = b"".join(piece(b"\0\0" + short(f"id-{state}")) + piece(struct.pack(">hqhibi", 0, state, 32767, 1000, state, 1) +
                            short("orders") + struct.pack(">iiqq", 1, 0, 5, 4)) for state in range(8))
    return {"transactions": choose(5, transactions)} | ({
        "group": choose(0, record(0, group_key, group_value) + record(0, offset_key, offset_value)),
        "consumer-group": choose(0, consumer_group(b"\0")),
        "consumer-group-classic": choose(0, consumer_group(b"\x01" + classic)),
        "consumer-group-left-behind": choose(0, consumer_group(b"\0") + record(0, group_key, group_value)),
        "group-gone": choose(0, record(0, group_key, empty_group) + record(0, offset_key, offset_value) +
                             record(2, offset_key, b"") + record(2, group_key, b"")),
        "transaction": choose(0, record(1, offset_key, offset_value) + record(12, offset_key, offset_value)),
        "aborted": choose(0, record(1, offset_key, offset_value) + record(4, group_key, empty_group)),
        "unknown-key": choose(0, record(0, struct.pack(">h", 9) + b"rest", b"x")),
        "subscription": choose(1, subscription),
    } | {f"node-{number:02}": choose(2, choose(kind, json)) for number, (kind, json) in enumerate(nodes)}
        | numbered(3, ["retention.ms=-1", "cleanup.policy=compact,delete", "segment.bytes=13", "min.insync.replicas=x",
                       "compression.type=zstd", "unknown=1", "min.cleanable.dirty.ratio=0.5"])
        | numbered(4, ["orders", "user one*", "%2A", "caf\u00e9/x", "%", "%zz"]))


def zab_messages():
    seeds = {path.stem: choose(0, golden(f"zab/{path.stem}")) for path in (GOLDEN / "zab").glob("*_election_3_to_1.hex")}
    # A connection that this server opened: the other side does not introduce itself.
    caller = struct.pack(">q", 3)
    for stem in ("java_3.9_election_1_to_3", "java_3.4_election_1_to_3", "java_3.9_election_2_to_4"):
        seeds[stem] = choose(0, caller + golden(f"zab/{stem}"))
    seeds["several"] = choose(0, golden("zab/java_3.9_election_several"))
    looking = struct.pack(">iqqqqi", 0, 5, 7, 1, 1, 2)
    newer = text("server.1=a:1:2\nserver.2=b:1:2\nserver.5=e:1:2\nversion=9")
    seeds["reconfig"] = choose(0, caller + framed(looking + newer) * 3)
    for path in (GOLDEN / "zab").glob("*_quorum_*.hex"):
        stream = golden(f"zab/{path.stem}")
        seeds[path.stem] = choose(1, stream[stream.find(b"BenWasHere") + 10 if b"BenWasHere" in stream else 0:])
    seeds["data-learner"] = choose(2, choose(0, struct.pack(">qiq", 3, 0x10000, 0)))
    seeds["data-sessions"] = choose(2, choose(1, struct.pack(">qiqi", 1, 4000, 2, 4000)))
    seeds["data-request"] = choose(2, choose(2, struct.pack(">qii", 1, 2, 9) + text("/a")))
    seeds["data-activation"] = choose(2, choose(3, struct.pack(">q", 5)))
    servers = "server.1=a:1:2;2181\nserver.2=[::1]:1:2:participant|b:3:4\nserver.3=c:1:2\nserver.4=d:1:2:observer\n"
    return seeds | numbered(3, [servers + "version=1f", servers + "group.1=1:2\ngroup.2=3\nweight.3=0",
                                "server.1 a:1:2", "group.1=1:1", "weight.1=1", "version=-1", "server.1=a:1:2:observer"])


def coordinator_leader():
    # View, transactions logged and committed, disk; then actions: a connects, b writes, c syncs, d ends the storing of epochs,
    # e lets time pass, f loses a learner, g answers it, h says anything, i is its next faithful step.
    follower, other, observer = "acaa", "adba", "aeab"
    join = "iaiaiaia"
    return {
        "serves": f"addaa{follower}{join}bbiabciae".encode(),
        "alone": b"caaabbbcbbbce",
        "two-views": f"badda{follower}affa{'iaib' * 5}bbiaib".encode(),
        "weights": f"dfcaa{follower}{other}{'iaib' * 5}bciaib".encode(),
        "slow-disk": f"addbab{follower}c{'iad' * 5}bbciabia".encode(),
        "observer": f"addaa{follower}{join}{observer}{'ib' * 4}bbiaibciaib".encode(),
        "truncated": f"addaa{follower}{join}bbfa{follower}{join}ia".encode(),
        "lost": f"addaa{follower}{join}{other}{'ib' * 4}bfaegaeheh".encode(),
        "anything": f"addaa{follower}".encode() + b"ha" + bytes([ord("a") + 11]) + b"f" + piece(struct.pack(">qiq", 2, 0x10000, 0)),
    }


def observer_master():
    # a connects, b logs, c commits, d syncs, e lets time pass, f loses an observer, g says anything, h is its next faithful step.
    join = "ha" * 4
    return {
        "serves": f"bcbcab{join}bchabcha".encode(),
        "tree": f"bcbcae{join}bcha".encode(),
        "lags": f"bcab{join}bbbbbbccccccdacha{'ad'}{'hb' * 5}".encode(),
        "silent": f"bcab{join}{'eh' * 9}".encode(),
        "anything": b"bcab" + b"ga" + bytes([ord("a") + 16]) + b"a" + piece(struct.pack(">qiq", 4, 0x10000, 0)) + b"ha",
    }


def coordinator_learner():
    types = dict(request=1, proposal=2, commit=4, ping=5, revalidate=6, sync=7, inform=8, commit_and_activate=9, new_leader=10,
                 up_to_date=12, diff=13, trunc=14, snap=15, leader_info=17, inform_and_activate=19)

    def packet(name, zxid, data=choose(0)):
        return choose(0, choose(types[name], zxid + data))

    def zxid(epoch, counter):
        return choose(4, choose(epoch, choose(counter + 1)))

    next_logged, next_committed, of_epoch, first = (choose(kind) for kind in range(4))
    transaction = choose(2, choose(0))
    reconfig = choose(1, piece(b"server.1=a:1:2"))
    synced, synced_one, done, new_leader = choose(1, choose(0)), choose(1, choose(1)), choose(2), choose(4)
    commit_first, commit = packet("commit", first), packet("commit", next_committed)

    def agree(epoch):
        return packet("leader_info", zxid(epoch, 0), choose(1)) + done

    establish = packet("new_leader", of_epoch, choose(4, piece(b"server.1=a:1:2"))) + synced + done + packet("up_to_date", zxid(0, 0))
    diff = packet("diff", of_epoch)
    serve = agree(2) + diff + establish
    propose = packet("proposal", next_logged, transaction)
    propose_first = packet("proposal", first, transaction)
    inform = packet("inform", next_logged, transaction)
    clients = b"".join(choose(3, choose(what)) for what in range(3)) + packet("sync", of_epoch) + packet(
        "revalidate", of_epoch, choose(4, piece(bytes(9)))) + packet("ping", of_epoch)
    followed = {
        "serve": serve + propose_first + propose + synced + commit_first + commit * 2,
        "learn": agree(2) + diff + propose + commit + propose_first + propose * 2 + synced_one + establish + commit_first + synced + commit,
        "late": agree(2) + diff + propose + commit + packet("new_leader", of_epoch) + synced_one + propose_first + propose + done +
        synced_one * 2 + packet("up_to_date", of_epoch) + propose + synced,
        "cut": serve + propose_first + propose * 3 + synced + new_leader + agree(3) + packet("trunc", zxid(2, 2)) + done + propose_first +
        establish,
        "cut-epoch": agree(2) + diff + propose_first + synced + new_leader + agree(3) + packet("trunc", zxid(2, 0)) + done + propose,
        "cut-gap": agree(2) + diff + propose_first + propose + synced + new_leader + agree(3) + packet("trunc", zxid(1, 4)) + done,
        "snapshot": agree(4) + packet("snap", zxid(4, 3)) + done + packet("proposal", zxid(4, 2), transaction) + propose + commit + establish,
        "same-epoch": serve + new_leader + agree(2) + diff + establish,
        "reconfig": serve + packet("proposal", first, choose(2, reconfig)) + packet("commit_and_activate", first, choose(3, choose(0))),
        "clients": serve + clients,
        "order": agree(2) + packet("up_to_date", of_epoch),
    }
    observed = {
        "informed": serve + packet("inform", first, transaction) + inform * 2 + synced,
        "informed-late": agree(2) + diff + propose_first + propose + establish + packet("inform", first, transaction) +
        packet("inform", next_committed, transaction) + inform,
        "informed-reconfig": serve + packet("inform_and_activate", first, choose(3, reconfig)),
    }
    return {name: choose(0, steps) for name, steps in followed.items()} | {name: choose(1, steps) for name, steps in observed.items()}


def snapshot_stream():
    end = text("BenWasHere")
    seeds = {"java": choose(6, snapshot_inside() + end), "bytes": choose(0, snapshot_inside() + end)}
    for path in (GOLDEN / "zab").glob("*_quorum_2_to_3.hex"):
        # Behind LEADERINFO and SNAP; what follows the snapshot is left in.
        seeds[path.stem] = choose(40, golden(f"zab/{path.stem}")[44:])
    root = text("") + struct.pack(">i", -1) + struct.pack(">q", -1) + bytes(60)
    seeds["root"] = choose(3, struct.pack(">ii", 0, 0) + root + text("/") + end)
    seeds["orphan"] = choose(3, struct.pack(">ii", 0, 0) + text("/a/b") + root[4:] + text("/") + end)
    seeds["relative"] = choose(3, struct.pack(">ii", 0, 0) + text("a") + end)
    seeds["unsigned"] = choose(3, struct.pack(">ii", 0, 0) + text("/") + text("BenWasGone"))
    return seeds


def tls_stores():
    """With a fresh certificate, whose key is thrown away."""
    pem = subprocess.run("openssl req -x509 -newkey ed25519 -nodes -keyout /dev/null -subj '/O=a, b/OU=c+UID=d/CN=e/emailAddress=f@g' "
                         "-addext subjectAltName=DNS:*.example.org,IP:127.0.0.1,IP:::1", shell=True, capture_output=True, check=True).stdout
    der = ssl.PEM_cert_to_DER_cert(pem.decode())
    certificate = b"\0\5X.509" + struct.pack(">I", len(der)) + der
    sealed = bytes.fromhex("304e300e060a2b060104012a021101010500043c") + bytes(60)
    entries = (struct.pack(">IH2sq", 2, 2, b"ca", 0) + certificate +
               struct.pack(">IH3sqI", 1, 3, b"own", 0, len(sealed)) + sealed + struct.pack(">I", 1) + certificate)
    jks = struct.pack(">III", 0xfeedfeed, 2, 2) + entries + bytes(20)
    seeds = {"jks-trust": choose(0, jks), "jks-key": choose(1, jks), "pem": choose(0, pem), "pem-line": choose(1, pem.replace(b"\n", b" "))}
    for cipher in "NONE", "PBE-SHA1-RC2-40", "PBE-SHA1-RC4-128", "PBE-MD5-DES", "AES-128-CBC":
        store = subprocess.run(f"openssl pkcs12 -export -legacy -nokeys -iter 1 -nomac -certpbe {cipher} -passout pass:", shell=True, input=pem,
                               capture_output=True, check=True).stdout
        seeds[f"pkcs12-{cipher.lower()}"] = choose(1, store)
    return seeds


def main():
    folder = pathlib.Path(sys.argv[1])
    from text_corpus import TEXTS
    makers = [tls_stores, kafka_records, kafka_client, kafka_frames, zk_texts, zk_logins, acl_nodes, link_input, http_request, config_files, coordinator_files, coordinator_client,
              snapshot_stream, zab_messages, coordinator_leader, coordinator_learner, observer_master, broker_client, broker_files, broker_records,
              share_records, sasl_logins, journal_files]
    corpora = {maker.__name__: maker() for maker in makers} | TEXTS
    for target, seeds in corpora.items():
        (folder / target).mkdir(parents=True, exist_ok=True)
        for name, content in seeds.items():
            (folder / target / name).write_bytes(content)
        print(f"{target}: {len(seeds)} inputs")


if __name__ == "__main__":
    main()
