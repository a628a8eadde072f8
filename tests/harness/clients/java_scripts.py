"""The scripts of Apache Kafka that a page of the manual uses, which its jars do not have."""
from harness.kafka_servers import kafka_logging
from harness.zk_servers import java_command


def apache_kafka(home, jars, scripts):
    """A folder as of an unpacked Apache Kafka, with what the page uses of it."""
    (home / "bin").mkdir(parents=True)
    for name, main_class in scripts.items():
        java = " ".join(f"'{word}'" for word in java_command(jars, main_class, kafka_logging(home)))
        (home / "bin" / name).write_text(f'#!/usr/bin/env bash\nexec {java} "$@"\n')
        (home / "bin" / name).chmod(0o755)
    return str(home)
