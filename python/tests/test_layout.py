"""Released programs and stored data name modules and classes, so those names must keep working."""

import importlib
import importlib.util
import pickle
import pkgutil
import re
import subprocess
import sys
from pathlib import Path

import pytest

import starling
from starling.codec.scopes import evaluated
from starling.deploys import builds, step_code
from starling.layout import FOLDER, MOVED
from starling.steps.stored_errors import replayed_error, stored_error
from starling.transport import local_node, wire
from starling.workers.tracebacks import traceback_of

ROOT = Path(__file__).parents[2]
FRAMEWORK_MODULES = {"starling.pydantic_ai_codec": "pydantic_ai"}


def run(program: str) -> str:
    return subprocess.check_output([sys.executable, "-c", program], text=True)


def test_every_module_of_the_last_flat_release_can_be_found() -> None:
    listing = ["git", "ls-tree", "--name-only", "9372c7f2:python/starling"]
    listed = subprocess.run(listing, cwd=ROOT, capture_output=True, text=True)
    if listed.returncode:
        pytest.skip("commit 9372c7f2 is not in this clone")
    names = re.findall(r"^([a-z]\w+)\.py$", listed.stdout, re.M)
    assert len(names) == 116
    assert not [name for name in names if not importlib.util.find_spec(f"starling.{name}")]


def test_no_module_or_subpackage_hides_an_old_name() -> None:
    assert not {each.name for each in pkgutil.iter_modules([FOLDER], "starling.")} & set(MOVED)


@pytest.mark.parametrize("old", sorted(MOVED))
def test_an_old_name_gives_the_same_module_as_the_new_name(old: str) -> None:
    if old in FRAMEWORK_MODULES:
        pytest.importorskip(FRAMEWORK_MODULES[old])
    module = importlib.import_module(old)
    assert module is importlib.import_module(MOVED[old]) is getattr(starling, old.split(".")[1])
    assert module.__name__ == module.__spec__.name == MOVED[old]


def test_each_form_of_import_works_as_the_first_use_of_an_old_name() -> None:
    run("""
from starling.launcher import load_agent
import starling.reloader
from starling import extras
from unittest import mock
assert load_agent is starling.workers.launcher.load_agent
assert starling.reloader is starling.workers.reloader and extras is starling.adapters.extras
assert starling.skills.Skill is starling.workers.skills.Skill
with mock.patch("starling.wire.REQUEST_EVENT", "patched"):
    assert starling.transport.wire.REQUEST_EVENT == "patched"
""")


def test_an_unknown_name_fails_as_in_any_package() -> None:
    with pytest.raises(AttributeError, match="module 'starling' has no attribute 'wires'"):
        _ = starling.wires
    with pytest.raises(ModuleNotFoundError, match=r"starling\.wires"):
        importlib.import_module("starling.wires")


def test_importing_the_package_loads_no_command_and_no_framework() -> None:
    loaded = set(run("import starling, sys; print(*sys.modules)").split())
    unwanted = {"starling.workers.reloader", "starling.adapters.extras", "pydantic", *MOVED}
    assert not loaded & unwanted


def test_public_classes_are_not_defined_in_subpackages() -> None:
    classes = [each for each in vars(starling).values() if isinstance(each, type)]
    assert starling.Record in classes
    assert not [each for each in classes if each.__module__.count(".") > 1]


@pytest.mark.parametrize(
    "name",
    [
        "starling:NotFound",
        "starling.wire:Broken",
        "starling.wire:Unsent",
        "starling.shapes:Mismatch",
        "starling.encoding:TooDeep",
        "starling.extras:MissingExtra",
    ],
)
def test_an_exception_is_stored_and_pickled_under_its_released_name(name: str) -> None:
    kind = pkgutil.resolve_name(name)
    stored = stored_error(kind("why"))
    assert f'"classes":["{name}"' in stored["python"]
    assert name.replace(":", "\n").encode() in pickle.dumps(kind, protocol=0)
    # In another process nothing has imported the old name yet.
    shown = run(f"""
from starling.steps.stored_errors import replayed_error
error = replayed_error({stored!r})
import pkgutil
print(isinstance(error, pkgutil.resolve_name({name!r})))
""")
    assert shown == "True\n"
    assert isinstance(replayed_error(stored), kind)


def test_a_pickle_of_a_release_finds_a_moved_class() -> None:
    assert pickle.loads(b"cstarling.local_node\nLocalNode\n.") is local_node.LocalNode


def test_the_logger_has_the_name_of_the_package() -> None:
    assert local_node.log.name == "starling"


@pytest.mark.parametrize("function", [starling.connect, wire.path_of, starling.decode])
def test_functions_of_every_subpackage_are_not_the_code_of_the_application(function) -> None:
    assert step_code._code_of(function) is None
    assert not list(builds._functions_of(function))
    assert not builds._files_of(function.__globals__)


def test_a_traceback_skips_the_leading_frames_of_another_subpackage() -> None:
    def handler() -> None:
        raise ValueError("why")

    with pytest.raises(ValueError, match="why") as raised:
        step_code.Change(handler, "id")()
    error = raised.value.with_traceback(raised.tb.tb_next)
    assert re.findall(r", in (\w+)", traceback_of(error)) == ["handler"]


def test_an_annotation_can_name_a_class_that_the_handler_did_not_import() -> None:
    handler = eval("lambda task: None", {})
    assert evaluated("Task", handler) is evaluated("starling.Task", handler) is starling.Task


def test_the_console_knows_every_subpackage() -> None:
    source = (ROOT / "console/src/screens/tasks/traceback.ts").read_text()
    known = re.search(r'SUBPACKAGES =\s*"(.*)"', source)[1].split("|")
    assert known == sorted(each.name for each in pkgutil.iter_modules([FOLDER]) if each.ispkg)
