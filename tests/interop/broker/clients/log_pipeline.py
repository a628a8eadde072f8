#!/usr/bin/env python3
"""The OpenTelemetry Collector carries lines from a file through a topic to a file, while each of three brokers is killed once.

Usage: log_pipeline.py BIN. Exits with status 77 (skipped) without Go.
"""
import json
import re
import sys

from harness.clients.aged_router import PATIENCE_SECONDS
from harness.clients.go_programs import go_program
from harness.clients.link_readers import Program
from harness.kafka_servers import SKIPPED
from harness.servers.rig import run_parts
from harness.waiting import eventually, holds_within

LINES = 1250  # in each step
COMPONENTS = "receiver/filelogreceiver", "receiver/kafkareceiver", "exporter/kafkaexporter", "exporter/fileexporter"


def collector():
    return go_program("collector", "go.opentelemetry.io/collector/otelcol v0.165.0",
                      *(f"github.com/open-telemetry/opentelemetry-collector-contrib/{each} v0.165.1" for each in COMPONENTS))


def killed_brokers(rig):
    site = rig.new_site(count=3).start()
    site.create("otlp_logs", 3)
    source, sink, config = (rig.folder / name for name in ("application.log", "collected.json", "collector.yaml"))
    brokers = site.addresses.split(",")
    config.write_text(json.dumps({
        "receivers": {"file_log": {"include": [str(source)], "start_at": "beginning"},
                      "kafka": {"brokers": brokers, "initial_offset": "earliest"}},
        "exporters": {"kafka": {"brokers": brokers, "producer": {"required_acks": -1}}, "file": {"path": str(sink)}},
        "service": {"telemetry": {"metrics": {"level": "none"}},
                    "pipelines": {"logs/in": {"receivers": ["file_log"], "exporters": ["kafka"]},
                                  "logs/out": {"receivers": ["kafka"], "exporters": ["file"]}}}}))
    program = Program(rig.stack, rig.folder, "collector", lambda _: [collector(), "--config", config]).start(site.addresses)

    def has_all():
        return sink.exists() and set(re.findall(r"line-\d+", sink.read_text())) == set(source.read_text().split())

    for step, victim in enumerate([None, *site.brokers]):
        with source.open("a") as file:
            file.writelines(f"line-{step * LINES + number}\n" for number in range(LINES))
        if victim:
            victim.kill()
        assert holds_within(has_all, PATIENCE_SECONDS, 0.5), program.log.read_text()[-3000:]
        rig.passed(f"every line of step {step} arrives")
        eventually(site.start().is_in_sync, PATIENCE_SECONDS, 0.2, what="all replicas are in sync")


if __name__ == "__main__":
    sys.exit(run_parts("log_pipeline", [killed_brokers], sys.argv[1], []) if collector() else SKIPPED)
