"""Tests bench/compare and its page with invented figures. No test runs a benchmark or a peer."""

import contextlib
import io
import re
import runpy
import sys
import tempfile
import unittest
import xml.etree.ElementTree as ET
from pathlib import Path
from unittest import mock

ROOT = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "bench"))

from comparisons import figures, measuring, page  # noqa: E402 - the path above
from comparisons.catalogue import COMPARISONS, Comparison  # noqa: E402

SVG = "{http://www.w3.org/2000/svg}"
EMPTY = f"Before.\n{page.BEGIN}{page.END}After.\n"


def invented(comparison: Comparison, peer: float = 500) -> figures.Result:
    """Returns three rounds in which Starling's median is 2,000 and every peer's is `peer`."""
    return figures.Result(
        commit="0123abcd",
        build="the library",
        date="2026-01-02",
        machine="2 cores (Some CPU) with ext4",
        other_load_percent=1,
        seconds=60,
        peer_version="1.2.3",
        commands=["bench/some --rounds 3"],
        lines=[
            measurement.where | system.where | {measurement.key: factor * (peer if index else 2000)}
            for measurement in comparison.measurements
            for index, system in enumerate(comparison.systems)
            for factor in (3, 0.5, 1)
        ],
    )


def all_invented(peer: float = 500) -> dict[str, figures.Result]:
    return {name: invented(each, peer) for name, each in COMPARISONS.items()}


class Page(unittest.TestCase):
    def test_the_published_page_matches_the_stored_figures(self) -> None:
        docs = ROOT / "docs"
        present = (docs / page.PAGE).read_text(encoding="utf-8")
        for name, text in page.render(figures.load(docs / page.FIGURES), present).items():
            self.assertEqual((docs / name).read_text(encoding="utf-8"), text, name)

    def test_a_ratio_is_above_one_for_a_higher_rate_and_below_for_a_longer_time(self) -> None:
        text = page.render(all_invented(), EMPTY)[page.PAGE]
        self.assertIn("| Tasks, 64 in flight | 2,000/s | 500/s | **4.00** |", text)
        self.assertIn("| Detecting a kill, 100 nodes | 2.00 s | 500 ms | **0.25** |", text)
        self.assertIn("Redis 1.2.3", text)
        conditions = "Measured with the library of 0123abcd on 2026-01-02"
        self.assertEqual(text.count(conditions), len(COMPARISONS))

    def test_the_handwritten_text_stays_and_a_page_without_marks_is_refused(self) -> None:
        text = page.render(all_invented(), EMPTY)[page.PAGE]
        self.assertRegex(text, r"(?s)\ABefore\.\n.*\nAfter\.\n\Z")
        for mark in page.BEGIN, page.END:
            with self.assertRaisesRegex(figures.ComparisonError, "lacks the two lines"):
                page.render(all_invented(), EMPTY.replace(mark, ""))

    def test_rounds_of_another_size_do_not_enter_a_figure(self) -> None:
        result = invented(COMPARISONS["redis"])
        result["lines"] += [{"sets": "starling", "in_flight": 64, "per_second": 9000}] * 4
        rows = figures.rows_of(COMPARISONS["redis"], result)
        self.assertEqual([row.median(0) for row in rows], [2000, 9000, 2000])

    def test_numbers_have_three_significant_digits(self) -> None:
        texts = [figures.rounded(each) for each in (123456, 999.6, 12.34, 0.01234, 0)]
        self.assertEqual(texts, ["123,000", "1,000", "12.3", "0.0123", "0"])

    def test_a_missing_figure_is_an_error_that_names_it(self) -> None:
        results = all_invented()
        results["etcd"]["lines"] = [x for x in results["etcd"]["lines"] if "p99_ms" not in x]
        with self.assertRaisesRegex(figures.ComparisonError, "Starling .* of an update, p99"):
            page.render(results, EMPTY)
        del results["etcd"]
        with self.assertRaisesRegex(figures.ComparisonError, "--only etcd"):
            page.render(results, EMPTY)

    def test_the_page_links_every_chart_and_extreme_bars_stay_inside(self) -> None:
        for peer in 0.3, 2000, 5e6:
            charts = page.render(all_invented(peer), EMPTY)
            linked = re.findall(r"\((\S+\.svg)\)", charts.pop(page.PAGE))
            self.assertCountEqual(linked, charts)
            for chart in map(ET.fromstring, charts.values()):
                for bar in chart.iter(f"{SVG}rect"):
                    for start, size in ("x", "width"), ("y", "height"):
                        room = float(chart.attrib[size]) - float(bar.attrib[size])
                        self.assertTrue(0 <= float(bar.attrib[start]) <= room, bar.attrib)


class Command(unittest.TestCase):
    def setUp(self) -> None:
        self.docs = Path(self.enterContext(tempfile.TemporaryDirectory()), "docs")
        self.docs.mkdir()
        self.page = self.docs / page.PAGE
        self.page.write_text(EMPTY)
        self.enterContext(mock.patch.object(measuring, "ROOT", self.docs.parent))
        self.enterContext(mock.patch.object(measuring, "prepare"))
        self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        self.enterContext(contextlib.redirect_stderr(io.StringIO()))

    def compare(self, *arguments: str, peer: float = 500, failing: str = "") -> None:
        def measure(comparison: Comparison, _: measuring.Setup) -> figures.Result:
            if comparison.name == failing:
                raise figures.ComparisonError("the peer crashed")
            return invented(comparison, peer)

        with (
            mock.patch.object(measuring, "measure", measure),
            mock.patch.object(sys, "argv", ["compare", *arguments]),
        ):
            runpy.run_path(str(ROOT / "bench" / "compare"), run_name="__main__")

    def test_a_quick_run_writes_nothing(self) -> None:
        self.compare("--quick")
        self.assertEqual([*self.docs.iterdir()], [self.page])
        self.assertEqual(self.page.read_text(), EMPTY)

    def test_only_replaces_one_comparison_and_keeps_the_others(self) -> None:
        self.compare()
        self.compare("--only", "nats", peer=100)
        expected = all_invented() | {"nats": invented(COMPARISONS["nats"], 100)}
        self.assertEqual(figures.load(self.docs / page.FIGURES), expected)
        self.assertEqual(self.page.read_text(), page.render(expected, EMPTY)[page.PAGE])

    def test_rewrite_restores_the_page_without_measuring(self) -> None:
        self.compare()
        text = self.page.read_text()
        self.page.write_text(EMPTY)
        self.compare("--rewrite", peer=100)
        self.assertEqual(self.page.read_text(), text)

    def test_a_failed_comparison_loses_no_other_figures(self) -> None:
        with self.assertRaisesRegex(SystemExit, "--only nats"):
            self.compare(failing="nats")
        self.assertEqual(self.page.read_text(), EMPTY)
        self.compare("--only", "nats")
        self.assertEqual(figures.load(self.docs / page.FIGURES), all_invented())

    def test_the_stored_commands_name_no_folder_of_the_machine(self) -> None:
        setup = measuring.Setup(Path("/private/build/starling"), Path("/private/peers"), False)
        with (
            mock.patch.object(measuring, "output_of", return_value='{"version": "1.2.3"}') as run,
            mock.patch.object(measuring, "other_load_percent", return_value=0),
            mock.patch("os.sync"),
        ):
            results = [measuring.measure(each, setup) for each in COMPARISONS.values()]
        self.assertIn("/private/peers/bin/etcd", str(run.call_args_list))
        self.assertNotIn("/private", str(results))


if __name__ == "__main__":
    unittest.main()
