#!/usr/bin/env python3
"""Checks the commands of the manual that no test can run: the `bash` blocks, and commands in the text. It runs none of them.

A block must pass `bash -n`. Each option of one of our programs must be in its --help, and each target of make in the Makefile.

Usage: commands.py BIN_DIRECTORY [ROOT]. Prints one line per fault and exits with status 1 if there is any.
"""
import functools
import os
import pathlib
import re
import subprocess
import sys
import textwrap

import links

BASH_BLOCK = re.compile(r"^ *```bash\n(.*?)^ *``` *$", re.MULTILINE | re.DOTALL)
HERE_DOCUMENT = re.compile(r"(<<-?['\"]?(\w+)['\"]?[^\n]*\n).*?^\s*\2$", re.MULTILINE | re.DOTALL)
TOKEN = re.compile(r"""#.*|[;&|()\n]|(?:'[^']*'|"(?:\\[\s\S]|[^"\\])*"|\\.|[<>]&|[^\s;&|()'"\\])+""")
BEFORE_PROGRAM = re.compile(r"if|then|elif|else|while|until|do|!|\{|sudo|time|exec|\w+=.*", re.DOTALL)
OUR_NAME = re.compile(r"(?:kafka-|zookeeper-|zk)[\w-]+\.sh|millrace(?:-broker|-coordinator|-operator)?|kubectl-millrace"
                      r"|kafka-[\w-]+-console-(?:consumer|producer)")
APACHE_HOMES = ("$KAFKA/", "$ZOOKEEPER/")
OPTION = re.compile(r"--?[A-Za-z][\w.-]*")
# These take a command after their own options. --help does not list the options of that command.
TAKES_COMMAND = {"zkCli", "zk", "zookeeper-shell", "kafka-run-class"}


def simple_commands(script):
    """Yields the words of each command, also of those in $(...). The words keep their quotes."""
    nested = [[]]
    for token in TOKEN.findall(HERE_DOCUMENT.sub(r"\1", script).replace("\\\n", "") + "\n"):
        if token == "(":
            nested.append([])
        elif token == ")" and len(nested) > 1:
            yield nested.pop()
        elif token in (";", "&", "|", ")", "\n"):
            yield nested[-1]
            nested[-1] = []
        elif not token.startswith("#"):
            nested[-1].append(token)
            if quoted := re.search(r'"[^"]*?\$\((.*)\)', token):
                yield from simple_commands(quoted[1])


def calls(script, shorthands):
    """Yields each program with its arguments. `shorthands` collects the variables and one-line functions that stand for a command."""
    for words in simple_commands(script):
        function = words[0] if words[1:2] == ["{"] else None
        if function:
            words = words[2:]
        elif len(words) == 1 and (variable := re.fullmatch(r"(\w+)=([\"'])(.*)\2", words[0], re.DOTALL)):
            shorthands["$" + variable[1]] = variable[3].split()
        words = [part for word in words for part in (shorthands.get(word, [word]) if word.startswith("$") else [word])]
        if words[:2] == ["kubectl", "exec"] and "--" in words:
            words = words[words.index("--") + 1:]
        while words and BEFORE_PROGRAM.fullmatch(words[0]):
            words = words[1:]
        if words:
            words = shorthands.get(words[0], words[:1]) + words[1:]
            if function:
                shorthands[function] = words
            yield [word.strip("\"'") for word in words]


