"""Checks that the hand-written tables of conditions.md and admin-api.md name exactly what the source declares.

A page names something by putting it in backticks in the first column of a table.
"""
import pathlib
import re

from reference_parts.inputs import sources

# The operator has no list of its reasons. So every CamelCase string in these folders counts as a condition, a reason or a phase,
# unless it is a kind, a value of a spec field, or one of OTHER_WORDS.
REPORTING_FOLDERS = ("operator/reconcile", "operator/server", "operator/state", "operator/pki", "operator/clients", "lib/rebalance")
OTHER_WORDS = set("""
    ConfigMap CustomResourceDefinition Namespace NetworkPolicy PersistentVolumeClaim Pod PodDisruptionBudget Secret Service
    ClusterIP LoadBalancer NodePort True False Established Failed Succeeded
    ContainersReady FileSystemResizePending PodResizePending PodScheduled ReadinessGatesNotReady
    Node PersistentVolume In NotIn Exists Gt Lt NodeStatusUnknown Infeasible ControllerResizeError NodeResizeError
    Bound Claim Ingress Initialized Open Route VolumeSnapshot Measured Estimated Unknown Growing
    Any Deny Literal Prefixed Mon Tue Wed Thu Fri Sat Sun The
""".split())
CAMEL_CASE = r"[A-Z][a-z]+[A-Za-z]*"
METADATA_KEY = r"millrace\.dev/(?!v\d)[a-z-]+"
ROUTE_CALL = re.compile(r'(?:\.|->)route(?:_long)?\(\s*"([A-Z]+)",\s*(?:"(/[^"]*)"|std::string\((k\w+)\))?')
# These files compute the paths below admin.commandURL. Their commands are compared by name.
COMMAND_FILES = ("coordinator/admin/admin.cc", "coordinator/admin/backup_pages.cc")


def named(root: pathlib.Path, page: str, pattern: str) -> set[str]:
    cells = re.findall(r"(?m)^\|(.*?)\|", (root / "docs/reference" / page).read_text(encoding="utf-8"))
    return set(re.findall(f"`({pattern})`", " ".join(cells)))


def compare(page: str, on_page: set[str], declared: set[str], hint: str = "") -> list[str]:
    return ([f"docs/reference/{page} has no row for `{name}`. Add one by hand.{hint}" for name in sorted(declared - on_page)] +
            [f"docs/reference/{page} has a row for `{name}`, which the source does not declare." for name in sorted(on_page - declared)])


def condition_problems(root: pathlib.Path, spec_words: set[str]) -> list[str]:
    page = "conditions.md"
    words = set(re.findall(f'"({CAMEL_CASE})"', "".join(sources(root, *REPORTING_FOLDERS).values())))
    on_page = named(root, page, CAMEL_CASE)
    declared = words - OTHER_WORDS - (spec_words - on_page)
    keys = set(re.findall(f'"({METADATA_KEY})"', "".join(sources(root, "operator", "cli").values())))
    hint = " If users never see this string, add it to OTHER_WORDS in scripts/reference_parts/declared_names.py."
    return compare(page, on_page, declared, hint) + compare(page, named(root, page, METADATA_KEY), keys)


def route_problems(root: pathlib.Path) -> list[str]:
    page = "admin-api.md"
    files = sources(root, "lib", "broker", "coordinator", "operator")
    routes, unread = set(), []
    for name, text in files.items():
        constants = dict(re.findall(r'\b(k\w+) = "(/[^"]*)"', text))
        for method, path, constant in ROUTE_CALL.findall(text):
            if path or constant in constants:
                routes.add(f"{method} {path or constants[constant]}")
            elif name not in COMMAND_FILES:
                unread.append(f"{name} adds a route whose path {__file__} cannot read.")
    listed, backup = (files[name] for name in COMMAND_FILES)
    commands = set(re.findall(r'"(\w+)"', " ".join(re.findall(r'\{"\w+", \{[^{}]*\}, answer_', listed))))
    commands |= set(re.findall(r'"/(\w+)"', backup))
    return unread + compare(page, named(root, page, r"[A-Z]+ /\S*|[a-z_]+"), routes | commands)


def problems(root: pathlib.Path, spec_words: set[str]) -> list[str]:
    return condition_problems(root, spec_words) + route_problems(root)
