#!/usr/bin/env python3
"""Checks the rules of the house that no compiler knows: layers, limits, names, banned calls.

Usage: tidy.py [--root DIR]. Prints one line per fault, "file:line: rule: what to do instead", and exits with 1 when there is any.
"""
import argparse
import collections
import pathlib
import re
import subprocess
import sys

LINES_MAX = {".cc": 600, ".h": 250}
COLUMNS_MAX = 100
FUNCTION_LINES_MAX = 70
README_LINES_MAX = 60
# The console is a client of the schema registry, and decodes records with the registry's codecs.
FOREIGN_LINKS = {"console": ("registry_schema", "registry_records", "registry_client")}
FILES_MAX = 70  # in one directory of the product
ROOT_README_BYTES_MAX = 6000

# A module is a folder whose CMakeLists.txt declares one, and it may include the modules that the declaration links.
DECLARATION = re.compile(r"^millrace_(?:module|binary)\(([^)]*)\)", re.MULTILINE)
BANNED_NAMES = {"util", "utils", "common", "helper", "helpers", "misc", "manager", "impl", "new", "old", "v2"}
HEAVY_HEADERS = re.compile(r"#include <(nlohmann/json\.hpp|httplib\.h|spdlog/|CLI/|yaml-cpp/|prometheus/|boost/asio)")
# These unit tests are older than the ban on CHECK, and old files get no cleanup.
TESTS_WITH_CHECK = ("api/follower_test.cc", "api/read_replica_test.cc", "settings/table_test.cc", "zab/broadcast_test.cc", "zab/ensemble.h",
                    "zab/sync_test.cc")
# The requests that have a typed call, and the modules of the broker that answer them or send them as a replica or a coordinator.
ADMIN_REQUESTS = re.compile(
    r"\b(ListOffsets|(Describe|IncrementalAlter)Configs|(Create|Delete)Topics|CreatePartitions|ElectLeaders|FindCoordinator"
    r"|(Alter|List)PartitionReassignments|(Describe|AlterReplica)LogDirs|(List|Describe|Delete)Groups|(Consumer|Share)GroupDescribe"
    r"|Offset(Fetch|Commit|Delete)|(Describe|Alter|Delete)ShareGroupOffsets|(List|Describe)Transactions|(Describe|Create|Delete)Acls"
    r"|(Describe|Alter)(ClientQuotas|UserScramCredentials))Request\b")
ADMIN_SERVERS = tuple(f"broker/{name}/" for name in "admin api cluster controller drivers group metadata replica txn".split())
OUTSIDE_THE_BROKER = ("lib/", "coordinator/", "operator/", "registry/", "console/", "cli/", "tests/")
# (rule, pattern, where it is allowed, what to do instead)
BANNED = [
    ("threads", re.compile(r"#include <(thread|mutex|atomic|condition_variable|future|shared_mutex)>"),
     ("lib/runtime/", "lib/http/", "lib/metrics/", "lib/base/log.cc", "tests/", "cmake/precompiled"), "reach it through lib/runtime"),
    ("clock", re.compile(r"_clock::now\(\)|\bclock_gettime\(|\bgettimeofday\("), ("lib/runtime/", "lib/http/", "tests/"),
     "take the time from the loop"),
    ("randomness", re.compile(r"\b(s?rand)\(|std::random_device"), ("lib/runtime/",), "use the loop's Random"),
    ("sockets", re.compile(r"#include <(sys/socket\.h|netinet/|arpa/|sys/epoll\.h|netdb\.h)"),
     ("lib/runtime/", "lib/http/", "tests/"), "reach it through lib/runtime"),
    ("promise", re.compile(r"\b(TODO|FIXME|XXX)\b|not implemented|for now\b|placeholder"), (), "do it, or say what is so"),
    ("sleep", re.compile(r"sleep_for|\busleep\(|\bsleep\("), (), "wait for an event, on a clock that tests control"),
    ("namespace", re.compile(r"^using namespace "), ("tests/",), "name what you use"),
    ("regex", re.compile(r"std::regex"), (), "use RE2"),
    ("json", re.compile(r"[jJ]son::(parse|sax_parse|accept)\("), ("lib/base/json.cc", "tests/"), "use read_json of lib/base/json.h"),
    ("yaml", re.compile(r"#include <yaml-cpp/"), ("operator/kube/yaml.cc",), "use parse_yaml of operator/kube/yaml.h"),
    ("throw", re.compile(r"\bthrow\b [A-Za-z:]+[({]"), ("tests/",), "return a Result"),
    ("log parts", re.compile(r'#include "broker/log/.*log_parts\.h"'), ("broker/log/", "tests/"), "use PartitionLog, and a view to read"),
    ("admin call", ADMIN_REQUESTS, ("lib/kafka/", "tests/", *ADMIN_SERVERS), "use the typed call of lib/kafka/admin"),
    ("znodes", re.compile(r"\bzk::Client\b"), ("broker/cluster/", "broker/server/", *OUTSIDE_THE_BROKER), "use Znodes of broker/cluster"),
    ("compare and set", re.compile(r"::bad_version\b"),
     ("broker/controller/", "broker/metadata/", "broker/cluster/coordinator_errors.", "broker/server/history_watch.cc",
      *OUTSIDE_THE_BROKER), "use Znodes::change"),
    ("coroutine", re.compile(r"\b(promise_type|await_suspend)\b"), ("lib/jobs/",), "use Job and Future of lib/jobs"),
    ("back-off", re.compile(r"(?i)(pause|delay|retry|back_?off) (\*= 2|= .*(\b2 \* |\* 2\b|\b1\}? << ))"),
     ("lib/base/backoff.h", "tests/"), "use Backoff of lib/base/backoff.h"),
    ("http request", re.compile(r" HTTP/1\.[01]\\r"), ("lib/http/connection_pool.cc", "lib/http/proxy_tunnel.cc", "tests/"),
     "give an HttpRequest to lib/http"),
    ("http client", re.compile(r"\bmake_http_client\(|<httplib\.h>"),
     ("lib/http/", "operator/kube/", "console/operator_view.cc", "cli/kube/", "tests/"), "it is for Kubernetes only; use UrlClient"),
    ("json path", re.compile(r"[jJ]son& value_at\("), ("lib/base/",), "use lib/base/json_path.h"),
    # These files read the words of S3 stores and of the scheduler, which have no field for the cause, or only rephrase a message.
    ("wording", re.compile(r'\bmessage(\.(contains|starts_with|ends_with)\(| [!=]= ")'),
     ("lib/object_store/refusals.cc", "operator/state/machine_reader.cc", "coordinator/settings/config_ensemble.cc", "tests/"),
     "carry the cause as Errc, Error::peer_code or a field"),
    # Most modules are compiled without unwinding (cmake/toolchain.cmake), so a handler there would never run.
    ("catch", re.compile(r"\bcatch \("), ("lib/", "tests/", "broker/main.cc", "coordinator/main.cc", "operator/main.cc", "cli/main.cc",
                                          "operator/kube/", "operator/local/apiserver/", "registry/protobuf/protobuf.cc"),
     "catch the exception in a module of lib/ and return a Result"),
]


