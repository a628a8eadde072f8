"""A Prometheus that scrapes our servers."""
import contextlib
import json
import subprocess
import urllib.parse
import urllib.request

from harness.free_port import free_port


def get(port, path, **query):
    text = urllib.parse.urlencode(query)
    with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}?{text}", timeout=5) as answer:
        return answer.read().decode()


class Prometheus:
    def __init__(self, folder, jobs):
        """jobs: its scrape_configs."""
        self.port = free_port()
        self.folder = folder
        folder.mkdir()
        # YAML reads JSON.
        (folder / "prometheus.yml").write_text(json.dumps({"global": {"scrape_interval": "1s"}, "scrape_configs": jobs}))
        with open(folder / "log", "wb") as log:
            self.process = subprocess.Popen(
                ["prometheus", f"--config.file={folder}/prometheus.yml", f"--storage.tsdb.path={folder}/data",
                 f"--web.listen-address=127.0.0.1:{self.port}"], stdout=log, stderr=log, cwd=folder)

    def stop(self):
        self.process.kill()
        self.process.wait()

    def values(self, query):
        """The numbers of an instant query; none while Prometheus is not there yet."""
        with contextlib.suppress(OSError):
            found = json.loads(get(self.port, "/api/v1/query", query=query))
            return [float(series["value"][1]) for series in found["data"]["result"]]
        return []

    def history(self, query, start, end):
        """(labels, [(time, number)]) of each series, second by second."""
        found = json.loads(get(self.port, "/api/v1/query_range", query=query, start=start, end=end, step=1))
        return [(series["metric"], [(at, float(value)) for at, value in series["values"]]) for series in found["data"]["result"]]

    def names(self, job):
        with contextlib.suppress(OSError):
            return set(json.loads(get(self.port, "/api/v1/label/__name__/values", **{"match[]": f'{{job="{job}"}}'}))["data"])
        return set()

    def log_text(self):
        return (self.folder / "log").read_text()[-2000:]
