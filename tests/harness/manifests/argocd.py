"""Runs the health checks of examples/argocd/health.yaml as Argo CD does: with Lua 5.1, the object in `obj`, and no string library."""
import subprocess

import yaml

from harness.paths import ROOT

PATCH = ROOT / "examples" / "argocd" / "health.yaml"
SCRIPTS = {key.removeprefix("resource.customizations.health.millrace.dev_"): script
           for key, script in yaml.safe_load(PATCH.read_text())["data"].items()}


def lua_of(value):
    if isinstance(value, dict):
        return "{" + ",".join(f"[{lua_of(key)}]={lua_of(item)}" for key, item in value.items()) + "}"
    if isinstance(value, list):
        return "{" + ",".join(map(lua_of, value)) + "}"
    if isinstance(value, str):
        return '"' + "".join(f"\\{byte:03d}" for byte in value.encode()) + '"'
    return "nil" if value is None else str(value).lower()


def health_of(resource):
    """Returns the status and the message."""
    program = f"""
        getmetatable("").__index = nil
        local check = assert(loadstring({lua_of(SCRIPTS[resource["kind"]])}))
        local health = setfenv(check, {{obj = {lua_of(resource)}, ipairs = ipairs, pairs = pairs, table = table}})()
        io.write(health.status, " ", health.message or "")"""
    done = subprocess.run(["lua5.1", "-"], input=program, text=True, capture_output=True, timeout=30, check=False)
    assert done.returncode == 0, done.stderr
    return tuple(done.stdout.split(" ", 1))
