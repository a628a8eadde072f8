#!/usr/bin/env python3
"""Generates pairs of JSON Schemas. For each change that we accept, jsonschema seeks data that the writer allows and the reader
rejects. It may find only what docs/registry/json-schema.md lists: a missing property with a default, and an object in two branches.

Usage: json_schema_oracle.py JSON_SCHEMA_CHECK PAIRS [FIRST_SEED]
"""

import collections
import copy
import json
import random
import subprocess
import sys

import jsonschema

DRAFTS = {
    4: ("http://json-schema.org/draft-04/schema#", jsonschema.Draft4Validator),
    6: ("http://json-schema.org/draft-06/schema#", jsonschema.Draft6Validator),
    7: ("http://json-schema.org/draft-07/schema#", jsonschema.Draft7Validator),
    2019: ("https://json-schema.org/draft/2019-09/schema", jsonschema.Draft201909Validator),
    2020: ("https://json-schema.org/draft/2020-12/schema", jsonschema.Draft202012Validator),
}
NAMES = ["a", "b", "ab", "c"]
PATTERNS = ["^a", "b$", "^.$", "^(?!a)"]
TYPES = ["null", "boolean", "integer", "number", "string", "array", "object"]
SCALARS = [None, True, False, -1, 0, 1, 2, 3, 4, 6, 0.5, 1.5, 2.25, "", "a", "b", "ab", "ba", "abc", "cccc"]
# Python's validator takes True for 1 within lists and objects, so constants have neither there.
CONSTANTS = [*SCALARS, [], [2], [2, 2], ["a", 3], {}, {"a": 2}, {"b": "a", "ab": None}]
THEMES = [
    ["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"],
    ["minLength", "maxLength", "pattern"],
    ["items", "items", "prefixItems", "additionalItems", "minItems", "maxItems", "uniqueItems", "contains", "minContains", "maxContains"],
    ["properties"] * 4 + ["required", "required", "additionalProperties", "additionalProperties", "patternProperties"],
    ["properties", "minProperties", "maxProperties", "propertyNames", "dependencies", "dependentRequired", "dependentSchemas"],
    ["allOf", "anyOf", "anyOf", "oneOf", "oneOf", "not", "if", "then", "else"],
    ["type", "type", "enum", "const", "default", "$ref"],
]
THEME_TYPES = [["integer", "number"], ["string"], ["array"], ["object"], ["object"], TYPES, TYPES]
MAPS = ("properties", "patternProperties", "dependentSchemas", "dependencies", "definitions")
# Debian's version 4.10 of the validator misjudges which properties and items were evaluated.
if not hasattr(jsonschema.validators, "_RefResolver"):
    UNEVALUATED = []
else:
    UNEVALUATED = ["unevaluatedProperties", "unevaluatedItems"]
# It also sorts the surplus items for its message, which fails if their types differ.
for module in ("_validators", "_legacy_validators"):
    if hasattr(jsonschema, module):
        getattr(jsonschema, module).extras_msg = lambda extras: (repr(extras), "were")


