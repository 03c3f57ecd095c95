"""Chooses the size here, because the process that runs the seeds gets no STARLING_* variable."""

import sys
from pathlib import Path

sys.path.append(str(Path(__file__).parents[1] / "support"))

from effort import sized


def pytest_configure(config):
    if config.option.sim_seeds is None:
        config.option.sim_seeds = sized(None, small=3)
