"""The size of a randomized test. effort.hpp is the same for C++."""

import os


def sized(full: int, small: int) -> int:
    """`scripts/test` without arguments chooses the small size, and all else the full one."""
    return small if os.environ.get("STARLING_TEST_SIZE") == "small" else full