class Generator:
    def __init__(self, seed):
        self.random = random.Random(seed)
        self.draft = self.random.choice(list(DRAFTS))
        self.themes = self.random.choices(range(len(THEMES)), k=3)

    def some(self, items, most=2):
        return self.random.sample(items, self.random.randint(1, most))

    def schema(self, depth):
        if self.draft > 4 and self.random.random() < 0.08:
            return self.random.random() < 0.5
        theme = self.random.choice(self.themes) if depth > 0 else self.random.choice([0, 1, 6])
        schema = {"type": self.random.choice(THEME_TYPES[theme])} if self.random.random() < 0.5 else {}
        for _ in range(self.random.randint(0, 3 if depth > 0 else 1)):
            self.set_keyword(schema, self.random.choice(THEMES[theme]), depth - 1)
        if self.draft == 2020 and UNEVALUATED and depth > 0 and self.random.random() < 0.2:
            schema[self.random.choice(UNEVALUATED)] = self.random.random() < 0.3 and self.schema(0)
        return schema

    def set_keyword(self, schema, keyword, depth):
        pick = self.random.choice
        if keyword == "dependencies" and self.draft >= 2019:
            return
        if keyword == "if":
            schema[pick(["then", "else"])] = self.schema(depth)
        makers = {
            "type": lambda: pick([pick(TYPES), self.some(TYPES, 3)]),
            "enum": lambda: self.some(CONSTANTS, 4),
            "const": lambda: pick(CONSTANTS),
            "default": lambda: 0,
            "$ref": lambda: pick(["#", "#/definitions/x", "#/definitions/y"]),
            "minimum maximum": lambda: pick([0, 1, 1.5, 2, 3]),
            "exclusiveMinimum exclusiveMaximum": lambda: pick([True, False] if self.draft == 4 else [0, 1, 1.5, 2, 3]),
            "multipleOf": lambda: pick([0.25, 0.5, 1, 1.5, 2, 3]),
            "pattern": lambda: pick(PATTERNS),
            "uniqueItems": lambda: pick([True, False]),
            "required": lambda: self.some(NAMES),
            "properties dependentSchemas": lambda: {name: self.schema(depth) for name in self.some(NAMES, 3)},
            "patternProperties": lambda: {pattern: self.schema(depth) for pattern in self.some(PATTERNS)},
            "dependentRequired": lambda: {pick(NAMES): self.some(NAMES)},
            "dependencies": lambda: {pick(NAMES): pick([self.some(NAMES), self.schema(depth)])},
            "allOf anyOf oneOf prefixItems": lambda: self.schemas(depth),
            "items": lambda: self.schemas(depth) if self.draft < 2020 and pick([True, False]) else self.schema(depth) or {},
            "additionalProperties additionalItems": lambda: pick([False, self.schema(depth)]),
            "not if then else contains propertyNames": lambda: self.schema(depth),
        }
        maker = next((maker for keywords, maker in makers.items() if keyword in keywords.split()), lambda: pick([0, 1, 2, 3]))
        value = maker()
        # The validator ignores the bounds of contains in draft 2019-09, and fails on "items": true beside additionalItems.
        if not (keyword.endswith("Contains") and self.draft == 2019) and not (keyword == "items" and value is True):
            schema[keyword] = value

    def schemas(self, depth):
        return [self.schema(depth) for _ in range(self.random.randint(1, 3))]

    def change(self, document):
        text = json.dumps(document)
        used = {name: schema for name, schema in document["definitions"].items() if f"/definitions/{name}" in text}
        schema = self.random.choice([document, *list(subschemas({**document, "definitions": used}))[1:]])
        keywords = [keyword for keyword in schema if keyword != "definitions"]
        keyword = self.random.choice(keywords) if keywords else None
        action = self.random.random()
        if keyword is None or action < 0.25:
            self.set_keyword(schema, self.random.choice(THEMES[self.random.choice([*self.themes, 6])]), 1)
        elif action < 0.45:
            del schema[keyword]
        elif action < 0.55:
            moved = {keyword: schema.pop(keyword) for keyword in keywords}
            schema[self.random.choice(["allOf", "anyOf", "oneOf"])] = [moved, *self.schemas(1)[1:]]
        elif keyword in ("anyOf", "oneOf") and action < 0.65:
            schema["anyOf" if keyword == "oneOf" else "oneOf"] = schema.pop(keyword)
        elif keyword in ("allOf", "anyOf", "oneOf", "prefixItems"):
            schema[keyword].insert(self.random.randint(0, len(schema[keyword])), self.schema(1))
        elif keyword == "properties":
            schema[keyword][self.random.choice(NAMES)] = self.schema(1)
        elif keyword not in UNEVALUATED:
            self.set_keyword(schema, keyword, 1)

    def pair(self):
        first = {**as_object(self.schema(3)), "definitions": {"x": self.schema(2), "y": self.schema(1)}}
        second = copy.deepcopy(first)
        for _ in range(self.random.randint(1, 3)):
            self.change(second)
        return (first, second) if self.random.random() < 0.5 else (second, first)

    def value(self, depth):
        kind = self.random.random()
        if depth == 0 or kind < 0.3:
            return self.random.choice(CONSTANTS)
        if kind < (0.75 if 2 in self.themes else 0.4):
            return [self.value(depth - 1) for _ in range(self.random.randint(0, 4))]
        return {name: self.value(depth - 1) for name in self.some([*NAMES, "ac", "bb", "zzz"], 4)}


def as_object(schema):
    return schema if isinstance(schema, dict) else {}


def subschemas(schema):
    if not isinstance(schema, dict):
        return
    yield schema
    for keyword, value in schema.items():
        if keyword not in ("enum", "const", "dependentRequired"):
            for child in value.values() if keyword in MAPS else value if isinstance(value, list) else [value]:
                yield from subschemas(child)


