"""The package works without the frameworks, and says which extra an integration needs."""

from __future__ import annotations

import subprocess
import sys
import tomllib
from pathlib import Path

import pytest
from conftest import FRAMEWORKS

from starling.adapters.extras import MissingExtra, needs

PROJECT = tomllib.loads((Path(__file__).parents[2] / "pyproject.toml").read_text())["project"]
HIDDEN = [*FRAMEWORKS.values(), "langchain_core", "ormsgpack", "openai", "pydantic", "uvicorn"]


@pytest.mark.parametrize("name", FRAMEWORKS)
def test_import_without_the_framework_names_the_extra_in_one_line(name: str) -> None:
    program = f"""
import sys
sys.modules.update(dict.fromkeys({HIDDEN}))  # importing them fails
import starling
try:
    import starling.{"a2a.server" if name == "a2a" else name}
except ImportError as error:
    print(error)
"""
    (line,) = subprocess.check_output([sys.executable, "-c", program], text=True).splitlines()
    extra = name.replace("_", "-")
    assert line.endswith(f"is not installed; run: pip install 'starling-mesh[{extra}]'")
    assert PROJECT["optional-dependencies"][extra]
    assert "dependencies" not in PROJECT


def test_framework_that_lacks_a_name_is_reported_as_another_version() -> None:
    with pytest.raises(MissingExtra, match="json is installed in an unsupported version"):
        with needs("langgraph"):
            from json import absent  # noqa: F401
