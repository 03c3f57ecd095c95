#!/usr/bin/env python3
"""The C++ tutorial's drones, as five processes and in the simulator: drones_test.py DRONES"""

import csv
import re
import subprocess
import sys
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/support"))

from home import Home  # noqa: E402 - the path above
from mesh import await_true, free_ports  # noqa: E402

DRONES = sys.argv.pop(1)


class DronesTest(unittest.TestCase):
    def setUp(self) -> None:
        self.home = Home(self)

    def output(self, number: int) -> str:
        return Path(self.home.path, f"{number}.out").read_text()

    def regions(self, number: int, note: str) -> set[int]:
        return {int(each) for each in re.findall(rf"{note} (\d+)\n", self.output(number))}

    def sweep(self, name: str) -> list[dict[str, str]]:
        subprocess.run([DRONES, name, "1"], cwd=self.home.path, check=True)
        with Path(self.home.path, f"{name}.csv").open(newline="") as file:
            return list(csv.DictReader(file))

    def test_the_tutorial_shows_the_whole_source_of_at_most_100_lines(self) -> None:
        source = (ROOT / "examples/drones/drones.cpp").read_text()
        page = (ROOT / "docs/start-cpp.md").read_text()
        blocks = re.findall(r"^```cpp\n(.*?)^```$", page, re.M | re.S)
        self.assertEqual("\n".join(blocks), source.split("\n", 1)[1])
        self.assertLessEqual(len(source.splitlines()), 100)

    def test_four_processes_finish_the_survey_of_a_killed_one(self) -> None:
        self.home.told("cluster", "secret", "--out", "secret")
        addresses = [f"127.0.0.1:{port}" for port in free_ports(5)]
        for number, address in enumerate(addresses, 1):
            words = [DRONES, "fly", str(number), address, ",".join(addresses)]
            with Path(self.home.path, f"{number}.out").open("w") as out:
                drone = subprocess.Popen(words, env=self.home.env, cwd=self.home.path, stdout=out)
            self.home.nodes.append(drone)

        await_true(lambda: self.regions(3, "flying to"), "drone 3 in the air")
        self.home.nodes[2].kill()
        self.home.nodes[2].wait()
        others = [1, 2, 4, 5]
        await_true(lambda: all("region 13 is" in self.output(n) for n in others), "the mission")

        surveyed = set().union(*(self.regions(number, "surveyed") for number in others))
        self.assertEqual(surveyed | self.regions(3, "surveyed"), set(range(20)))
        for number in others:
            self.assertIn('region 13 is "person"', self.output(number))

    def test_every_simulated_fleet_maps_all_regions_after_a_crash(self) -> None:
        runs = self.sweep("loss")
        self.assertEqual([run["loss"] for run in runs], ["0", "5", "10", "15", "20"])
        for run in runs:
            found = [run[name] for name in ("regions", "mission_count", "faults_injected")]
            self.assertEqual((found, run["broken_rules"]), (["20", "4", "1"], ""), run["loss"])
        plotted = re.findall(r'"(\w+_ms)"', (ROOT / "examples/drones/plot.py").read_text())
        self.assertEqual(len(plotted), 2)
        for column in plotted:
            self.assertGreater(float(runs[-1][column]), float(runs[0][column]), column)

    def test_all_five_drones_finish_the_mission_at_every_range(self) -> None:
        runs = self.sweep("range")
        self.assertEqual([run["range"] for run in runs], ["20", "40", "60", "80", "100"])
        for run in runs:
            found = [run[name] for name in ("regions", "mission_count", "broken_rules")]
            self.assertEqual(found, ["20", "5", ""], run["range"])


if __name__ == "__main__":
    unittest.main()
