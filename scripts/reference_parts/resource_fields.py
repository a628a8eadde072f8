"""The fields of the custom resources, from `millrace-operator --print-crds`."""
import json
import pathlib
from collections.abc import Iterator
from typing import Any

import yaml  # type: ignore[import-untyped]

from reference_parts.inputs import output_of
from reference_parts.markdown_text import code, escape, prose, table

Json = dict[str, Any]
LIMITS = {"minimum": "at least {}", "maximum": "at most {}", "maxLength": "up to {} characters", "minItems": "{} or more items",
          "maxItems": "up to {} items", "maxProperties": "up to {} entries", "pattern": "matches `{}`"}


def read_definitions(binaries: pathlib.Path) -> list[Json]:
    text = output_of(binaries / "millrace-operator", "--print-crds")
    return [definition["spec"] for definition in yaml.load_all(text, yaml.CSafeLoader) if definition]


def schema_of(definition: Json) -> Json:
    (version,) = definition["versions"]
    schema: Json = version["schema"]["openAPIV3Schema"]
    return schema


def element_of(schema: Json) -> Json:
    """Returns the schema of a list's items or a map's values, or an empty one."""
    return schema.get("items") or schema.get("additionalProperties") or {}


def fields(schema: Json, prefix: str) -> Iterator[tuple[str, Json, bool]]:
    """Yields each field at any depth with its path, its schema, and whether it is required."""
    if schema.get("x-kubernetes-preserve-unknown-fields"):
        return  # The properties of an open map are the keys that it rejects.
    for name, field in schema.get("properties", {}).items():
        yield prefix + name, field, name in schema.get("required", [])
        yield from fields(field, f"{prefix}{name}.")
        yield from fields(element_of(field), prefix + name + ("[]." if "items" in field else ".*."))


def type_of(schema: Json) -> str:
    if element := element_of(schema):
        return f"{'list' if 'items' in schema else 'map'} of {type_of(element)}"
    return str(schema.get("type", "any"))


def literal(value: object) -> str:
    return code(value if isinstance(value, str) and value else json.dumps(value))


def allowed(schema: Json) -> str:
    if "enum" in schema:
        return ", ".join(map(literal, schema["enum"]))
    limits = [text.format(schema[key]) for key, text in LIMITS.items() if key in schema]
    if keys := schema.get("x-kubernetes-list-map-keys"):
        limits.append("unique by " + ", ".join(map(code, keys)))
    if schema.get("x-kubernetes-preserve-unknown-fields") and (keys := schema.get("properties")):
        limits.append("none of the keys " + ", ".join(code(key) for key in keys if key))
    if (element := element_of(schema)) and (each := allowed(element)):
        limits.append(f"each: {each}")
    return "; ".join(limits)


def rules(schema: Json) -> list[tuple[str, str]]:
    """Returns the message and the CEL expression of each validation rule."""
    return [(escape(rule["message"]), code(" ".join(rule["rule"].split())))
            for part in (schema, element_of(schema)) for rule in part.get("x-kubernetes-validations", [])]


def section(definition: Json) -> str:
    names, schema = definition["names"], schema_of(definition)
    kind = names["kind"]
    every = list(fields(schema, ""))
    spec = [(code(path), type_of(field), literal(field["default"]) if "default" in field else "required" if required else "",
             allowed(field), prose(field.get("description", ""))) for path, field, required in every if path.startswith("spec.")]
    status = [(code(path), type_of(field), prose(field.get("description", ""))) for path, field, _ in every if path.startswith("status.")]
    checks = [("the resource", *rule) for rule in rules(schema)]
    checks += [(code(path), *rule) for path, field, _ in every for rule in rules(field)]
    parts = [f"## {kind}", prose(schema["description"]),
             "Names for `kubectl`: " + ", ".join(map(code, [names["plural"], *names.get("shortNames", [])])) + ".",
             f"### {kind} spec", table(("Field", "Type", "Default", "Allowed values", "Description"), spec)]
    if checks:
        parts += [f"### {kind} rules", table(("Applies to", "Message", "Expression"), checks)]
    return "\n\n".join([*parts, f"### {kind} status", table(("Field", "Type", "Description"), status)])


def regions(definitions: list[Json]) -> dict[str, str]:
    kinds = [definition["names"]["kind"] for definition in definitions]
    return {"kinds": "\n".join(f"- [{kind}](#{kind.lower()})" for kind in kinds), "fields": "\n\n".join(map(section, definitions))}


def spec_words(definitions: list[Json]) -> set[str]:
    """Returns the names of the kinds and the values of the enumerations in their specs."""
    words = {definition["names"]["kind"] for definition in definitions}
    for definition in definitions:
        for _, field, _ in fields(schema_of(definition)["properties"]["spec"], ""):
            words.update(field.get("enum", []), element_of(field).get("enum", []))
    return words
