"""Plots the drones.csv of `drones sweep` as drones.svg. It needs matplotlib."""

import csv
from statistics import median

import matplotlib.pyplot as plt

PANELS = {
    "mission_max_ms": "Until every drone knows that all is done (s)",
    "staleness_p95_ms": "Staleness of shared state, p95 (s)",
}

with open("drones.csv", newline="") as file:
    runs = list(csv.DictReader(file))
losses = sorted({int(run["loss"]) for run in runs})

plt.rcParams["svg.fonttype"] = "none"
figure, panels = plt.subplots(1, 2, figsize=(9, 3.4), layout="constrained")
for panel, (column, title) in zip(panels, PANELS.items(), strict=True):
    points = [(int(run["loss"]), float(run[column]) / 1000) for run in runs if run[column]]
    reached = sorted({x for x, _ in points})
    medians = [median(y for x, y in points if x == loss) for loss in reached]
    panel.plot(*zip(*points, strict=True), "o", color="gray", alpha=0.3, label="one seed")
    panel.plot(reached, medians, linewidth=2, label="median")
    panel.set(title=title, xlabel="Packet loss (%)", xticks=losses, ylim=(0, None))
    panel.legend()
figure.savefig("drones.svg", metadata={"Date": None})
