"""The tests of a long run that have passed, so that the run can resume after an interruption."""
import hashlib
import os
import pathlib

NO_SOURCES = {"build", "__pycache__", "node_modules"}


def digest_of_sources(root: pathlib.Path) -> str:
    """Covers the names and contents of all files outside hidden directories and builds. It does not need git."""
    digest = hashlib.sha256()
    for directory, subdirectories, names in os.walk(root):
        subdirectories[:] = sorted(name for name in subdirectories if name not in NO_SOURCES and not name.startswith("."))
        for path in sorted(pathlib.Path(directory, name) for name in names):
            # The output of the run itself is often redirected into the checkout.
            if path.is_file() and not (path.parent == root and path.suffix in (".log", ".out")):
                digest.update(bytes(path.relative_to(root)) + hashlib.sha256(path.read_bytes()).digest())
    return digest.hexdigest()


class PassedTests:
    """Keeps one file for each passed test. A pass counts only for the sources on which the test ran."""

    def __init__(self, directory: pathlib.Path, sources: pathlib.Path, resume: bool) -> None:
        self.directory = directory
        self.resume = resume
        self.digest = digest_of_sources(sources)
        directory.mkdir(parents=True, exist_ok=True)

    def file_of(self, test: str) -> pathlib.Path:
        return self.directory / hashlib.sha256(test.encode()).hexdigest()

    def add(self, test: str) -> None:
        self.file_of(test).write_text(self.digest)

    def begin(self, tests: list[str]) -> list[str]:
        """Returns those of the tests that have to run, and forgets their earlier passes."""
        earlier = {test: self.file_of(test).read_text() for test in tests if self.resume and self.file_of(test).exists()}
        remaining = [test for test in tests if earlier.get(test) != self.digest]
        if self.resume:
            print(f"Resuming: {len(tests) - len(remaining)} of {len(tests)} tests have passed already.", flush=True)
        if outdated := earlier.keys() & remaining:
            print(f"{len(outdated)} tests run again, because the checkout has changed since they passed.", flush=True)
        for test in remaining:
            self.file_of(test).unlink(missing_ok=True)
        return remaining
