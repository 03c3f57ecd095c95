"""These tests use the single file for x86-64 as their program."""

import pytest

from clean_root import standalone


@pytest.fixture(scope="session")
def program(tmp_path_factory):
    return standalone("x86_64", tmp_path_factory.mktemp("x86_64"))
