"""A coordinator and brokers with default time-outs, for tests that send single requests and must not depend on the speed of the machine."""
import contextlib
import pathlib
import tempfile

from harness.kafka_messages import Caller
from harness.kafka_servers import Broker
from harness.zk_servers import Server


@contextlib.contextmanager
def plain_cluster(binaries, count, settings=()):
    """Yields the coordinator, which is running, and the brokers, which are not. All are killed and their files removed at the end."""
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="plain-cluster-")))
        coordinator = Server([pathlib.Path(binaries, "millrace-coordinator")], folder / "coordinator", folder / "coordinator/data")
        brokers = [Broker([pathlib.Path(binaries, "millrace-broker")], folder / f"broker-{number}", coordinator.address, number, settings)
                   for number in range(count)]
        for server in coordinator, *brokers:
            stack.callback(server.kill)
        yield coordinator.start(), brokers


def call(broker, api, version, **request):
    """Sends one request on a new connection and returns the response."""
    with Caller(broker.port) as caller:
        return caller.call(api, version, **request)


def assigned_topic(name, replicas):
    """An element of a CreateTopics request: one partition on these brokers."""
    return {"name": name, "num_partitions": -1, "replication_factor": -1, "assignments": [{"broker_ids": replicas}]}


def partitions_of(broker, *names):
    """The partitions of these topics, as the broker's metadata has them. An unknown topic has none."""
    answer = call(broker, "Metadata", 4, topics=[{"name": name} for name in names], allow_auto_topic_creation=False)
    return [partition for topic in answer["topics"] for partition in topic["partitions"]]
