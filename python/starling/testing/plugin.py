"""The pytest plugin. Only pytest imports this module, through the package's entry point."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from .private_mesh import PrivateMesh


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers", "starling_mesh(nodes=3): the size of the mesh of the starling_mesh fixture"
    )


@pytest.fixture
def starling_mesh(request: pytest.FixtureRequest) -> Iterator[PrivateMesh]:
    """A new, empty mesh of three nodes. `starling.connect()` finds it, and no other mesh.

    Set its size with `@pytest.mark.starling_mesh(nodes=1)`.
    """
    marker = request.node.get_closest_marker("starling_mesh")
    mesh = PrivateMesh(*marker.args, **marker.kwargs) if marker else PrivateMesh()
    # The mesh closes first, so that an agent's shutdown hooks still see its environment.
    with mesh.as_default(), mesh:
        yield mesh
