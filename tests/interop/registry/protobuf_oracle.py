"""Generates pairs of Protobuf schemas. If the registry accepts the change, Python's own decoder has to read the writer's data with the
reader's schema and find the same values, apart from the rules that docs/registry/protobuf.md lists.
Usage: protobuf_oracle.py JUDGE [PAIRS [FIRST_SEED]]"""
import base64
import collections
import copy
import dataclasses
import os
import pathlib
import random
import re
import sys

os.environ["PROTOCOL_BUFFERS_PYTHON_IMPLEMENTATION"] = "python"  # the other one is libprotobuf again

from google.protobuf import descriptor_pool, message, message_factory
from harness.clients.protobuf_judge import Judge, Refused
from harness.kafka_servers import Checks

PAGE = pathlib.Path(__file__).resolve().parents[3] / "docs/registry/protobuf.md"
SIGNED32, UNSIGNED32 = [1, -1, 2**31 - 1], [1, 2**32 - 1]
SIGNED64, UNSIGNED64 = [1, -1, 2**40], [1, 2**64 - 1]
KEYS = {"int32": SIGNED32, "sint32": SIGNED32, "sfixed32": SIGNED32, "uint32": UNSIGNED32, "fixed32": UNSIGNED32, "int64": SIGNED64,
        "sint64": SIGNED64, "sfixed64": SIGNED64, "uint64": UNSIGNED64, "fixed64": UNSIGNED64, "bool": [True], "string": ["a", "é"]}
VALUES = KEYS | {"bytes": [b"a", b"\xff"], "float": [1.5], "double": [-2.5], "E": [1, 2], "F": [1]}
MESSAGES = ["A", "B", "C"]
TYPES = [*VALUES, *MESSAGES, *MESSAGES]


@dataclasses.dataclass
class Field:
    name: str
    type: str
    form: str  # a label, "plain", "map KEY" or "oneof NAME"


@dataclasses.dataclass
class Model:
    syntax: str
    messages: dict  # by name: the fields by number

    def text(self):
        lines = [f'syntax = "{self.syntax}"; enum E {{ E0 = 0; E1 = 1; E2 = 2; }} enum F {{ F0 = 0; F1 = 1; }}']
        for name, fields in self.messages.items():
            oneofs = collections.defaultdict(str)
            lines.append(f"message {name} {{")
            for number, field in fields.items():
                tail = f"{field.name} = {number};"
                if field.form.startswith("oneof"):
                    oneofs[field.form] += f" {field.type} {tail}"
                elif field.form.startswith("map"):
                    lines.append(f"map<{field.form[4:]}, {field.type}> {tail}")
                else:
                    label = {("proto2", "plain"): "optional", ("proto3", "plain"): "", ("proto3", "required"): ""}
                    lines.append(f"{label.get((self.syntax, field.form), field.form)} {field.type} {tail}")
            lines += [f"{head} {{{body} }}" for head, body in oneofs.items()] + ["}"]
        return "\n".join(lines)


def any_form(rng):
    return rng.choice(["plain", "plain", "optional", "repeated", "repeated", "required", "oneof o", "oneof o", "oneof p",
                       f"map {rng.choice(list(KEYS))}"])


def any_field(rng, number):
    return Field(f"f{number}", rng.choice(TYPES), any_form(rng))


def pair_of(rng):
    writer = Model(rng.choice(["proto2", "proto3"]),
                   {name: {number: any_field(rng, number) for number in rng.sample(range(1, 7), 4)} for name in MESSAGES})
    reader = copy.deepcopy(writer)
    for _ in range(rng.randint(1, 3)):
        fields, number, change = reader.messages[rng.choice(MESSAGES)], rng.randint(1, 6), rng.randrange(12)
        if change == 0:
            reader.syntax = rng.choice(["proto2", "proto3"])
        elif number not in fields:
            fields[number] = any_field(rng, number)
        elif change == 1:
            del fields[number]
        elif change == 2:
            fields[number].name += "x"
        elif change < 7:
            fields[number].type = rng.choice(TYPES)
        else:
            fields[number].form = any_form(rng)
    return reader, writer


def classes_of(judge, model):
    pool = descriptor_pool.DescriptorPool()
    pool.AddSerializedFile(base64.b64decode(judge.parse(model.text())[2]))
    return {name: message_factory.GetMessageClass(pool.FindMessageTypeByName(name)) for name in MESSAGES}


def fill(rng, record, model, depth):
    for field in model.messages[record.DESCRIPTOR.name].values():
        if (field.form != "required" and rng.random() < 0.3) or (field.type in MESSAGES and depth == 0):
            continue
        for _ in range(2 if field.form == "repeated" else 1):
            place = getattr(record, field.name)
            key = rng.choice(KEYS[field.form[4:]]) if field.form.startswith("map") else None
            if field.type in MESSAGES:
                inner = place[key] if key else place.add() if field.form == "repeated" else place
                inner.SetInParent()
                fill(rng, inner, model, depth - 1)
            elif key:
                place[key] = rng.choice(VALUES[field.type])
            elif field.form == "repeated":
                place.append(rng.choice(VALUES[field.type]))
            else:
                setattr(record, field.name, rng.choice(VALUES[field.type]))


