"""What pytest tells the explorer: its `--sim-*` options, and the rest of an assignment."""

from __future__ import annotations

from dataclasses import dataclass

HANG_SECONDS = 30.0


@dataclass(frozen=True)
class Options:
    """None stands for an option that is not given."""

    seeds: int | None = None
    seed: int | None = None
    plan: str | None = None
    real: bool | None = None
    record: bool | None = None
    jobs: int | None = None
    hang: float | None = None

    @property
    def is_replay(self) -> bool:
        return self.seed is not None or self.plan is not None

    @property
    def is_real(self) -> bool:
        return bool(self.real or self.record)

    def complaint(self) -> str:
        """Names an option that is out of range or would have no effect; empty if there is none."""
        for name, least in ("seeds", 0), ("seed", 0), ("jobs", 1), ("hang", 0.1):
            value = getattr(self, name)
            if value is not None and not least <= value < 10**18:
                return f"invalid --sim-{name} {value}: use {least} or more"
        given = [name for name, value in vars(self).items() if value is not None]
        for mode in "record", "real", "plan", "seed":
            allowed = {mode, "real"} if mode == "record" else {mode}
            if mode in given:
                other = next((name for name in given if name not in allowed), None)
                return f"--sim-{other} has no effect with --sim-{mode}" if other else ""
        return ""


@dataclass(frozen=True)
class Assignment:
    """One test for one explorer. The numbers are descriptors that the explorer inherits."""

    node_id: str
    selector: str  # the argument that makes pytest collect it
    arguments: list[str]  # of pytest
    options: Options
    jobs: int
    command: str  # runs this test in the user's shell
    reports: str  # the path of the plan and the page, without an ending
    program: str
    folder: str
    library: int
    terminal: tuple[int, int]
    preload: str | None  # the user's own LD_PRELOAD
