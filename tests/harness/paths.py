"""The directories of the checkout that tests use."""
import pathlib

HARNESS = pathlib.Path(__file__).resolve().parent
TESTS = HARNESS.parent
ROOT = TESTS.parent
SUPPORT = TESTS / "support"
CLIENT_SOURCES = SUPPORT / "clients"
OLD_KAFKA_PYTHON = "/usr/bin/python3"  # Debian's Python, with kafka-python 2.0, which does not run on Python 3.12 or later
