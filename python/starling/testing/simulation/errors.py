"""The error of the simulator itself."""


class SimulationError(Exception):
    """A test failed without faults, or did something that cannot be simulated."""
