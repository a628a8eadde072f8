#!/usr/bin/env python3
"""Each rule of tidy.py must fire on a tree that breaks it and stay silent on one that does not."""
import pathlib
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
import tidy  # noqa: E402


def faults_of(files):
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(["git", "init", "-q", folder], check=True)
        for name, text in files.items():
            path = pathlib.Path(folder) / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text, encoding="utf-8")
        return [f.split(": ")[1] for f in tidy.Tree(folder).check()]


def module(name, files, links=""):
    return {f"{name}/README.md": "# m\n", f"{name}/CMakeLists.txt": f"millrace_module(LINK {links})\n",
            **{f"{name}/{k}": v for k, v in files.items()}}


class TidyTest(unittest.TestCase):
    def test_a_clean_module_has_no_faults(self):
        self.assertEqual(faults_of(module("lib/base", {"a.h": "#pragma once\nint f();\n"})), [])

    def test_unit_tests_do_not_use_the_assertion_of_the_product(self):
        self.assertEqual(faults_of({"tests/unit/a.h": "#pragma once\nCHECK(a);\nREQUIRE(a);\n"}), ["assertion"])
        self.assertEqual(faults_of(module("lib/base", {"a.cc": "CHECK(a);\n"})), [])

    def test_an_edge_upwards_is_a_fault(self):
        upwards = module("lib/base", {"a.cc": '#include "lib/wire/reader.h"\n'})
        downwards = module("lib/wire", {"a.cc": '#include "lib/base/check.h"\n'}, "lib_base")
        self.assertEqual(faults_of(upwards | downwards), ["layer"])
        self.assertEqual(faults_of(module("lib/base", {}) | downwards), [])
        self.assertEqual(faults_of(module("lib/base", {}, "lib_wire") | downwards), ["cycle", "cycle"])

    def test_the_layers_of_a_module_include_only_downwards(self):
        tree = module("lib/base", {"low/a.h": "#pragma once\n", "high/a.h": '#pragma once\n#include "lib/base/low/a.h"\n'}, "LAYERS low high")
        self.assertEqual(faults_of(tree), [])
        self.assertEqual(faults_of(tree | {"lib/base/low/a.cc": '#include "lib/base/high/a.h"\n'}), ["layer"])

    def test_a_directory_has_at_most_70_files(self):
        self.assertEqual(faults_of(module("lib/base", {f"a{number}.cc": "" for number in range(68)})), [])
        self.assertEqual(faults_of(module("lib/base", {f"a{number}.cc": "" for number in range(69)})), ["files"])

    def test_binaries_do_not_include_each_other(self):
        tree, including = module("coordinator/tree", {}), {"a.cc": '#include "coordinator/tree/node_tree.h"\n'}
        self.assertEqual(faults_of(tree | module("broker/api", including)), ["layer"])
        self.assertEqual(faults_of(tree | module("broker/api", including, "coordinator_tree")), ["layer"])

    def test_long_files_lines_and_functions(self):
        self.assertEqual(faults_of(module("lib/base", {"a.cc": "int a;\n" * 601})), ["size"])
        self.assertEqual(faults_of(module("lib/base", {"a.h": "#pragma once\n" + "int a;\n" * 250})), ["size"])
        self.assertEqual(faults_of(module("lib/base", {"a.cc": "int " + "a" * 100 + ";\n"})), ["columns"])
        body = "void f(int a) {\n" + "    a++;\n" * 71 + "}\n"
        self.assertEqual(faults_of(module("lib/base", {"a.cc": body})), ["function"])
        self.assertEqual(faults_of(module("lib/base", {"a.cc": "void f(int a) {\n" + "    a++;\n" * 70 + "}\n"})), [])

    def test_each_file_of_unit_tests_has_its_own_namespace(self):
        self.assertEqual(faults_of({"tests/unit/lib/base/a_test.cc": "namespace millrace {\n}\n"}), ["unity"])
        self.assertEqual(faults_of({"tests/unit/lib/base/a_test.cc": "namespace millrace::a_test {\n}\n"}), [])

    def test_banned_calls(self):
        for line, rule in [("#include <thread>", "threads"), ("auto t = std::chrono::steady_clock::now();", "clock"),
                           ("int r = rand();", "randomness"), ("#include <sys/socket.h>", "sockets"),
                           ("// TO" + "DO later", "promise"), ("std::regex r;", "regex"),
                           ("using namespace std;", "namespace"), ("throw Oops();", "throw")]:
            self.assertEqual(faults_of(module("lib/wire", {"a.cc": line + "\n"})), [rule], line)
        self.assertEqual(faults_of(module("lib/runtime", {"a.cc": "#include <thread>\n"})), [])

    def test_shared_code_has_no_second_way(self):
        for line, rule in [("kafka::OffsetFetchRequest request;", "admin call"), ("zk::Client& x_client;", "znodes"),
                           ("again = code == zk::ErrorCode::bad_version;", "compare and set"), ("struct promise_type;", "coroutine"),
                           ("x_pause = std::min(2 * x_pause, kMax);", "back-off"), (r'send("GET / HTTP/1.1\r\n");', "http request"),
                           ("auto client = make_http_client();", "http client"), ("const Json& value_at(Path path);", "json path"),
                           ('again = error.message.contains("busy");', "wording")]:
            self.assertEqual(faults_of(module("broker/link", {"a.cc": line + "\n"})), [rule], line)

    def test_each_format_has_one_reader(self):
        for line in "auto a = nlohmann::json::parse(text);", "Json a = Json::parse(text);", "ordered_json::accept(text);":
            self.assertEqual(faults_of(module("lib/sasl", {"a.cc": line + "\n"})), ["json"], line)
            self.assertEqual(faults_of(module("lib/base", {"json.cc": line + "\n"})), [], line)
        self.assertEqual(faults_of(module("operator/api", {"a.cc": "#include <yaml-cpp/yaml.h>\n"})), ["yaml"])

    def test_heavy_headers_only_in_sources(self):
        line = "#include <nlohmann/json.hpp>\n"
        self.assertEqual(faults_of(module("operator/api", {"a.h": "#pragma once\n" + line})), ["heavy header"])
        self.assertEqual(faults_of(module("operator/api", {"a.cc": line})), [])

    def test_the_root_readme_is_limited_in_bytes(self):
        self.assertEqual(faults_of({"README.md": "a" * 6000}), [])
        self.assertEqual(faults_of({"README.md": "a" * 5999 + "µ"}), ["readme"])

    def test_names_guards_and_readmes(self):
        self.assertEqual(faults_of(module("lib/base", {"string_utils.cc": "int a;\n"})), ["name"])
        self.assertEqual(faults_of(module("lib/base", {"a.h": "int a;\n"})), ["guard"])
        self.assertEqual(faults_of({"lib/base/a.cc": "int a;\n"}), ["module"])
        self.assertEqual(faults_of({"lib/base/a.cc": "int a;\n", "lib/base/CMakeLists.txt": "millrace_module()\n"}), ["readme"])


if __name__ == "__main__":
    unittest.main()
