"""The size of a long test. effort.hpp is the same for C++."""

import os
from typing import TypeVar

Size = TypeVar("Size")


def sized(full: Size, small: Size) -> Size:
    """`scripts/test` without arguments chooses the small size, and all else the full one."""
    return small if os.environ.get("STARLING_TEST_SIZE") == "small" else full
