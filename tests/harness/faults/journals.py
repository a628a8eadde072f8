"""The journal of a broker's log directory."""
import re

# The first small sync creates the journal.
USE_JOURNAL = ["millrace.journal.activation.ms=0"]


def has_journal(directory):
    return (directory / "millrace.journal.run_millrace_recover_first/journal").exists()


def journal_figure(broker, name):
    """The sum of a metric over the log directories."""
    return sum(map(float, re.findall(rf"^millrace_broker_journal_{name}\S* (\S+)$", broker.admin("/metrics") or "", re.MULTILINE)))


def replays(broker):
    """How many starts of the broker have written records of a journal into their segments."""
    return len(re.findall(r"replayed the journal of \S+ [1-9]\d* bytes", (broker.folder / "log").read_text(errors="replace")))


def replay_faults(broker):
    """The lines of the broker's log which say that a journal was incomplete or did not fit. No crash may cause one."""
    return re.findall(r".*the journal (?:of \S+ is incomplete|has records that do not fit).*",
                      (broker.folder / "log").read_text(errors="replace"))
