"""Where the files of this package are, and under which names stored exceptions know them."""

import os

# The paths in all subpackages begin with this, so it tells our frames from the application's.
FOLDER = os.path.dirname(__file__) + os.sep

# Up to release 0.2, these modules were directly in `starling`.
_SUBPACKAGES = {
    "adapters": "extras opentelemetry_link pydantic_ai_codec skill_tools",
    "client": "clock generics loop_thread offer_sources offers signatures state_fields state_reads",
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
