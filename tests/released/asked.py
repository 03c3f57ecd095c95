"""What a node shows of everything it keeps, and what of that a later answer lacks."""
import json
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))),
                                "support"))

from mesh import Node, must  # noqa: E402  (the path above)

# Fields that say how long ago something was, or belong to one start of a node.
PASSING = {
    "age_ms", "as_of_ms", "remaining_ms", "last_heard_ms", "last_turn_ms", "oldest_batch_ms",
    "oldest_ms",
    "boot", "incarnation", "mine", "bound", "addresses", "ready", "converged", "free_bytes"}


class Kept(Node):
    """A node whose data directory is there already: without a mesh file it uses the kept one."""

    def __init__(self, root, name):    # no super(): that makes an identity
        self.name, self.prefix, self.words, self.process = name, [], [], None
        self.directory = os.path.join(root, name)
        self.socket = os.path.join(root, f"{name}.sock")
        self.log = os.path.join(root, f"{name}.log")
        self.mesh_file, self.log_level = "", "debug"

    def told(self, *words):
        """What a command about this node prints, as a document."""
        at = words.index("--") if "--" in words else len(words)
        return json.loads(must(*words[:at], "--node", f"unix:{self.socket}", "--json", *words[at:]))


def answers(node, dead="dead"):
    """Every document that commands and routes show of the node's state, by question.

    `dead` is the name of the command for dead letters in the node's release.
    """
    commands = [["ls", ""], ["members"], ["status"], ["task", "ls"], ["dead", "ls"]]
    routes = ["/v1/state", "/v1/members", "/v1/status", "/v1/tasks", "/v1/dead-letters"]
    for entry in node.get("/v1/state")["items"]:
        commands.append(["get", entry["key"]])
        routes.append("/v1/state/" + entry["key"].replace("/", "%2F"))
    for task in node.get("/v1/tasks")["items"]:
        commands.append(["task", "show", task["id"]])
        routes.append("/v1/tasks/" + task["id"])
    for task in node.get("/v1/dead-letters")["items"]:
        commands.append(["dead", "show", task["id"]])
        routes.append("/v1/dead-letters/" + task["id"])
    for name in ("leader", "gone"):
        commands.append(["register", "get", name])
        routes.append("/v1/registers/" + name)
    commands += [["lease", "show", "printer"], ["decide", "show", "ship"]]
    routes += ["/v1/leases/printer", "/v1/decisions/ship"]
    return {**{"starling " + " ".join([first, *rest]):
               node.told(dead if first == "dead" else first, *rest) for first, *rest in commands},
            **{"GET " + route: node.get(route) for route in routes}}


def lacking(shown, now, place=""):
    """Where `now` does not show what was shown before; more fields are no harm."""
    if isinstance(shown, dict) and isinstance(now, dict):
        # A task that waits is offered again and again, each time in an epoch of its own.
        passing = PASSING | ({"epoch"} if shown.get("state") == "waiting" else set())
        return [line for name, value in shown.items() if name not in passing
                for line in lacking(value, now.get(name, "(nothing)"), f"{place}.{name}")]
    if isinstance(shown, list) and isinstance(now, list) and len(shown) == len(now):
        return [line for i, (one, other) in enumerate(zip(shown, now))
                for line in lacking(one, other, f"{place}[{i}]")]
    same = type(shown) is type(now) and shown == now
    return [] if same else [f"{place}: {shown!r} became {now!r}"]
