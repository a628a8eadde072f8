"""Runs the commands of the manual that hand claims and Secrets back, and those that clean up after an uninstall."""
import pathlib
import re
import textwrap

DOCS = pathlib.Path(__file__).resolve().parents[3] / "docs"
TAKE_OVER_PAGE = DOCS / "migration" / "take-over.md"


def block_with(page, words):
    """The one shell block of the page that contains the words."""
    blocks = re.findall(r"```(?:ba)?sh\n(.*?) *```", page.read_text(encoding="utf-8"), re.DOTALL)
    (block,) = (block for block in blocks if words in block)
    return textwrap.dedent(block)


def selected_by_uninstall(shell):
    """The objects that the guide would delete, as KIND/NAME. shell(script, **variables) runs commands and returns what they print."""
    commands = re.findall(r"`kubectl delete ((?:pvc|secret) -l [^`]*)`", (DOCS / "kubernetes" / "install.md").read_text(encoding="utf-8"))
    assert len(commands) == 2, commands
    return set(shell("\n".join(f"kubectl get {words} -o name" for words in commands)).split())


def remove_marks(shell, former, cluster, ensemble):
    """former names what was taken over. The uninstall selects none of it, not even while it has our labels."""
    assert former and not former & selected_by_uninstall(shell), selected_by_uninstall(shell)
    shell(block_with(TAKE_OVER_PAGE, "def removal"), CLUSTER=cluster, ENSEMBLE=ensemble)
    marks = shell(f"kubectl get {' '.join(former)} -o 'jsonpath={{..metadata.labels}}{{..metadata.annotations}}'")
    assert '"millrace.dev/' not in marks and "millrace-operator" not in marks, marks
