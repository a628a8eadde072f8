"""Runs one command line with Java's tool and with ours, and compares the output and the exit status."""
import re
import subprocess

from harness.cli_runs import BIN

SECONDS = 60
LOGBACK = '<configuration><root level="OFF"/></configuration>'


def run_ours(name, words, stdin):
    done = subprocess.run([BIN / name, *words], input=stdin.encode(), capture_output=True, timeout=SECONDS)
    return done.returncode, done.stdout.decode(), done.stderr.decode()


# What differs between two runs of the same tool.
CHANGING = [(r"TopicId: \S{22}", "TopicId: ID"), (r"CreateTime:\d+", "CreateTime:T"), (r"(.Zxid = 0x)[0-9a-f]+", r"\1N"),
            (r"(.time = ).*", r"\1T"), (r"ephemeralOwner = 0x[0-9a-f]{2,}", "ephemeralOwner = SESSION"),
            # Session events come when they come, on a thread of their own in Java's shell.
            (r"\nWATCHER::\n", ""), (r"\nWatchedEvent state:\S+ type:\S+ path:\S+ zxid: -?\d+\n", ""),
            (r"Connecting to .*\n", ""),
            # Kafka 4 has added this choice to the advice of kafka-get-offsets.sh.
            (r" / -6 or earliest-pending-upload", ""),
            # Java's tool shows the Optional that holds the name.
            (r"Optional\[(\S+)\]", r"\1")]


def steady(text, prefix):
    text = text.replace(prefix, "@")
    for pattern, replacement in CHANGING:
        text = re.sub(pattern, replacement, text)
    return text


class Comparison:
    def __init__(self, checks, tool, java, server_words):
        self.checks = checks
        self.tool = tool
        self.java = java
        self.server_words = server_words

    def same(self, *words, stdin="", code=None, out=None):
        """code: what ours gives where Java's tool gives something else; out: turns an output into what is compared."""
        sides = []
        for run, prefix in ((self.java.run, "jv-"), (run_ours, "mr-")):
            given = [*self.server_words, *(word.replace("@", prefix) for word in words)]
            exit_code, stdout, stderr = run(self.tool, given, stdin)
            if prefix == "jv-":  # From version 20 on, Java puts a narrow space before AM and PM. We keep the plain one.
                stdout, stderr = (re.sub("\u202f(?=[AP]M)", " ", text) for text in (stdout, stderr))
            shown = steady(stdout, prefix)
            sides.append((exit_code, out(shown) if out else shown, steady(stderr, prefix)))
        java, ours = sides
        title = " ".join([self.tool, *words]) + (f" <<< {stdin[:40]!r}" if stdin else "")
        self.checks.equal(f"exit code of {title}", ours[0], java[0] if code is None else code)
        self.checks.equal(f"output of {title}", ours[1], java[1])
        unheard = [line for line in ours[2].splitlines()
                   if line and not line.startswith("Try '") and line not in java[2] and code is None]
        self.checks.check(f"errors of {title}", not unheard, f"{unheard} of ours, not in {java[2][:600]!r}")
        return ours
