"""Reports a framework that is not installed in one line that says what to install."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator


class MissingExtra(ModuleNotFoundError):
    """An integration was imported without the packages that it needs."""


@contextlib.contextmanager
def needs(extra: str) -> Iterator[None]:
    """Encloses the imports of a framework. `extra` is its name in pyproject.toml."""
    try:
        yield
    except ImportError as error:
        missing = isinstance(error, ModuleNotFoundError)
        cause = "is not installed" if missing else "is installed in an unsupported version"
        raise MissingExtra(
            f"{error.name or extra} {cause}; run: pip install 'starling-mesh[{extra}]'",
            name=error.name,
        ) from None
