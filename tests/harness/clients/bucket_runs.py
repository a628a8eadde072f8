"""Runs of `millrace bucket check`."""
import os

from harness.cli_runs import run


def check_bucket(checks, what, settings, status, *texts, environment=None):
    """Gives the settings as options, except those that are None. Checks the exit status, that the output has the texts, and that it
    has no secret."""
    options = [f"--{name.replace('.', '-')}={value}" for name, value in settings.items() if value is not None]
    done = run("millrace", "bucket", "check", *options, env={**os.environ, **(environment or {})})
    output = done.stdout + done.stderr
    hidden = [settings[name].strip() for name in ("secret.access.key", "session.token", "azure.account.key") if settings.get(name)]
    holds = done.returncode == status and all(text in output for text in texts) and not any(secret in output for secret in hidden)
    checks.check(what, holds, f"status {done.returncode}\n{output}")
    return output
