"""The panels of the dashboards, and what Grafana makes of their expressions and results."""
import json
import re

from harness.manifests.helm_chart import DASHBOARDS

BOARDS = {path.stem.removeprefix("millrace-"): json.loads(path.read_text()) for path in DASHBOARDS}
# $namespace and $cluster by role.
CHOICES = {"coordinator": ("default", "zoo"), "broker": ("default", "demo"), "operator": ("ops", "demo")}


def filled(expression, rate_seconds=300):
    """The expression with the values that Grafana puts in for the variables."""
    namespace, cluster = CHOICES[re.search(r'millrace_role="(\w+)"', expression).group(1)]
    values = {"namespace": namespace, "cluster": cluster, "topic": ".+", "group": ".+", "__rate_interval": f"{rate_seconds}s",
              "__rate_interval_ms": f"{rate_seconds}000"}
    return re.sub(r"\$(\w+)", lambda found: values[found.group(1)], expression)


def find_panel(board, title, kind="stat"):
    panel, = (panel for panel in BOARDS[board]["panels"] if (panel["title"], panel["type"]) == (title, kind))
    return panel


def colour_of(panel, value, state=""):
    """The colour of a stat panel. The value is None without data, and state is the label that names the series."""
    config = panel["fieldConfig"]
    if value is None:
        return next((mapping["options"]["result"]["color"] for mapping in config["defaults"].get("mappings", [])
                     if mapping["type"] == "special" and "null" in mapping["options"]["match"]), "text")
    name = panel["targets"][0].get("legendFormat", "").replace("{{state}}", state)
    for override in config["overrides"]:
        if override["matcher"] == {"id": "byName", "options": name}:
            return override["properties"][0]["value"]["fixedColor"]
    return [step["color"] for step in config["defaults"]["thresholds"]["steps"] if step["value"] is None or step["value"] <= value][-1]
