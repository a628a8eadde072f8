"""The row about the schema registry. Its function takes the options of run.py, and yields the figures of one pair after the other."""
import contextlib
import json
import re
import subprocess
import time

from broker_cluster import temporary_folder
from harness.servers.registry_process import Registry
from harness.servers.sites import millrace_site
from processes import output_of, rss_mib, status_mib
from testbed import evict

VERSIONS = 10
# The names of the figures that goals.py reads.
EMPTY_MEMORY = "memory when empty, MiB"
START_SECONDS = "start, s"
MEMORY_TO_SCHEMAS = "peak memory, to the size of the schemas"
LOOK_UPS = "look-ups by id per second"

# Scripts for wrk. Consumers ask for ids, and producers for the id of a text.
BY_ID = 'function request() return wrk.format("GET", "/schemas/ids/" .. math.random(%d)) end'
BY_TEXT = """function request()
  local number = math.random(%d) - 1
  return wrk.format("POST", "/subjects/events-" .. number .. "-value", nil, (string.gsub([==[%s]==], "NUMBER", number)))
end"""


def compact(value):
    return json.dumps(value, separators=(",", ":"))


def schema_of(subject, version):
    """Each version adds an optional field."""
    fields = [{"name": "id", "type": "long"}, {"name": "source", "type": "string"},
              *({"name": f"detail_{number}", "type": ["null", "string"], "default": None} for number in range(version))]
    return compact({"type": "record", "name": f"Event{subject}", "namespace": "org.example.shop", "fields": fields})


def fill(site, subjects):
    """Writes each schema in a batch of its own, as a registry does. Returns the size of all schemas in MiB."""
    site.create("_schemas", settings={"cleanup.policy": "compact"})
    lines, size = [], 0
    for version in range(1, VERSIONS + 1):
        for subject in range(subjects):
            name, schema = {"subject": f"events-{subject}-value", "version": version}, schema_of(subject, version)
            value = {**name, "id": len(lines) + 1, "schema": schema, "deleted": False}
            lines.append(f"{compact({'keytype': 'SCHEMA', **name, 'magic': 1})}|{compact(value)}\n")
            size += len(schema)
    subprocess.run(["kcat", "-P", "-b", site.addresses, "-t", "_schemas", "-K", "|", "-X", "batch.num.messages=1"],
                   input="".join(lines), text=True, timeout=300, check=True)
    return size / (1 << 20)


def answers_per_second(registry, script, seconds):
    file = registry.log.with_name("load.lua")
    file.write_text(script)
    output = " ".join(output_of(["wrk", "--threads=1", "--connections=16", f"--duration={seconds}s", f"--script={file}", registry.url]))
    if "Non-2xx" in output or "Socket errors" in output:
        raise RuntimeError(f"look-ups have failed: {output}")
    return float(re.search(r"Requests/sec: ([0-9.]+)", output)[1])


def many_schemas(options):
    subjects, seconds = (100, 1) if options.quick else (10_000, 5)
    with contextlib.ExitStack() as stack:
        folder = temporary_folder(stack)
        site = millrace_site(stack, options.bin, folder / "site").start()
        # A fault maps a whole folio of the page cache, and the folios of a file that was just written or copied are larger.
        evict([options.bin / "millrace"])
        registry = Registry(stack, options.bin, folder, site.addresses)
        registry.ask("GET /subjects")
        empty = rss_mib(registry.process.pid)
        registry.stop()
        size = fill(site, subjects)
        while True:
            began = time.monotonic()
            registry.start()
            if registry.ask(f"GET /schemas/ids/{subjects * VERSIONS}")["schema"] != schema_of(subjects - 1, VERSIONS):
                raise RuntimeError("the last id has another schema")
            figures = {EMPTY_MEMORY: empty, START_SECONDS: time.monotonic() - began, "size of the schemas, MiB": size}
            figures[LOOK_UPS] = answers_per_second(registry, BY_ID % (subjects * VERSIONS), seconds)
            latest = compact({"schema": schema_of("NUMBER", VERSIONS)})
            figures["look-ups by text per second"] = answers_per_second(registry, BY_TEXT % (subjects, latest), seconds)
            figures[MEMORY_TO_SCHEMAS] = status_mib(registry.process.pid, "VmHWM") / size
            registry.stop()
            yield figures
