"""Finds the `starling` program, which the client-only package does not include."""

from __future__ import annotations

import os
import shutil
import sysconfig

INSTALL = (
    "install the starling program: run `pip install .` at the root of Starling's repository, "
    "or install a wheel from its scripts/wheel"
)


def find() -> str | None:
    """The program that STARLING_PROGRAM names, else this environment's, else the one on PATH."""
    if named := os.environ.get("STARLING_PROGRAM"):
        return shutil.which(named)
    return shutil.which("starling", path=sysconfig.get_path("scripts")) or shutil.which("starling")


def hint(text: str) -> str:
    """A next step that needs the program, preceded by how to install it if it is missing."""
    return text if find() else f"{INSTALL}; then {text}"
