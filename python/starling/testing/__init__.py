"""Tools for testing agents. They need no running mesh, and only `simulate` needs pytest.

`PrivateMesh` starts real nodes that nothing else can find, and injects faults. The pytest fixture
`starling_mesh` provides one. The fakes and `call` run a handler without any node. `simulate`
runs agents on a simulated mesh under many schedules of faults.
"""

from .fakes import FakeBidRequest as FakeBidRequest
from .fakes import FakeEvent as FakeEvent
from .fakes import FakeMessage as FakeMessage
from .fakes import FakeTask as FakeTask
from .fakes import call as call
from .fakes import call_sync as call_sync
from .private_mesh import PrivateMesh as PrivateMesh
from .running_agent import RunningAgent as RunningAgent
from .simulation.api import Simulation as Simulation
from .simulation.api import SimulationError as SimulationError
from .simulation.api import SimulationFailed as SimulationFailed
from .simulation.api import simulate as simulate
