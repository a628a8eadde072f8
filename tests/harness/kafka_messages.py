"""Kafka's requests and responses as dictionaries, in every version, by the schemas of lib/kafka.

Tagged fields are read only for DescribeBackup and DescribeLinks, and for a request of the load.
"""
import dataclasses
import io
import re
import struct

from harness.kafka_wire import Wire
from harness.paths import ROOT

SCHEMAS = ROOT / "lib/kafka"
NUMBERS = {"bool": "?", "int8": "b", "int16": "h", "uint16": "H", "int32": "i", "uint32": "I", "int64": "q", "float64": "d"}
EMPTY = {"string": "", "bytes": b"", "records": b"", "uuid": bytes(16)}


def version_range(text):
    first, last = re.fullmatch(r"(\d+)(?:-(\d+)|\+)?", text).groups()
    return range(int(first), 1 + int(last or (32767 if text.endswith("+") else first)))


@dataclasses.dataclass
class Field:
    name: str
    type: str
    versions: range = range(32768)
    default: str = None
    is_tagged: bool = False
    tag: int = None
    is_nullable: bool = False
    fields: list = dataclasses.field(default_factory=list)

    @property
    def is_struct(self):
        return self.type[0].isupper()


@dataclasses.dataclass
class Api:
    key: int
    versions: range
    flexible_from: int
    request: list = dataclasses.field(default_factory=list)
    response: list = dataclasses.field(default_factory=list)


def read_field(words, structs):
    field = Field(words[0], words[1])
    field.fields = structs.get(field.type.removeprefix("[]"), field.fields)
    for word in words[2:]:
        if word[0].isdigit():
            field.versions = version_range(word)
        elif word.startswith("default("):
            field.default = word[8:-1]
        elif word.startswith("tag("):
            field.tag = int(word[4:].replace(")", ",").split(",")[0])
        field.is_tagged |= word.startswith("tag(")
        field.is_nullable |= word.startswith("nullable")
    return field


def read_schemas():
    apis = {}
    for file in SCHEMAS.glob("*.schema"):
        structs, open_lists = {}, []
        for line in file.read_text().splitlines():
            words = line.partition("#")[0].split()
            depth = (len(line) - len(line.lstrip())) // 2
            if words and depth > 0:
                field = read_field(words, structs)
                open_lists[depth - 1].append(field)
                open_lists[depth:] = [field.fields]
            elif words and words[0] == "request":
                apis[words[1]] = Api(int(words[2]), version_range(words[4]), 32767 if words[6] == "never" else int(words[6][:-1]))
                open_lists = [apis[words[1]].request]
            elif words:
                open_lists = [apis[words[1]].response if words[0] == "response" else structs.setdefault(words[1], [])]
    return apis


APIS = read_schemas()
# The versions of Kafka 3.9, by API key, for the APIs that Kafka 4 raised.
KEYS = dict(re.findall(r"(?m)^    (\w+) = (\d+),$", (SCHEMAS / "api_key.h").read_text()))
OF_KAFKA_3 = {int(KEYS[name]): int(version)
              for name, version in re.findall(r"\{ApiKey::(\w+), (\d+)\}", (SCHEMAS / "api_key.h").read_text())}


def default_version(name):
    """What our own clients send: the latest version, but that of Kafka 3.9 where Kafka 4 raised it."""
    return OF_KAFKA_3.get(APIS[name].key, APIS[name].versions[-1])


