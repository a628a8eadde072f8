"""Imports Strimzi files one by one. Each must give resources that the API server accepts, or a message that says what to do.

To check every YAML and JSON file below a directory, on the cluster of $KUBECONFIG with our CRDs installed:

    scripts/python.sh -m harness.manifests.strimzi_files build/release/bin DIRECTORY

Nothing is created there, because kubectl makes a dry run.
"""
import argparse
import pathlib
import re
import subprocess
import sys
import tempfile

# Every refusal ends with one of these. The last is a syntax error with its place.
ADVICE = re.compile(r"correct these errors in the input|there is nothing to import; pass files|document \d+: line \d+: \w")


def import_files(programs, files, kubectl):
    """Returns the number of accepted files, and the message for each refused one. `kubectl` runs kubectl and raises if it fails."""
    refused = {}
    with tempfile.TemporaryDirectory(prefix="strimzi-files-") as results:
        for number, file in enumerate(files):
            command = [programs / "millrace", "import", "strimzi", file]
            done = subprocess.run(command, text=True, capture_output=True, timeout=60, check=False)
            if done.returncode == 0:
                # A dry run needs its namespace to exist, so all resources go to the default one.
                result = re.sub(r"(?m)^  namespace: .*\n", "", done.stdout)
                pathlib.Path(results, f"{number}-{file.name}.yaml").write_text(result, encoding="utf-8")
            else:
                assert done.returncode == 2 and not done.stdout and ADVICE.search(done.stderr), f"{file}: {done}"
                refused[file] = "\n".join(line for line in done.stderr.splitlines() if line.startswith(("error: ", "millrace-operator: ")))
        if len(refused) < len(files):
            kubectl("apply", "--dry-run=server", "--validate=strict", "--namespace=default", "-f", results)
    return len(files) - len(refused), refused


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=pathlib.Path, help="the directory with millrace and millrace-operator")
    parser.add_argument("directory", type=pathlib.Path)
    options = parser.parse_args()
    files = sorted(file for file in options.directory.rglob("*") if file.suffix in (".yaml", ".yml", ".json") and file.is_file())
    if not files:
        sys.exit(f"{options.directory} has no YAML or JSON file")
    accepted, refused = import_files(options.programs, files,
                                     lambda *words: subprocess.run(["kubectl", *words], stdout=subprocess.DEVNULL, check=True))
    for file, message in refused.items():
        print(f"{file}:\n{message}\n")
    print(f"{len(files)} files: {accepted} accepted by the API server, {len(refused)} refused with a message")


if __name__ == "__main__":
    main()
