"""A change of settings whose write breaks the connection to the coordinator is retried, but only for 30 seconds.
An edit of a list starts from the previous change, although the connection is slow.

Usage: broker_config_retries.py BIN_DIRECTORY
"""
import contextlib
import json
import sys
import time

from kazoo.client import KazooClient

from harness.bad_line import BadLine
from harness.kafka_messages import errors_of
from harness.kafka_servers import Checks
from harness.servers.plain_cluster import assigned_topic, call, plain_cluster

REQUEST_TIMED_OUT = 7
TOPIC_RESOURCE = 2
APPEND, SUBTRACT = 2, 3
RETRY_SECONDS = 30
DELAY_SECONDS = 0.02  # Slows the retries down, which saves CPU time.


def set_retention(broker, value):
    resource = {"resource_type": TOPIC_RESOURCE, "resource_name": "events", "configs": [{"name": "retention.ms", "value": value}]}
    answer, = call(broker, "IncrementalAlterConfigs", 0, resources=[resource])["responses"]
    return answer


def stored_retention(znodes):
    return json.loads(znodes.get("/config/topics/events")[0])["config"].get("retention.ms")


def check_list_edits(checks, broker, znodes):
    for operation, value in ((APPEND, "compact"), (SUBTRACT, "delete"), (APPEND, "compact")):
        edit = {"name": "cleanup.policy", "config_operation": operation, "value": value}
        resource = {"resource_type": TOPIC_RESOURCE, "resource_name": "events", "configs": [edit]}
        call(broker, "IncrementalAlterConfigs", 0, resources=[resource])
    checks.equal("each edit of a list sees the one before", json.loads(znodes.get("/config/topics/events")[0])["config"],
                 {"cleanup.policy": "compact"})


def check_retries(checks, broker, line, znodes):
    line.break_at("111111111")
    checks.equal("a change that is lost once succeeds", (errors_of(set_retention(broker, "111111111")), line.has_broken), (set(), True))
    checks.equal("it is stored", stored_retention(znodes), "111111111")

    line.break_at("222222222", always=True)
    began = time.monotonic()
    answer = set_retention(broker, "222222222")
    seconds = time.monotonic() - began
    checks.equal("a change that is lost every time is answered", errors_of(answer), {REQUEST_TIMED_OUT})
    checks.check("the answer says that the result is unknown", "may or may not" in (answer["error_message"] or ""), answer)
    checks.check("it was retried for the whole time", seconds > RETRY_SECONDS - 1, f"{seconds:.1f} s")
    checks.equal("the old value is still stored", stored_retention(znodes), "111111111")

    checks.equal("the next change succeeds", errors_of(set_retention(broker, "333333333")), set())
    checks.equal("it is stored", stored_retention(znodes), "333333333")


def main(binaries):
    checks = Checks("broker_config_retries")
    with plain_cluster(binaries, 1) as (coordinator, (broker,)), contextlib.closing(BadLine(coordinator.address, DELAY_SECONDS)) as line:
        broker.zookeeper = line.address
        broker.start()
        checks.equal("a topic is created", errors_of(call(broker, "CreateTopics", 4, topics=[assigned_topic("events", [0])])), set())
        znodes = KazooClient(coordinator.address)
        znodes.start()
        try:
            check_list_edits(checks, broker, znodes)
            check_retries(checks, broker, line, znodes)
        finally:
            znodes.stop()
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
