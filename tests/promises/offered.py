#!/usr/bin/env python3
"""Every name that an earlier release offered is still offered, and every name that is offered is in the list.

Usage: offered.py BIN_DIRECTORY                      compares with offered.txt
       offered.py BIN_DIRECTORY --record CHECKOUT    adds what these programs and the chart of that checkout offer to offered.txt

The names are those of tools, options, settings, routes, metrics, alerts, chart values and resource fields. They are read from the
programs' help, from running servers, from the chart, and from docs/reference, which the test docs/reference keeps complete.
"""
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import urllib.error
import urllib.request

import yaml

from harness.cluster_life import is_ready
from harness.free_port import free_port
from harness.kafka_servers import Broker, Checks
from harness.waiting import holds_within
from harness.zk_servers import Server

HERE = pathlib.Path(__file__).resolve().parent
LIST = HERE / "offered.txt"
OPTION = re.compile(r"(?<![\w-])--?[A-Za-z][\w.-]*\w")
# A server has no list of its routes, so each of these is tried.
ROUTES = ["/commands", "/commands/config",
          *re.findall(r"(?m)^\| `[A-Z]+ (/\S*)`", (HERE.parents[1] / "docs/reference/admin-api.md").read_text())]


def output_of(*command):
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=20)
    return done.stdout + done.stderr


def options_in(text):
    """Options in the usage line of a help text and at the beginning of its lines. The descriptions may name options of other programs."""
    heads = re.findall(r"^ {1,8}(-.*?)(?:  |$)", text, re.MULTILINE) + re.findall(r"^Usage: \S+(.*)", text, re.MULTILINE)
    return {option for head in heads for option in OPTION.findall(head)}


def of_programs(binaries):
    for program in sorted(binaries.iterdir()):
        if program.suffix != ".debug":
            yield f"tool {program.name}"
    overview = (output_of(binaries / "millrace", "help", "all") + output_of(binaries / "millrace", "--help")).partition("Commands:\n")[2]
    overview = overview.partition("\n\n")[0]  # Releases before 0.7.0 have this list in --help.
    for name, alias in re.findall(r"^  ([\w-]+)(?:, (\w+)(?= {2}))?", overview, re.MULTILINE):
        yield from (f"command {word}" for word in (name, alias) if word)
        text = output_of(binaries / "millrace", name, "--help")
        yield from (f"option {name} {option}" for option in options_in(text))
        for verb in re.findall(r"(?m)^  ([\w-]+)", text.partition("\n\n")[0]) if text.startswith("Actions:") else ():
            yield from (f"option {name} {verb} {option}" for option in options_in(output_of(binaries / "millrace", name, verb, "--help")))
    for server in ("millrace-coordinator", "millrace-broker", "millrace-operator"):
        yield from (f"option {server} {option}" for option in options_in(output_of(binaries / server, "--help")))
    for server in ("millrace-coordinator", "millrace-broker"):
        keys = re.findall(r"^([\w.*<>-]+)\s", output_of(binaries / server, "--help-config"), re.MULTILINE)
        yield from (f"setting {server} {key}" for key in keys)


def page(port, path):
    """None if nothing listens or the server has no such route. ZooKeeper reports an unknown command with status 200."""
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=10) as answer:
            text = answer.read().decode()
        return None if "Unknown command" in text else text
    except urllib.error.HTTPError as error:
        return None if error.code == 404 else ""
    except OSError:
        return None


def of_admin_port(server, port):
    yield from (f"route {server} {path}" for path in ROUTES if page(port, path) is not None)
    yield from (f"route {server} {path}" for path in re.findall(r'href="([^"]+)"', page(port, "/commands") or ""))
    metrics = page(port, "/metrics")
    names = re.findall(r"^# TYPE (\S+)", metrics, re.MULTILINE) + re.findall(r"^[A-Za-z_][\w:]*", metrics, re.MULTILINE)
    yield from (f"metric {server} {name}" for name in names)


def of_servers(binaries, scratch):
    port = free_port()
    coordinator = Server([binaries / "millrace-coordinator"], scratch / "coordinator", scratch / "coordinator/data",
                         ["admin.enableServer=true", "admin.serverAddress=127.0.0.1", f"admin.serverPort={port}"])
    broker = Broker([binaries / "millrace-broker"], scratch / "broker", coordinator.address)
    try:
        coordinator.start()
        broker.start()
        subprocess.run(["kcat", "-b", broker.address, "-P", "-t", "t"], input=b"one\n", check=True, timeout=20)
        subprocess.run(["kcat", "-b", broker.address, "-G", "g", "-X", "auto.offset.reset=earliest", "-e", "-q", "t"],
                       stdout=subprocess.DEVNULL, check=True, timeout=20)
        yield from of_admin_port("coordinator", port)
        yield from of_admin_port("broker", broker.admin_port)
    finally:
        broker.kill()
        coordinator.kill()


