"""Protobuf schemas at and past the limits, and damaged ones, under a cap on memory, stack and CPU time.
Usage: protobuf_limits.py JUDGE [DAMAGED_SCHEMAS]"""
import base64
import pathlib
import random
import sys

from google.protobuf import descriptor_pb2
from harness.clients.protobuf_judge import Judge, Refused
from harness.kafka_servers import Checks

CAPS = ["prlimit", f"--as={512 << 20}", f"--stack={8 << 20}"]
CORPUS = pathlib.Path(__file__).resolve().parents[2] / "fuzz/corpus/protobuf_schema"
OPTION = 'import "google/protobuf/descriptor.proto"; extend google.protobuf.FileOptions { repeated M0 o = 5000; }'


def fields(count, type_name="bool"):
    return "".join(f"optional {type_name} f{n} = {20000 + n};" for n in range(count))


def chain(count):
    return "".join(f"message M{n} {{ optional M{(n + 1) % count} m = 1; }}" for n in range(count))


def descriptor(change):
    file = descriptor_pb2.FileDescriptorProto()
    change(file)
    return base64.b64encode(file.SerializeToString())


def nest(file):
    message = file.message_type.add(name="M")
    for _ in range(90):
        message = message.nested_type.add(name="M")


def group_of_itself(file):
    file.message_type.add(name="M").field.add(name="m", number=1, label=1, type=10, type_name=".M")


def cases():
    """What it is, the text, its references, and a part of the refusal or None."""
    imports = [(f"f{n}", f'import "f{n + 1}";') for n in range(200)]
    yield "nested messages", "message M {" * 100_000, [], "deeper than"
    yield "a nested option", OPTION + chain(1) + "option (o) = {" + "m <" * 100_000 + "};", [], "deeper than"
    yield "a nested descriptor", descriptor(nest), [], "recursion limit"
    yield "a group of its own type", descriptor(group_of_itself), [], "cannot express"
    yield "a descriptor of empty messages", base64.b64encode(b"\x22\x00" * 1_048_000), [], "declarations"
    yield "a large descriptor", base64.b64encode(b"\x22\x00" * 1_100_000), [], "the limit is"
    yield "a large text", " " * (9 << 20), [], "the limit is"
    yield "many tokens", ";" * 600_000, [], "tokens"
    yield "many fields", f"message M {{ {fields(80_000)} }}", [], None
    yield "many deep fields", "message M {" * 30 + fields(80_000) + "}" * 30, [], "tokens"
    yield "many deep ranges", "message M {" * 60 + "reserved 1" + ",1" * 240_000 + ";" + "}" * 60, [], "tokens"
    yield "many ranges", "message M {" * 3 + "reserved 1" + ",1" * 240_000 + ";" + "}" * 3, [], "declarations"
    yield "a long name", f"message {'M' * 100_000} {{ {fields(20_000)} }}", [], "longer than"
    yield "long type names", f"package {'p' * 480}; message M {{ {fields(50_000, 'M')} }}", [], "canonical text"
    yield "the longest chain of types in an option", OPTION + chain(9_990) + "option (o) = {};", [], None
    yield "a longer one", OPTION + chain(30_000) + "option (o) = {};", [], "messages"
    yield "overlapping ranges", "message M { reserved 1" + ", 1" * 1_400 + "; }", [], "overlaps"
    yield "more of them", "message M { reserved 1" + ", 1" * 50_000 + "; }", [], "pairs"
    yield "copied options", "message M { extensions 1" + ", 1" * 50_000 + f' [(o) = "{"x" * 10**6}"]; }}', [], "more than"
    yield "many options", OPTION + chain(1) + "option (o) = {};" * 50_000, [], "pairs"
    wide = f"{OPTION} message M0 {{ repeated M0 m = 1; {fields(10_000, 'string')} }}"
    yield "a wide option", wide + "option (o) = {" + "m{}" * 200 + "};", [], None
    yield "a wider one", wide + "option (o) = {" + "m{}" * 100_000 + "};", [], "bytes of options"
    yield "a chain of imports", 'import "f0";', imports, "chain of imports"
    yield "many imports", "".join(f'import "f{n}";' for n in range(2000)), [(f"f{n}", ";") for n in range(2000)], "files"


def refusal_of(judge, text, references=()):
    try:
        judge.parse(text, references)
    except Refused as refusal:
        return str(refusal)
    return None


def damaged(rng, data):
    data = bytearray(data)
    for _ in range(rng.randint(1, 2)):
        place = rng.randrange(len(data))
        data[place] = rng.choice([rng.randrange(20), rng.choice(data), data[place] ^ 1 << rng.randrange(8)])
    return bytes(data)


def main():
    checks = Checks("protobuf_limits")
    for what, text, references, wanted in cases():
        with Judge(*CAPS, "--cpu=10", sys.argv[1]) as judge:
            refusal = refusal_of(judge, text, references)
        checks.check(what, refusal is None if wanted is None else wanted in (refusal or ""), refusal)
    rng, accepted, changed = random.Random(1), 0, []
    corpus = [(path.name, path.read_bytes()) for path in sorted(CORPUS.iterdir())]
    with Judge(*CAPS, "--cpu=300", sys.argv[1]) as judge:
        for _ in range(int(sys.argv[2]) if len(sys.argv) > 2 else 40_000):
            name, data = rng.choice(corpus)
            text = base64.b64encode(damaged(rng, data)) if name.endswith("descriptor") else damaged(rng, data)
            try:
                forms = judge.parse(text)
            except Refused:
                continue
            accepted += 1
            if judge.parse(forms[2]) != forms or judge.parse(forms[1])[1] != forms[1]:
                changed.append(text)
    checks.check(f"the {accepted} damaged schemas that are valid keep their texts", accepted and not changed, changed[:1])
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