class Checker:
    def __init__(self, binaries, root):
        self.binaries = binaries
        self.targets = set(re.findall(r"(?m)^([\w-]+):", (root / "Makefile").read_text()))
        self.help = functools.cache(self.read_help)
        listed = re.findall(r"(?m)^  ([\w-]+)(?:, (\w+))?  ", self.help("millrace", "help", "all"))
        self.subcommands = {name for names in listed for name in names if name}

    def read_help(self, program, *subcommand):
        """Returns an empty text for the tools that exist only to say that they are not supported."""
        done = subprocess.run([self.binaries / program, *subcommand, "--help"], stdin=subprocess.DEVNULL, capture_output=True,
                              encoding="utf-8", env={"PATH": os.defpath}, timeout=20)
        return done.stdout if done.returncode == 0 else ""

    def options(self, program):
        """Maps each option to whether it takes a value. An option that only a description or an example mentions does not count."""
        text = self.help(*program)
        found = {name: True for usage in re.findall(r"(?m)^Usage: .*", text) for name in re.findall(r"\[(--[\w-]+) \w", usage)}
        for names, value in re.findall(r"(?m)^  (-[\w.-]+(?:, ?-[\w.-]+)*)( \S)?", text):
            found |= dict.fromkeys(OPTION.findall(names), bool(value))
        if not program[0].startswith("millrace-"):  # Like Java's, the tools accept -server for --server. The servers do not.
            found |= {name[1:]: value for name, value in found.items() if name.startswith("--")}
        return found

    def option_faults(self, program, arguments):
        name = program[-1].removesuffix(".sh")
        # docker-entrypoint would run --help as a program.
        if name == "docker-entrypoint" or not any(OPTION.match(word) for word in arguments):
            return
        known, words = self.options(program), iter(arguments)
        for word in words:
            if option := OPTION.match(word):
                if option[0] not in known:
                    yield f"{' '.join(program)} --help has no option {option[0]}"
                elif known[option[0]] and word == option[0]:
                    next(words, None)
            elif name in TAKES_COMMAND:
                return

    def call_faults(self, words):
        if words[:2] == ["kubectl", "millrace"]:
            words = ["kubectl-millrace", *words[2:]]
        name, arguments = os.path.basename(words[0]), words[1:]
        if name == "make":
            targets = [word for word in arguments if re.fullmatch(r"[a-z][\w-]*", word)]
            yield from (f"the Makefile has no target {target}" for target in targets if target not in self.targets)
        elif not OUR_NAME.fullmatch(name) or words[0].startswith(APACHE_HOMES):
            return
        elif not (self.binaries / name).exists():
            yield f"there is no program {name}"
        elif name != "millrace" or not arguments:
            yield from self.option_faults([name], arguments)
        elif arguments[0] in self.subcommands:
            count = 2 if self.help(name, arguments[0]).startswith("Actions:") else 1
            yield from self.option_faults([name, *arguments[:count]], arguments[count:])
        elif arguments[0] not in ("help", "--help", "--version") and not arguments[0].isupper():
            yield f"millrace --help has no command {arguments[0]}"

    def page_faults(self, text):
        """Yields each fault with the line at which its block or its code span begins."""
        shorthands = {}
        for block in BASH_BLOCK.finditer(text):
            line, script = text.count("\n", 0, block.start()) + 1, textwrap.dedent(block[1])
            # An unterminated here-document is only a warning, so any message counts.
            if message := subprocess.run(["bash", "-n"], input=script, capture_output=True, encoding="utf-8", timeout=20).stderr:
                yield line, message.splitlines()[0]
            yield from ((line, fault) for words in calls(script, shorthands) for fault in self.call_faults(words))
        prose = links.blank(links.FENCED, text)
        for span in links.CODE_SPAN.finditer(prose):
            for words in calls(span[0].strip("`"), {}):
                if len(words) > 1:
                    yield from ((prose.count("\n", 0, span.start()) + 1, fault) for fault in self.call_faults(words))


def check_faults_are_found(checker):
    """Each of these blocks has exactly one fault."""
    for script, wanted in (
            ("if true; then", "syntax error"),
            ("cat <<EOF", "here-document"),
            ("sudo make instal PREFIX=/opt", "no target instal"),
            ("kafka-topic.sh --list", "no program kafka-topic.sh"),
            ("millrace rebalanse", "no command rebalanse"),
            ("millrace rebalance --throttle -1 \\\n  --exec # --comment", "no option --exec"),
            ("millrace-broker -check-config FILE", "no option -check-config"),
            ("kubectl millrace why -n shop --all", "no option --all"),
            ("kubectl exec POD -- kafka-topics.sh --lst", "no option --lst"),
            ("zkCli.sh -server zk1:2181 -time=1 reconfig -add 4", "no option -time"),
            ('until [ -z "$($MILLRACE/bin/kafka-topics.sh --urp)" ]; do sleep 1; done', "no option --urp"),
            ("kafka-topics.sh --topic $(cat name) --lst 2>&1 | grep -v x", "no option --lst"),
            ('acls="kafka-acls.sh --force"\n$acls --ad', "no option --ad"),
            ('configs() { kafka-configs.sh --all "$@"; }\nconfigs --show', "no option --show")):
        found = [fault for _, fault in checker.page_faults(f"```bash\n{script}\n```\n")]
        assert len(found) == 1 and wanted in found[0], f"{script!r} should have the fault {wanted!r}, and has {found}"
    assert list(checker.page_faults("Text.\nRun `make tests`.")) == [(2, "the Makefile has no target tests")]


def main():
    root = pathlib.Path(sys.argv[2]).resolve() if len(sys.argv) > 2 else pathlib.Path(__file__).resolve().parents[2]
    checker = Checker(pathlib.Path(sys.argv[1]).resolve(), root)
    check_faults_are_found(checker)
    found = [f"{path.relative_to(root)}:{line}: {fault}"
             for path, text in links.text_files(root) if path.suffix == ".md" for line, fault in checker.page_faults(text)]
    for fault in dict.fromkeys(found):
        print(fault)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
