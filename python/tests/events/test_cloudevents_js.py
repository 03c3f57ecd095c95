"""Events of the official SDK for JavaScript.

scripts/python installs the SDK and sets NODE_PATH. Without it this test is skipped, or fails when
CI=true.
"""

from __future__ import annotations

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from starling.testing import PrivateMesh


def has_sdk() -> bool:
    if shutil.which("node") is None:
        return False
    asked = subprocess.run(["node", "-e", 'require("cloudevents")'], capture_output=True)
    return asked.returncode == 0


def test_an_event_of_the_sdk_for_javascript_comes_back(dev: PrivateMesh) -> None:
    if not has_sdk():
        give_up = pytest.fail if os.environ.get("CI") == "true" else pytest.skip
        give_up("node or its package cloudevents is missing; scripts/python installs them")
    program = Path(__file__).with_name("cloudevents_sdk.js")
    socket = dev.nodes()[0]["socket"]
    done = subprocess.run(["node", program, socket], capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, done.stderr
