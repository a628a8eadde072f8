#!/usr/bin/env python3
"""Validates the dashboards against the schema that Grafana publishes. It is skipped (77) if the schema cannot be fetched."""
import copy
import json
import pathlib
import subprocess
import sys

import jsonschema

from harness.manifests.dashboard_panels import BOARDS
from harness.paths import SUPPORT


def main():
    fetched = subprocess.run([SUPPORT / "grafana_schema.sh"], stdout=subprocess.PIPE, text=True, check=False)
    if fetched.returncode != 0:
        return fetched.returncode
    dashboard, stat = (jsonschema.Draft7Validator(json.loads(pathlib.Path(fetched.stdout.strip(), name).read_text()))
                       for name in ("dashboard.json", "stat.json"))
    for board in BOARDS.values():
        dashboard.validate(board)
        for panel in board["panels"]:
            if panel["type"] == "stat":
                stat.validate(panel["options"])
    for field, value in (("threshold", {}), ("mappings", [{"type": "special", "options": {"match": "none", "result": {}}}])):
        spoiled = copy.deepcopy(BOARDS["brokers"])
        spoiled["panels"][0]["fieldConfig"]["defaults"][field] = value
        assert not dashboard.is_valid(spoiled), f"the schema accepts a wrong {field}"
    print(f"dashboards_schema: {len(BOARDS)} dashboards are valid")
    return 0


if __name__ == "__main__":
    sys.exit(main())