def with_listed_rules(kind, document):
    """A validator that overlooks what the manual lists. Where a subschema is only a test, it stays strict."""
    strict = kind(document)

    def has_default(schema):
        if not isinstance(schema, dict):
            return False
        if "default" in schema:
            return True
        if "$ref" in schema:
            name = schema["$ref"].rpartition("/")[2]
            return has_default(document if name == "#" else document["definitions"][name])
        return len(schema.get("allOf", [])) == 1 and has_default(schema["allOf"][0])

    def required(validator, names, instance, schema):
        needed = [name for name in names if not has_default(schema.get("properties", {}).get(name))]
        return kind.VALIDATORS["required"](validator, needed, instance, schema)

    def one_of(validator, branches, instance, schema):
        errors = list(kind.VALIDATORS["anyOf"](validator, branches, instance, schema))
        matched = sum(strict.evolve(schema=branch).is_valid(instance) for branch in branches)
        yield from errors
        if matched > 1 and not isinstance(instance, dict):
            yield jsonschema.ValidationError("several branches match")

    def condition(validator, test, instance, schema):
        return validator.descend(instance, schema.get("then" if strict.evolve(schema=test).is_valid(instance) else "else", {}))

    def strictly(keyword):
        return lambda _, value, instance, schema: kind.VALIDATORS[keyword](strict, value, instance, schema)

    keywords = {"required": required, "oneOf": one_of, "if": condition}
    keywords |= {keyword: strictly(keyword) for keyword in ("not", "contains", *UNEVALUATED)}
    relaxed = jsonschema.validators.extend(kind, {name: rule for name, rule in keywords.items() if name in kind.VALIDATORS})
    return relaxed(document)


def without_siblings_of_refs(document):
    """Up to draft 7 they have no effect, but the validator forgets that in some versions once it is extended."""
    document = copy.deepcopy(document)
    for schema in list(subschemas(document)):
        if "$ref" in schema:
            for keyword in set(schema) - {"$ref", "definitions", "default"}:
                del schema[keyword]
    return document


def judge(seed, ask):
    """Returns what became of one pair."""
    generator = Generator(seed)
    writer, reader = generator.pair()
    uri, kind = DRAFTS[generator.draft]
    texts = {"writer": json.dumps({"$schema": uri, **writer}), "reader": json.dumps({"$schema": uri, **reader})}
    answer = ask({**texts, "lenient": False, "references": {}})
    if "error" in answer:
        assert "refers to itself" in answer["error"], (seed, answer, texts)
        return "endless"
    assert answer["canonical"] == json.dumps(json.loads(texts["reader"]), separators=(",", ":")), (seed, answer)
    writes, reads = kind(writer), kind(reader)
    written = [value for value in CONSTANTS + [generator.value(1 + count % 3) for count in range(100)] if writes.is_valid(value)]
    broken = [value for value in written if not reads.is_valid(value)]
    if answer["found"]:
        assert not any("(NOT_COMPARABLE)" in reason for reason in answer["found"]), (seed, answer, texts)
        return "refused, and data breaks" if broken else "refused"
    assert not ask({**texts, "lenient": True, "references": {}})["found"], (seed, "LENIENT refuses more", texts)
    if not broken:
        return "accepted" if written else "accepted without data"
    relaxed = with_listed_rules(kind, without_siblings_of_refs(reader) if generator.draft <= 7 else reader)
    for value in broken:
        if not relaxed.is_valid(value):
            print(f"seed {seed}: the reader rejects {json.dumps(value)}\n  writer {texts['writer']}\n  reader {texts['reader']}")
            return "wrong"
    return "accepted by a listed rule"


def main():
    pairs, first = int(sys.argv[2]), int(sys.argv[3]) if len(sys.argv) > 3 else 1
    with subprocess.Popen([sys.argv[1]], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as checker:

        def ask(request):
            print(json.dumps(request), file=checker.stdin, flush=True)
            return json.loads(checker.stdout.readline())

        counts = collections.Counter(judge(seed, ask) for seed in range(first, first + pairs))
    print(dict(counts))
    assert counts["wrong"] == 0
    assert min(counts["accepted"], counts["refused, and data breaks"]) > pairs // 10, "the pairs test too little"
    assert counts["refused, and data breaks"] > 2 * counts["refused"], "we refuse too much, or the data finds too little"


if __name__ == "__main__":
    main()
