"""The own tests of a published Go package, as one program."""
import json
import os
import re
import shutil
import subprocess


def correct_module(go, folder, module, corrections):
    """Makes the build use a copy of the module. Each correction is a file, a text that occurs once in it, and its replacement."""
    fetched = subprocess.run([go, "mod", "download", "-json", module], cwd=folder, check=True, stdout=subprocess.PIPE).stdout
    copy = shutil.copytree(json.loads(fetched)["Dir"], folder / "corrected", copy_function=shutil.copyfile)
    for directory, _, _ in os.walk(copy):
        os.chmod(directory, 0o755)  # Go's cache of modules is read-only
    for name, wrong, right in corrections:
        text = (copy / name).read_text()
        if text.count(wrong) != 1:
            raise RuntimeError(f"{name} of {module} does not contain this text exactly once: {wrong}")
        (copy / name).write_text(text.replace(wrong, right))
    subprocess.run([go, "mod", "edit", f"-replace={module}=./{copy.name}"], cwd=folder, check=True)


class GoSuite:
    def __init__(self, folder):
        self.folder = folder
        self.output, self.passed = "", set()

    @classmethod
    def build(cls, folder, module, version, package="", corrections=()):
        """None when Go is not installed. package: its path within the module. corrections: see correct_module."""
        go = shutil.which("go", path=f"{os.environ['PATH']}:/usr/local/go/bin")
        if go is None:
            print("skipped: Go is not installed")
            return None
        (folder / "go.mod").write_text(f"module check\n\ngo 1.27\n\nrequire {module} {version}\n")
        if corrections:
            correct_module(go, folder, module, corrections)
        subprocess.run([go, "test", "-c", "-trimpath", "-vet=off", "-o", "tests", module + package], cwd=folder, check=True,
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