class Codec:
    """Of one version. A field that a request leaves out has its default; one that the version lacks is dropped."""

    def __init__(self, api, version):
        self.version = version
        self.is_flexible = version >= api.flexible_from
        self.reads_tags = api is APIS["DescribeBackup"] or api is APIS["DescribeLinks"]

    def carried(self, fields):
        return [field for field in fields if self.version in field.versions and not field.is_tagged]

    def write_length(self, length, form):
        if not self.is_flexible:
            return struct.pack(">" + form, length)
        return self.write_varint(length + 1)

    def write_varint(self, number):
        return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + self.write_varint(number >> 7)

    def write(self, kind, fields, value):
        if kind in NUMBERS:
            return struct.pack(">" + NUMBERS[kind], value)
        if kind == "uuid":
            return value
        if kind in EMPTY or kind.startswith("[]"):
            value = value.encode() if isinstance(value, str) else value
            length = self.write_length(-1 if value is None else len(value), "h" if kind == "string" else "i")
            return length + (value or b"" if kind in EMPTY else b"".join(self.write(kind[2:], fields, each) for each in value or []))
        parts = [self.write_field(field, value.get(field.name, self.default(field))) for field in self.carried(fields)]
        return b"".join(parts) + self.write_tags(fields, value)

    def write_field(self, field, value):
        if field.is_struct and field.is_nullable:
            return b"\xff" if value is None else b"\1" + self.write(field.type, field.fields, value)
        return self.write(field.type, field.fields, value)

    def write_tags(self, fields, value):
        """value["tags"] is the number and the encoded value of one tagged field, by its name."""
        for field in fields:
            if field.is_tagged and self.version in field.versions and field.name in value.get("tags", {}):
                number, data = value["tags"][field.name]
                return b"\1" + self.write_varint(number) + self.write_varint(len(data)) + data
        return b"\0" * self.is_flexible

    @staticmethod
    def default(field):
        if field.default is not None:
            return {"null": None, "true": True}[field.default] if field.default in ("null", "true") else int(field.default)
        return 0 if field.type in NUMBERS else EMPTY.get(field.type, {} if field.is_struct else [])

    def read_length(self, data, form):
        return self.read_varint(data) - 1 if self.is_flexible else struct.unpack(">" + form, data.read(struct.calcsize(form)))[0]

    def read_varint(self, data):
        byte = data.read(1)[0]
        return byte if byte < 128 else byte & 127 | self.read_varint(data) << 7

    def read_field(self, field, data):
        if field.is_struct and field.is_nullable and data.read(1) == b"\xff":
            return None
        return self.read(field.type, field.fields, data)

    def read(self, kind, fields, data):
        if kind in NUMBERS:
            return struct.unpack(">" + NUMBERS[kind], data.read(struct.calcsize(NUMBERS[kind])))[0]
        if kind == "uuid":
            return data.read(16)
        if kind in EMPTY or kind.startswith("[]"):
            length = self.read_length(data, "h" if kind == "string" else "i")
            if length < 0:
                return None
            if kind in EMPTY:
                return data.read(length).decode() if kind == "string" else data.read(length)
            return [self.read(kind[2:], fields, data) for _ in range(length)]
        value = {field.name: self.read_field(field, data) for field in self.carried(fields)}
        tagged = {field.tag: field for field in fields if field.is_tagged} if self.reads_tags else {}
        value.update((field.name, self.default(field)) for field in tagged.values())
        for _ in range(self.read_varint(data) if self.is_flexible else 0):
            field, encoded = tagged.get(self.read_varint(data)), data.read(self.read_varint(data))
            if field:
                value[field.name] = self.read_field(field, io.BytesIO(encoded))
        return value


class Caller(Wire):
    def call(self, name, version=None, /, **request):
        """The response; without a version, in default_version."""
        api = APIS[name]
        version = default_version(name) if version is None else version
        codec = Codec(api, version)
        codec.reads_tags |= "with_load" in request.get("tags", {})
        answer = self.ask(api.key, version, b"\0" * codec.is_flexible + codec.write("", api.request, request))
        if answer is None:
            raise ConnectionError(f"{name} version {version} closed the connection")
        has_header_tags = codec.is_flexible and name != "ApiVersions"
        return codec.read("", api.response, io.BytesIO(answer[has_header_tags:]))


def values_of(message, name):
    """Of the fields with this name, at any depth."""
    if isinstance(message, list):
        return [value for each in message for value in values_of(each, name)]
    if isinstance(message, dict):
        return ([message[name]] if name in message else []) + values_of(list(message.values()), name)
    return []


def errors_of(response):
    return set(values_of(response, "error_code") + values_of(response, "partition_error_code")) - {0}
