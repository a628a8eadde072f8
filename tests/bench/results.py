"""The figures of a run: for each row and system, one dictionary of figures for each pair. A failed measurement leaves an empty one."""
import json
import re
import statistics


def median(values):
    return statistics.median(values) if values else None


def show(value):
    """With at least three significant digits."""
    if value is None:
        return "-"
    return f"{value:,.0f}" if abs(value) >= 100 else f"{value:.3g}"


class Results:
    def __init__(self):
        self.rows = {}

    def add(self, title, system, figures):
        self.rows.setdefault(title, {}).setdefault(system, []).append(figures)

    def pairs(self, title, system):
        return self.rows.get(title, {}).get(system, [])

    def values(self, title, system, name):
        return [figures[name] for figures in self.pairs(title, system) if name in figures]

    def median(self, title, system, name):
        return median(self.values(title, system, name))

    def ratios(self, title, system, other, name):
        return [ours[name] / theirs[name] for ours, theirs in zip(self.pairs(title, system), self.pairs(title, other), strict=False)
                if name in ours and theirs.get(name, 0) > 0]

    def print_row(self, title, ours, compared):
        """A column for each system, and one for the ratio of `ours` to each of `compared`."""
        systems = self.rows.get(title, {})
        compared = [other for other in compared if other in systems]
        print(f"\n{title:56}" + "".join(f"{heading:>16}" for heading in [*systems, *(f"to {other}" for other in compared)]))
        for name in dict.fromkeys(name for pairs in systems.values() for figures in pairs for name in figures):
            cells = [self.median(title, system, name) for system in systems]
            cells += [median(self.ratios(title, ours, other, name)) for other in compared]
            print(f"  {name:54}" + "".join(f"{show(cell):>16}" for cell in cells), flush=True)

    def write(self, path, **more):
        """Each measurement has one line, and each figure five significant digits."""
        rounded = json.loads(json.dumps({**more, "rows": self.rows}), parse_float=lambda text: float(f"{float(text):.5g}"))
        path.write_text(re.sub(r"\{[^{}]*\}", lambda found: json.dumps(json.loads(found[0])), json.dumps(rounded, indent=1)) + "\n")
