#!/usr/bin/env python3
"""Compares very large and very involved JSON Schemas, each pair with 512 MiB of memory, 512 KiB of stack and 8 s of CPU time.

Usage: json_schema_limits.py JSON_SCHEMA_CHECK
"""

import json
import resource
import subprocess
import sys

STEPS, LEVELS, PASSES = "20000000 steps", "400 levels", '"found":[]'
LONG_ID = "http://example.com/" + "x/" * 1000


def ref(name):
    return {"$ref": f"#/definitions/{name}"}


def chain(count, link, end):
    return {**ref(0), "definitions": {**{str(at): link(ref(at + 1)) for at in range(count)}, str(count): end}}


def named(count, schema):
    return {"properties": {str(at): schema for at in range(count)}}


# Each function gives the writer for 0 and the reader for 1.
CASES = {
    "deep properties": (LEVELS, lambda k: chain(20000, lambda inner: {"properties": {"a": inner}}, {"maxLength": 5 + k})),
    "deep choices": (
        LEVELS,
        lambda k: chain(5000, lambda inner: {"anyOf": [{"type": "null"}, {"additionalProperties": inner}]}, {"maxLength": 5 - k}),
    ),
    "many properties": (PASSES, lambda k: named(90000, {"maxLength": 5 + k})),
    "too many properties": ("100000 subschemas", lambda k: named(100000, {})),
    "a long enum": (PASSES, lambda k: {"enum": list(range(400000 + k))}),
    "1,000 constants": (PASSES, lambda k: {"oneOf": [{"const": at} for at in range(1000 + k)]}),
    "40,000 constants": (STEPS, lambda k: {"oneOf": [{"const": at} for at in range(40000 + k)]}),
    "shared parts": (PASSES, lambda k: chain(30, lambda inner: {"allOf": [inner, inner]}, {"maxLength": 5 + k})),
    "shared branches": (STEPS, lambda k: chain(30, lambda inner: {"oneOf": [inner, inner]}, {"minimum": 0}) if k else {"const": 1}),
    "many choices": (STEPS, lambda k: {"allOf": [{"anyOf": [{"required": [f"{i}.{j}"]} for j in range(30 + k)]} for i in range(30)]}),
    "many patterns": (
        STEPS,
        lambda k: {**named(2000 + k, {}), "patternProperties": {f"^a{at}[a-z]{{1,999}}": {"type": "null"} for at in range(2000)}},
    ),
    "too many URIs": ("20000 schemas", lambda k: {"properties": {str(at): {"$id": str(at)} for at in range(20001)}}),
    "a long URI": ("2048 bytes", lambda k: {"$id": LONG_ID * 2}),
    "many references from a long URI": (
        PASSES,
        lambda k: {"$id": LONG_ID, "definitions": {"a": {"$id": "a"}}, **named(90000, {"$ref": "./a"})},
    ),
}


def set_limits():
    for kind, most in ((resource.RLIMIT_AS, 512 << 20), (resource.RLIMIT_STACK, 512 << 10), (resource.RLIMIT_CPU, 8)):
        resource.setrlimit(kind, (most, most))


def main():
    for name, (expected, make) in CASES.items():
        request = json.dumps({"reader": json.dumps(make(1)), "writer": json.dumps(make(0)), "lenient": False, "references": {}})
        done = subprocess.run([sys.argv[1]], input=request, capture_output=True, text=True, preexec_fn=set_limits, check=False)
        assert done.returncode == 0 and expected in done.stdout, (name, done.returncode, done.stdout[-300:])
        print("ok:", name)


if __name__ == "__main__":
    main()