class Tree:
    def __init__(self, root):
        self.root = pathlib.Path(root)
        self.faults = []
        self.layers = {}
        self.inner_layers = {}  # by module: its subdirectories, lowest first

    def files(self):
        listed = subprocess.run(["git", "ls-files", "--cached", "--others", "--exclude-standard"], cwd=self.root,
                                capture_output=True, text=True, check=True).stdout.split("\n")
        return sorted(p for p in listed if p and (self.root / p).is_file())

    def fault(self, path, line, rule, text):
        self.faults.append(f"{path}:{line}: {rule}: {text}")

    def check(self):
        paths = self.files()
        self.read_layers(paths)
        for path in paths:
            self.check_name(path)
            if path.endswith((".cc", ".h")):
                if self.module_of(path) is None and not path.startswith(("tests/", "cmake/", "packaging/")):
                    self.fault(path, 1, "module", "declare its folder with millrace_module in a CMakeLists.txt")
                self.check_source(path, (self.root / path).read_text(encoding="utf-8").split("\n"))
        self.check_modules(paths)
        for directory, count in collections.Counter(path.rpartition("/")[0] for path in paths if self.module_of(path)).items():
            if count > FILES_MAX:
                self.fault(directory, 1, "files", f"{count} files, at most {FILES_MAX}: give the module LAYERS")
        if "README.md" in paths:
            self.check_root_readme()
        return self.faults

    def read_layers(self, paths):
        for path in paths:
            if path.endswith("/CMakeLists.txt") and (found := DECLARATION.findall((self.root / path).read_text(encoding="utf-8"))):
                self.layers[path.rsplit("/", 1)[0]] = set(" ".join(found).split()) - {path.rsplit("/", 1)[0]}
                inner = re.search(r"\bLAYERS([a-z_\s]+)", " ".join(found))
                self.inner_layers[path.rsplit("/", 1)[0]] = inner[1].split() if inner else []

    def module_of(self, path):
        """The innermost module that contains the path, or None."""
        return next((str(folder) for folder in pathlib.PurePosixPath(path).parents if str(folder) in self.layers), None)

    def check_name(self, path):
        for part in path.split("/"):
            stem = part.split(".")[0]
            if stem in BANNED_NAMES or set(stem.split("_")) & BANNED_NAMES - {"new", "old"}:
                self.fault(path, 1, "name", f"'{part}' hides a missing noun")

    def check_source(self, path, lines):
        suffix = pathlib.Path(path).suffix
        if len(lines) - 1 > LINES_MAX[suffix]:
            self.fault(path, len(lines), "size", f"{len(lines) - 1} lines, at most {LINES_MAX[suffix]}: two things in one file")
        if suffix == ".h" and "#pragma once" not in lines:
            self.fault(path, 1, "guard", "a header starts with #pragma once")
        stem = pathlib.Path(path).stem
        if path.startswith("tests/unit/") and suffix == ".cc" and not any(re.match(rf"namespace (\S+::)?{stem} {{", line) for line in lines):
            self.fault(path, 1, "unity", f"put the tests into a namespace {stem}, since the files of a test program are compiled together")
        for number, line in enumerate(lines, 1):
            self.check_line(path, number, line, suffix)
        self.check_functions(path, lines)

    def check_line(self, path, number, line, suffix):
        if len(line) > COLUMNS_MAX and "//" not in line and '"' not in line:
            self.fault(path, number, "columns", f"{len(line)} columns, at most {COLUMNS_MAX}")
        for rule, pattern, allowed, instead in BANNED:
            if pattern.search(line) and not path.startswith(allowed):
                self.fault(path, number, rule, instead)
        if path.startswith("tests/unit/") and not path.endswith(TESTS_WITH_CHECK) and re.search(r"\bCHECK\(", line):
            self.fault(path, number, "assertion", "use REQUIRE: CHECK is the product's macro, which aborts all tests and prints no values")
        if suffix == ".h" and HEAVY_HEADERS.search(line) and not path.startswith(("tests/", "cmake/precompiled")):
            self.fault(path, number, "heavy header", "include it in the .cc only")
        include = re.match(r'#include "([a-z_]+(?:/[a-z_0-9]+)*)/[a-z_0-9]+\.h"', line)
        if include and not path.startswith("tests/"):
            self.check_edge(path, number, include.group(1))

    def check_inner_edge(self, path, number, module, directory):
        order = [f"{module}/{layer}" for layer in self.inner_layers[module]]
        own = path.rsplit("/", 1)[0]
        if own in order and directory in order[order.index(own) + 1:]:
            self.fault(path, number, "layer", f"{own} may not include {directory}, which comes after it in LAYERS")

    def check_edge(self, path, number, directory):
        source, target = self.module_of(path), self.module_of(directory + "/x")
        if source is not None and source == target:
            self.check_inner_edge(path, number, source, directory)
        if source is None or target is None or source == target:
            return
        if target.replace("/", "_") not in self.layers[source]:
            self.fault(path, number, "layer", f"{source} may not include {target}: its LINK list does not name that module")

    def check_functions(self, path, lines):
        """A function body opens on a line that ends with '{' and follows a ')', and closes at the same indent."""
        for start, line in enumerate(lines):
            opening = re.match(r"^( *)(?!namespace|struct|class|enum|union|extern|if|for|while|switch|else|do|\}|return|case)\S.*"
                               r"\)( const| noexcept| override| final| ->.*)* \{$|^( {0,4})\) \{$", line)
            if not opening or path.startswith("tests/"):
                continue
            indent = len(line) - len(line.lstrip(" "))
            if indent > 4:
                continue
            closing = " " * indent + "}"
            end = next((i for i in range(start + 1, len(lines)) if lines[i].startswith((closing, "}"))), start)
            if end - start - 1 > FUNCTION_LINES_MAX:
                self.fault(path, start + 1, "function", f"{end - start - 1} lines, at most {FUNCTION_LINES_MAX}")

    def check_modules(self, paths):
        links = {module.replace("/", "_"): names for module, names in self.layers.items()}
        for module in self.layers:
            self.check_links(module, links)
            readme = f"{module}/README.md"
            if readme not in paths:
                self.fault(readme, 1, "readme", "every module says what it is, its invariants and what is not in it")
            elif len((self.root / readme).read_text(encoding="utf-8").split("\n")) - 1 > README_LINES_MAX:
                self.fault(readme, README_LINES_MAX, "readme", f"at most {README_LINES_MAX} lines")

    def check_root_readme(self):
        if (size := (self.root / "README.md").stat().st_size) > ROOT_README_BYTES_MAX:
            self.fault("README.md", 1, "readme", f"{size} bytes, at most {ROOT_README_BYTES_MAX}: move details to a page of the manual")

    def check_links(self, module, links):
        """A module links only lib/ and its own program, and no link leads back to it. The command line reads the servers' files."""
        target, program = module.replace("/", "_"), module.split("/")[0]
        reached, waiting = set(), [target]
        while waiting:
            found = links[waiting.pop()] & links.keys() - reached
            reached |= found
            waiting += found
        if target in reached:
            self.fault(f"{module}/CMakeLists.txt", 1, "cycle", f"the links of {module} lead back to it")
        for name in sorted(links[target] & links.keys()):
            if name.split("_")[0] not in ("lib", program) and program != "cli" and name not in FOREIGN_LINKS.get(program, ()):
                self.fault(f"{module}/CMakeLists.txt", 1, "layer", f"{module} may not link {name}, which belongs to another program")


def main():
    arguments = argparse.ArgumentParser()
    arguments.add_argument("--root", default=pathlib.Path(__file__).resolve().parents[2])
    faults = Tree(arguments.parse_args().root).check()
    print("\n".join(faults) if faults else "tidy: clean")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
