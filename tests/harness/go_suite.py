"""The own tests of a published Go package, as one program."""
import os
import re
import shutil
import subprocess


class GoSuite:
    def __init__(self, folder):
        self.folder = folder
        self.output, self.passed = "", set()

    @classmethod
    def build(cls, folder, module, version, package=""):
        """None when Go is not installed. package: its path within the module."""
        go = shutil.which("go", path=f"{os.environ['PATH']}:/usr/local/go/bin")
        if go is None:
            print("skipped: Go is not installed")
            return None
        (folder / "go.mod").write_text(f"module check\n\ngo 1.21\n\nrequire {module} {version}\n")
        subprocess.run([go, "test", "-c", "-vet=off", "-o", "tests", module + package], cwd=folder, check=True,
                       env={**os.environ, "GOFLAGS": "-mod=mod"})
        return cls(folder)

    def run(self, seconds, *options, **environment):
        """Prints how each test and subtest has ended; returns the exit code. Keeps the output, and the names of those that passed."""
        done = subprocess.run([self.folder / "tests", "-test.v", f"-test.timeout={seconds}s", *options], cwd=self.folder,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace", env={**os.environ, **environment})
        ended = re.findall(r"^ *--- (PASS|FAIL|SKIP): (\S+)", done.stdout, re.MULTILINE)
        self.output, self.passed = done.stdout, {test for how, test in ended if how == "PASS"}
        for how, test in ended:
            print(f"{'ok' if how == 'PASS' else how}: {test}")
        if done.returncode:
            print(done.stdout[-8000:])
        # Tests run in parallel, and each stretch of output begins with a line that names its test.
        for test in (test for how, test in ended if how == "FAIL"):
            stretches = re.findall(rf"^=== \w+ +{re.escape(test)}\n(.*?)(?=^=== |\Z)", done.stdout, re.MULTILINE | re.DOTALL)
            print(f"--- {test}:", *re.findall(r"^ +\w+\.go:\d+: .*", "".join(stretches), re.MULTILINE)[-40:], sep="\n")
        print(f"{sum(how == 'PASS' for how, _ in ended)} passed, {sum(how == 'FAIL' for how, _ in ended)} failed")
        return done.returncode
