"""Settings and commands, from `--help-config` and `--help`."""
import pathlib
import re
import sys
from typing import NamedTuple

from reference_parts.inputs import output_of, sources
from reference_parts.markdown_text import code, prose, table

KEY = re.compile(r"(\S+)\n    (.*)\n    (.*?); default: (.*)\n(?:    note: (.*)\n)?")
SHORT_TYPES = {"text": "string", "true or false": "boolean", "an integer of 16 bits": "short", "an integer of 32 bits": "int",
               "an integer of 64 bits": "long", "a number": "double", "a list separated by commas": "list"}
SERVERS = ("millrace-broker", "millrace-coordinator", "millrace-operator")
# This command runs its arguments as a program, so it has no --help. The page describes it by hand.
WITHOUT_HELP = "docker-entrypoint"


class Key(NamedTuple):
    name: str
    description: str
    type: str
    default: str
    note: str  # Only keys that are refused or have no effect have a note.

    def default_cell(self) -> str:
        return {"unset": "", "": "empty"}.get(self.default, code(self.default))


def read_keys(program: pathlib.Path) -> list[Key]:
    text = output_of(program, "--help-config")
    if rest := KEY.sub("", text):
        sys.exit(f"{__file__} cannot parse this output of {program.name} --help-config:\n{rest}")
    return sorted((Key(*fields) for fields in KEY.findall(text)), key=lambda key: key.name.lower())


def key_table(keys: list[Key]) -> str:
    return table(("Key", "Type", "Default", "Description"),
                 [(code(key.name), SHORT_TYPES.get(key.type, key.type), key.default_cell(), prose(key.description)) for key in keys])


def settings(keys: list[Key], refused: set[str]) -> dict[str, str]:
    """--help-config does not say whether a key with a note is refused or ignored, so the caller finds that in the source."""
    if not refused or not refused <= {key.name for key in keys if key.note}:
        sys.exit(f"{__file__} misreads which keys the source declares as refused: {sorted(refused)}")
    ignored: dict[str, list[str]] = {}
    for key in keys:
        if key.note and key.name not in refused:
            ignored.setdefault(key.note, []).append(code(key.name))
    return {"settings": key_table([key for key in keys if not key.note]),
            "refused": table(("Key", "Accepted value", "Reason"),
                             [(code(key.name), key.default_cell(), prose(key.note)) for key in keys if key.name in refused]),
            "without-effect": table(("Keys", "Reason"), [(", ".join(names), prose(note)) for note, names in ignored.items()])}


def broker_settings(binaries: pathlib.Path, root: pathlib.Path) -> dict[str, str]:
    keys = read_keys(binaries / "millrace-broker")
    declarations = [part for text in sources(root, "broker/settings").values() for part in re.split(r"\{\.(?=\w+ = )", text)]
    refused = {match[1] for part in declarations if ".effect = KeyEffect::refused" in part and (match := re.match(r'name = "(.*?)"', part))}
    own = [key for key in keys if key.name.startswith("millrace.")]
    return {"millrace": key_table(own), **settings([key for key in keys if key not in own], refused)}


def coordinator_settings(binaries: pathlib.Path, root: pathlib.Path) -> dict[str, str]:
    text = "".join(sources(root, "coordinator/settings").values())
    return settings(read_keys(binaries / "millrace-coordinator"), set(re.findall(r'\brefused\(\s*"(.*?)"', text)))


def help_section(name: str, text: str) -> str:
    lines = [line.rstrip() for line in text.strip().splitlines()]
    return "\n".join([f"### {name}", "", "```text", *lines, "```"])


def command_help(millrace: pathlib.Path, name: str) -> str:
    """A command with verbs has a help for each. The options that all of them take are shown once."""
    text = output_of(millrace, name, "--help")
    if not text.startswith("Actions:"):
        return text
    actions = text.partition("\n\n")[0]
    verbs = [re.findall(r"(?m)^(?:Usage: |  -).*\n(?: {8}.*\n)*", output_of(millrace, name, verb, "--help"))
             for verb in re.findall(r"(?m)^  ([\w-]+)", actions)]
    shared = [row for row in verbs[0] if all(row in rows for rows in verbs)]
    own = ["".join(row for row in rows if row not in shared) for rows in verbs]
    return "\n".join([actions, "", *own, "Options of all actions:", "".join(shared)])


def commands(binaries: pathlib.Path, root: pathlib.Path) -> dict[str, str]:
    millrace = binaries / "millrace"
    listed = re.findall(r"(?m)^  ([\w-]+)(?:, (\w+))? +(.*)", output_of(millrace, "help", "all"))
    overview = [(f"[`{name}`](#{name.lower()})", alias and code(alias), prose(description)) for name, alias, description in listed]
    missing = re.findall(r'MissingTool\{\s*"(.*?)"', "".join(sources(root, "cli").values()))
    return {"overview": table(("Command", "Short name", "Purpose"), overview),
            "servers": "\n\n".join(help_section(name, output_of(binaries / name, "--help")) for name in SERVERS),
            "commands": "\n\n".join(help_section(name, command_help(millrace, name))
                                    for name, _, _ in listed if name != WITHOUT_HELP),
            "missing": "\n".join(f"- `{name}.sh`" for name in sorted(missing))}
