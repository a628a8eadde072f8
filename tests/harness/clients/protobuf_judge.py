"""Asks tests/support/protobuf_judge.cc about Protobuf schemas."""
import base64
import subprocess


class Refused(Exception):
    pass


class Judge:
    def __init__(self, *command):
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.communicate()

    def ask(self, verb, *texts):
        words = [base64.b64encode(text if isinstance(text, bytes) else text.encode()) for text in texts]
        self.process.stdin.write(b" ".join([verb.encode(), *words]) + b"\n")
        self.process.stdin.flush()
        line = self.process.stdout.readline()
        if not line:
            raise RuntimeError(f"the judge exited with status {self.process.wait()} on {texts[0][:2000]!r}")
        verdict, *words = line.split()
        answers = [base64.b64decode(word).decode() for word in words]
        if verdict != b"ok":
            raise Refused(answers[0])
        return answers

    def parse(self, text, references=()):
        """Returns the canonical text, the normalized text and the descriptor in base64. The references are pairs of name and text."""
        return self.ask("parse", text, *[word for pair in references for word in pair])

    def incompatibilities(self, reader, writer):
        return self.ask("reads", reader, writer)