def of_operator(binaries, checkout, scratch):
    port = free_port()
    command = [binaries / "millrace-operator", "--admin", f"127.0.0.1:{port}", "--local", scratch / "operator",
               "--apply", checkout / "examples/quickstart.yaml"]

    def is_quickstart_ready():
        api_port = re.findall(r"http://\S+:(\d+)", (scratch / "operator/kubeconfig").read_text())[0]
        return all(is_ready(json.loads(page(api_port, f"/apis/millrace.dev/v1alpha1/namespaces/default/{kind}/demo") or "{}"))
                   for kind in ("kafkaclusters", "kafkatopics"))

    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as operator:
        try:
            assert holds_within(is_quickstart_ready, 30, 0.1, ignore=(FileNotFoundError, IndexError)), "the quickstart is not ready"
            yield from of_admin_port("operator", port)
        finally:
            operator.terminate()


def paths_in(schema, path):
    """The fields of a JSON schema and the values of its enumerations, at any depth."""
    yield from (f"{path}={value}" for value in schema.get("enum", []))
    if schema.get("x-kubernetes-preserve-unknown-fields"):
        return  # The properties of an open map are the keys that it rejects.
    for name, inner in schema.get("properties", {}).items():
        yield f"{path}.{name}"
        yield from paths_in(inner, f"{path}.{name}")
    for key, mark in (("items", "[]"), ("additionalProperties", ".*")):
        if isinstance(schema.get(key), dict):
            yield from paths_in(schema[key], path + mark)


def of_chart(chart):
    yield from (f"value {path}" for path in paths_in(json.loads((chart / "values.schema.json").read_text()), ""))
    for definition in filter(None, yaml.safe_load_all((chart / "files/crds.yaml").read_text())):
        names = definition["spec"]["names"]
        yield from (f"resource {name}" for name in (names["kind"], names["plural"], *names.get("shortNames", [])))
        for version in definition["spec"]["versions"]:
            yield from (f"field {version['name']} {path}" for path in paths_in(version["schema"]["openAPIV3Schema"], names["kind"]))
    for rules in chart.glob("files/alerts.yaml"):
        yield from (f"alert {name}" for name in re.findall(r"alert: (\w+)", rules.read_text()))


def of_reference(checkout):
    """The reference also has the metrics that appear only with a feature or after an event."""
    text = (checkout / "docs/reference/metrics.md").read_text()
    for server, rows in re.findall(r"(?s)<!-- generated: (\w+) -->(.*?)<!-- end generated -->", text):
        yield from (f"documented-metric {server} {name}" for name in re.findall(r"(?m)^\| `(\w+)`", rows))


def is_listed(line, promised):
    """Some metrics are served only in a slow run. It is enough that the list has them from the reference."""
    return not promised.isdisjoint({line, f"documented-{line}", "documented-" + re.sub(r"_(sum|count|bucket)$", "", line)})


def offered(binaries, checkout):
    with tempfile.TemporaryDirectory() as name:
        scratch = pathlib.Path(name)
        return {*of_programs(binaries), *of_servers(binaries, scratch), *of_operator(binaries, checkout, scratch),
                *of_chart(checkout / "charts/millrace"), *of_reference(checkout)}


def main():
    binaries = pathlib.Path(sys.argv[1]).resolve()
    promised = set(LIST.read_text().splitlines())
    if sys.argv[2:3] == ["--record"]:
        added = {line for line in offered(binaries, pathlib.Path(sys.argv[3]).resolve()) if not is_listed(line, promised)}
        LIST.write_text("".join(f"{line}\n" for line in sorted(promised | added)))
        return 0
    checks = Checks("offered")
    found = offered(binaries, HERE.parents[1])
    missing = sorted(promised - found)
    for kind in sorted({line.split()[0] for line in promised}):
        gone = [line for line in missing if line.split()[0] == kind]
        checks.check(f"every {kind} is still offered", not gone, "\n  ".join(["", *gone]))
    unlisted = sorted(line for line in found if not is_listed(line, promised))
    checks.check("offered.txt has every name that is offered", not unlisted,
                 "\n  ".join(["raise the version in CMakeLists.txt and run 'make version', which adds these:", *unlisted]))
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
