"""Plots the file of `drones loss` or `drones range`: plot.py loss|range. It needs matplotlib."""

import csv
import sys
from statistics import median

import matplotlib.pyplot as plt

PANELS = {
    "mission_max_ms": "Until every drone knows that all is done (s)",
    "staleness_p95_ms": "Staleness of shared state, p95 (s)",
}
AXES = {"loss": "Packet loss (%)", "range": "Radio range (% of the field's side)"}

if len(sys.argv) != 2 or (name := sys.argv[1]) not in AXES:
    sys.exit("usage: plot.py loss|range")
with open(f"{name}.csv", newline="") as file:
    runs = list(csv.DictReader(file))
values = sorted({int(run[name]) for run in runs})

plt.rcParams["svg.fonttype"] = "none"
figure, panels = plt.subplots(1, 2, figsize=(9, 3.4), layout="constrained")
for panel, (column, title) in zip(panels, PANELS.items(), strict=True):
    points = [(int(run[name]), float(run[column]) / 1000) for run in runs if run[column]]
    reached = sorted({x for x, _ in points})
    medians = [median(y for x, y in points if x == value) for value in reached]
    panel.plot(*zip(*points, strict=True), "o", color="gray", alpha=0.3, label="one seed")
    panel.plot(reached, medians, linewidth=2, label="median")
    panel.set(title=title, xlabel=AXES[name], xticks=values, ylim=(0, None))
    panel.legend()
figure.savefig(f"{name}.svg", metadata={"Date": None})
