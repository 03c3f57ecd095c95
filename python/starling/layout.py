"""Where the files of this package are, and the names that its modules had in releases.

Up to release 0.2, all of these modules were directly in `starling`. Programs import them from
there, and stored exceptions and pickles name them so. An old name gives the same module object as
the new one, so patches and isinstance work through either. Nothing is imported before it is used.
"""

from __future__ import annotations

import importlib
import os
import sys
from importlib.machinery import ModuleSpec
from types import ModuleType

# The paths in all subpackages begin with this, so it tells our frames from the application's.
FOLDER = os.path.dirname(__file__) + os.sep

# Only modules that a release had outside their present subpackage belong here.
_SUBPACKAGES = {
    "adapters": "extras opentelemetry_link pydantic_ai_codec skill_tools",
    "client": (
        "clock generics loop_thread offer_sources offers signatures spellings state_fields "
        "state_reads"
    ),
    "codec": "decoding encoding models scalars scopes shapes stable_values stored values",
    "deploys": "fingerprints",
    "steps": (
        "attempts call_names choices delivery hold_replay step_ids step_log step_pools "
        "step_retries step_threads step_values stored_errors"
    ),
    "transport": (
        "backoff connection_string forks local_node places program proxies remote_node "
        "remote_session session timeouts wire"
    ),
    "workers": (
        "bid_answers bidding consults emitting feature_server handlers inputs launcher "
        "mail_handler reloader runs serving skills slots supervisor watched_imports"
    ),
}
MOVED = {
    f"starling.{module}": f"starling.{subpackage}.{module}"
    for subpackage, modules in _SUBPACKAGES.items()
    for module in modules.split()
}


def moved_module(name: str) -> ModuleType:
    """The `__getattr__` of the package, because `starling.wire` needed no import of its own."""
    if f"starling.{name}" not in MOVED:
        raise AttributeError(f"module 'starling' has no attribute {name!r}")
    return importlib.import_module(f"starling.{name}")


class _OldNames:
    """A finder and loader for the names in MOVED. It ignores every other import."""

    def find_spec(self, name: str, path: object, target: object = None) -> ModuleSpec | None:
        return ModuleSpec(name, self) if name in MOVED else None  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        module = importlib.import_module(MOVED[spec.name])
        spec.loader_state = module.__spec__
        return module

    def exec_module(self, module: ModuleType) -> None:
        """Gives the module its own spec back, which the import system has just replaced."""
        if module.__spec__ is not None and module.__spec__.name in MOVED:
            module.__spec__ = module.__spec__.loader_state


sys.meta_path.append(_OldNames())
