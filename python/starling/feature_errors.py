"""The errors of features, a class for each name in the node's catalogue."""

from __future__ import annotations

from typing import Any

from .errors import Conflict, Failed, Invalid, NotFound


class FeatureMalformed(Invalid):
    """A name, subject or option of a feature is invalid."""


class FeatureMissing(NotFound):
    """The feature is not defined, or has been removed."""


class FeatureTaken(Conflict):
    """This version of the feature has another definition. Register a higher version."""


class FeatureOutdated(Conflict):
    """A higher version of the feature is registered."""


class FeatureUnserved(NotFound):
    """No stored value is young enough, and no server could compute one."""

    @property
    def value(self) -> Any:
        """The last value, or None if there is none."""
        return self.current.get("value")

    @property
    def age(self) -> float | None:
        """The age of the last value in seconds, or None if there is none."""
        return float(self.current["age_ms"]) / 1000 if self.current else None


class FeatureFailed(Failed):
    """The computation failed; the message has its reason. The next request starts a new one."""


class FeatureCycle(Invalid):
    """The feature depends on itself, or computations are nested more than 32 deep."""


class FeaturesFull(Invalid):
    """The mesh has reached its limit of features, or of their servers."""
