"""OAUTHBEARER for kafka-python."""
from kafka.net.sasl.oauth import AbstractTokenProvider


class Tokens(AbstractTokenProvider):
    def __init__(self, issue):
        self.issue = issue

    def token(self):
        return self.issue()