def values_of(field, value):
    """A list of (key, value), in which text is bytes."""
    def plain(one):
        return one.encode() if isinstance(one, str) else one
    if field.form.startswith("map"):
        return [(plain(key), plain(value[key])) for key in value]
    return [(None, plain(one)) for one in (value if field.form == "repeated" else [value])]


def type_excuse(old, new, value):
    """The listed rule by which the reader's type cannot hold this value. Each value in VALUES fits its type."""
    if (old, new) == ("bytes", "string"):
        return "`bytes` to `string`" if value == b"\xff" else None
    if not isinstance(value, int) or new in ("string", "bytes", "float", "double", *MESSAGES):
        return None
    if new in ("E", "F"):
        return None if value in VALUES[new] else "An enum lacks a value"
    bits = 1 if new == "bool" else int(new[-2:])
    low = -2**(bits - 1) if new.startswith(("int", "s")) else 0
    return None if low <= value < low + 2**bits else "Another integer type"


def excuses(record, reader, writer):
    """The listed rules that apply to this very record."""
    for descriptor, value in record.ListFields():
        old = writer.messages[record.DESCRIPTOR.name][descriptor.number]
        new = reader.messages[record.DESCRIPTOR.name].get(descriptor.number)
        if new is None:
            continue
        if old.form == "repeated" and new.form != "repeated":
            yield "`repeated` to a single value"
        for key, one in values_of(old, value):
            yield type_excuse(old.type, new.type, one)
            if key is not None and new.form.startswith("map"):
                yield type_excuse(old.form[4:], new.form[4:], key)
            if old.type in MESSAGES and old.type == new.type:
                yield from excuses(one, reader, writer)


def is_same(read, written, reader, writer):
    if not isinstance(written, message.Message):
        return read == written
    if not isinstance(read, message.Message) or read.DESCRIPTOR.name != written.DESCRIPTOR.name:
        return False
    name = written.DESCRIPTOR.name
    for descriptor, value in written.ListFields():
        new = reader.messages[name].get(descriptor.number)
        if new is None:
            continue
        wanted, found = values_of(writer.messages[name][descriptor.number], value), values_of(new, getattr(read, new.name))
        if [key for key, _ in found] != [key for key, _ in wanted]:
            return False
        if not all(is_same(one, other, reader, writer) for (_, one), (_, other) in zip(found, wanted, strict=True)):
            return False
    return True


def breaks(rng, judge, reader, writer):
    """For each record that the reader gets wrong, a listed rule that explains it, or None."""
    readers, writers = classes_of(judge, reader), classes_of(judge, writer)
    for name in MESSAGES * 3:
        record = writers[name]()
        fill(rng, record, writer, rng.randint(0, 2))
        if not record.IsInitialized():
            continue
        try:
            read = readers[name].FromString(record.SerializeToString())
            is_intact = read.IsInitialized() and is_same(read, record, reader, writer)
        except (message.DecodeError, ValueError, TypeError):
            is_intact = False
        if not is_intact:
            yield next(filter(None, excuses(record, reader, writer)), None)


def main():
    pairs = int(sys.argv[2]) if len(sys.argv) > 2 else 10_000
    first = int(sys.argv[3]) if len(sys.argv) > 3 else 0
    checks = Checks("protobuf_oracle")
    counts, listed, rules, wrong = collections.Counter(), collections.Counter(), collections.Counter(), []
    with Judge(sys.argv[1]) as judge:
        for seed in range(first, first + pairs):
            rng = random.Random(seed)
            reader, writer = pair_of(rng)
            try:
                found = judge.incompatibilities(reader.text(), writer.text())
            except Refused as refusal:
                wrong.append(f"seed {seed}: {refusal}")
                continue
            rules.update(re.findall(r"\(([A-Z_]+)\)$", "\n".join(found), re.MULTILINE))
            counts["refused" if found else "accepted"] += 1
            if found and seed % 4:
                continue
            reasons = set(breaks(rng, judge, reader, writer))
            if found:
                counts["refused, tried"] += 1
                counts["refused, and data breaks"] += None in reasons
            elif None in reasons:
                wrong.append(f"seed {seed}:\n{writer.text()}\nbecomes\n{reader.text()}")
            else:
                listed.update(reasons)
    print(dict(counts), dict(listed), dict(rules), sep="\n")
    checks.check("no accepted change breaks data, apart from the listed rules", not wrong, f"{len(wrong)} do; {wrong[:1]}")
    checks.check("many changes are accepted", counts["accepted"] > pairs // 4)
    checks.check("the decoder notices changes that break data", counts["refused, and data breaks"] > counts["refused, tried"] // 4)
    checks.equal("the manual lists each rule", [rule for rule in [*listed, *rules] if rule not in PAGE.read_text()], [])
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
