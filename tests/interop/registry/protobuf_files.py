"""Real .proto files, with protoc as the oracle: what it compiles is accepted, as text and as a descriptor, with one canonical text, from
which it compiles the same descriptor. The built-in imports equal the real files.
Usage: protobuf_files.py JUDGE [IMPORT_ROOT]…  Without roots it takes the files that Debian's packages have installed."""
import base64
import pathlib
import subprocess
import sys
import tempfile

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from harness.clients.protobuf_judge import Judge, Refused
from harness.kafka_servers import Checks

SYSTEM = pathlib.Path("/usr/include")
DESCRIPTOR = "google/protobuf/descriptor.proto"


def compiled(name, roots):
    """The descriptors of the file's imports and, last, of the file. None if protoc refuses it."""
    done = subprocess.run(["protoc", *[f"-I{root}" for root in roots], "--include_imports", "-o/dev/stdout", name],
                          capture_output=True, check=False)
    return list(descriptor_pb2.FileDescriptorSet.FromString(done.stdout).file) if done.returncode == 0 else None


def comparable(files):
    """The last file with its custom options decoded, so that their order on the wire does not matter, and without empty options."""
    pool = descriptor_pool.DescriptorPool()
    if all(file.name != DESCRIPTOR for file in files):
        pool.AddSerializedFile(descriptor_pb2.DESCRIPTOR.serialized_pb)
    for file in files:
        pool.AddSerializedFile(file.SerializeToString())
    file_class = message_factory.GetMessageClass(pool.FindMessageTypeByName("google.protobuf.FileDescriptorProto"))
    file = file_class.FromString(files[-1].SerializeToString())
    for method in [method for service in file.service for method in service.method if not method.options.ByteSize()]:
        method.ClearField("options")
    return str(file)


def fault_of(judge, name, roots):
    def text_of(path):
        return next(root / path for root in roots if (root / path).exists()).read_bytes()

    files = compiled(name, roots)
    if files is None:
        try:
            judge.parse(text_of(name))
        except Refused as refusal:
            print(f"protoc refuses {name} too: {refusal}")
            return None
        return "it is accepted, although protoc refuses it"
    texts = [(file.name, text_of(file.name)) for file in files[:-1] if file.name != DESCRIPTOR]
    descriptors = [(file.name, base64.b64encode(file.SerializeToString())) for file in files[:-1] if file.name != DESCRIPTOR]
    canonical, normalized, serialized = judge.parse(text_of(name), texts)
    others = [judge.parse(base64.b64encode(files[-1].SerializeToString()), descriptors), judge.parse(serialized, texts),
              judge.parse(canonical, texts)]
    if any(other[:2] != [canonical, normalized] for other in others) or judge.parse(normalized, texts)[1] != normalized:
        return "its forms have different canonical or normalized texts"
    with tempfile.TemporaryDirectory(prefix="protobuf-") as folder:
        path = pathlib.Path(folder, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(canonical)
        again = compiled(name, [folder, *roots])
    if again is None or comparable(again) != comparable(files):
        return "protoc compiles another descriptor from the canonical text"
    return None


def built_in_fault(judge, name, roots):
    """Compares the real file with the built-in one in both directions, through a message that has a field of each type."""
    file = compiled(name, roots)[-1]
    fields = "".join(f"optional .{file.package}.{one.name} f{number} = {number};"
                     for number, one in enumerate([*file.message_type, *file.enum_type], 1))
    user = f'import "{name}"; message User {{ {fields} }}'
    judge.parse(user)
    real = judge.parse(base64.b64encode(file.SerializeToString()))[0] + f"message User {{ {fields} }}"
    user = f"package {file.package}; {user}"
    return judge.incompatibilities(user, real) + judge.incompatibilities(real, user)


def main():
    checks = Checks("protobuf_files")
    given = [pathlib.Path(root) for root in sys.argv[2:]]
    roots = [*given, SYSTEM]
    paths = [(root, path) for root in given for path in root.rglob("*.proto")]
    paths = paths or [(SYSTEM, path) for path in SYSTEM.glob("google/protobuf/**/*.proto")]
    with Judge(sys.argv[1]) as judge:
        for root, path in sorted(paths):
            name = str(path.relative_to(root))
            try:
                fault = fault_of(judge, name, roots)
                if name.startswith("google/type/") or (SYSTEM / name).exists() and "compiler" not in name and name != DESCRIPTOR:
                    fault = fault or built_in_fault(judge, name, roots)
            except Refused as refusal:
                fault = f"refused: {refusal}"
            checks.check(name, not fault, fault)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
