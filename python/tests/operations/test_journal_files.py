"""Real nodes whose journal is damaged, missing or in an unusual place."""

from __future__ import annotations

import itertools
import os
import resource
import shutil
import subprocess
import threading

import pytest
from mesh import await_true, free_ports
from recovery_nodes import Node, make_mesh, must, refusal, run

PAGE = 4096
LARGE = "".join(f"{number:08}" for number in range(100_000))


@pytest.fixture
def node(tmp_path_factory):
    """A running node that is the only member of its mesh."""
    node = Node(tmp_path_factory.mktemp("j") / "n")
    node.start()
    try:
        node.wait_for(ready=True)
        yield node
    finally:
        node.kill()


def stop(node):
    node.process.terminate()
    assert node.process.wait() == 0


def exported(node):
    """Starts the node, and returns its keys. None: the node has stopped by itself."""
    node.start()
    exports = []

    def has_ended():
        exports.append(run("export", "--node", node.address))
        return exports[-1].returncode == 0 or node.process.poll() is not None

    await_true(has_ended)
    node.kill()
    return exports[-1].stdout if exports[-1].returncode == 0 else None


def zeroed(page):
    return bytes(len(page))


def flipped(page):
    return page[:50] + bytes([page[50] ^ 8]) + page[51:]


@pytest.mark.parametrize("damage", [zeroed, flipped])
def test_a_damaged_page_is_reported_or_changes_no_value(node, damage, capfd):
    values = {"short": "paid", "long": "pay 100 EUR;" * 1000}
    if version := os.environ.get("STARLING_TEST_SQLITE"):  # from scripts/ci/newest_sqlite
        assert version in str(node.must("sql", "select sqlite_version()"))
        values["large"] = "pay 200 EUR;" * 6000
    for key, value in values.items():
        node.must("set", key, value)
    stop(node)
    intact = shutil.copytree(node.directory, node.directory.with_name("intact"))
    data = (intact / "journal.db").read_bytes()
    written = exported(node)
    assert all(value in written for value in values.values())

    for at in range(0, len(data), PAGE):
        shutil.rmtree(node.directory)
        shutil.copytree(intact, node.directory)
        changed = data[:at] + damage(data[at : at + PAGE]) + data[at + PAGE :]
        (node.directory / "journal.db").write_bytes(changed)
        check = run("journal", "check", "--dir", node.directory)
        capfd.readouterr()
        served = exported(node)
        is_right = served in (written, None)
        assert is_right, f"the damage at byte {at} was served"
        if served is None:
            assert "run starling restore" in capfd.readouterr().err, at
            assert check.returncode != 0, at


def test_a_restore_keeps_a_journal_behind_its_link(node):
    link, backup = node.directory / "journal.db", node.directory.with_name("backup.db")
    node.must("set", "order", "paid")
    node.must("backup", backup)
    stop(node)
    target = link.rename(node.directory.with_name("big-disk.db"))
    link.symlink_to(target)
    assert f"kept as {target}.replaced\n" in run("restore", backup, "--dir", node.directory).stderr
    assert link.is_symlink()
    assert "paid" in exported(node)


def store_large(node):
    with node.connect() as mesh:
        mesh.set("large", LARGE)
    assert len(list((node.directory / "journal.db-values").iterdir())) == 1


@pytest.mark.parametrize("source", ["backup", "crashed", "replaced"])
def test_a_value_in_a_file_is_exported_and_restored(node, source):
    node.must("backup", empty := node.directory.with_name("empty.db"))
    store_large(node)
    node.must("backup", file := node.directory.with_name("backup.db"))
    node.kill()
    must("journal", "check", "--dir", node.directory)
    assert list(file.parent.glob("backup.db*")) == [file]
    if source == "crashed":
        file = node.directory / "journal.db"
    if source == "replaced":
        must("restore", empty, "--dir", node.directory)
        file = node.directory / "journal.db.replaced"
    is_exported = LARGE in run("export", "--backup", file).stdout
    assert is_exported
    must("restore", file, "--dir", node.directory)
    is_restored = LARGE in exported(node)
    assert is_restored


def test_a_node_without_free_descriptors_reads_a_value_file_once_it_has_one(node):
    store_large(node)
    pid = node.process.pid
    limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    with node.connect() as mesh:
        mesh.get("small")  # the connection is open from here on
        used = set(map(int, os.listdir(f"/proc/{pid}/fd")))
        first_free = next(number for number in itertools.count() if number not in used)
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (first_free, limits[1]))
        relief = threading.Timer(0.5, resource.prlimit, (pid, resource.RLIMIT_NOFILE, limits))
        relief.start()
        is_whole = mesh.get("large").value == LARGE
        relief.join()
    assert is_whole


def test_a_value_gets_no_file_whose_directory_cannot_be_synced(node):
    store_large(node)
    pid, values = node.process.pid, node.directory / "journal.db-values"
    limits, before = resource.prlimit(pid, resource.RLIMIT_NOFILE), set(values.iterdir())
    with node.connect() as mesh:
        mesh.get("small")  # the connection is open from here on
        used = set(map(int, os.listdir(f"/proc/{pid}/fd")))
        first_free = next(number for number in itertools.count() if number not in used)
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (first_free + 1, limits[1]))
        mesh.set("other", "other" + LARGE)
        resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)
        assert set(values.iterdir()) == before
        assert mesh.get("other").value == "other" + LARGE


def test_a_node_does_not_start_without_its_value_files(node):
    store_large(node)
    stop(node)
    shutil.rmtree(node.directory / "journal.db-values")
    for command in (("journal", "check"), ("node", "--http", node.address)):
        said = refusal(*command, "--dir", node.directory)
        assert "journal_damaged" in said
        assert "put it back" in said
    assert "put it back" in refusal("journal", "check", "--mend", "--dir", node.directory)


def test_a_node_stops_when_its_value_files_are_deleted(node):
    store_large(node)
    stop(node)
    node.start()  # so that the node need not first notice the new directory
    node.wait_for(ready=True)
    shutil.rmtree(node.directory / "journal.db-values")
    assert node.process.wait(60) != 0


@pytest.mark.parametrize("is_missing", [False, True])
def test_mending_gives_up_only_the_values_whose_files_are_lost(node, is_missing):
    store_large(node)
    (file,) = (node.directory / "journal.db-values").iterdir()
    with node.connect() as mesh:
        mesh.set("other", LARGE + "2")
    node.kill()
    if is_missing:
        file.unlink()
    else:
        file.write_bytes(file.read_bytes().replace(b"00000007", b"0000000x"))
    assert "--mend" in refusal("journal", "check", "--dir", node.directory)
    assert must("journal", "check", "--mend", "--dir", node.directory)["lost_values"] == 1
    assert must("journal", "check", "--mend", "--dir", node.directory)["lost_values"] == 0
    assert not file.exists()
    node.start()
    node.wait_for(ready=True)
    with node.connect() as mesh:
        is_whole = mesh.get("other").value == LARGE + "2"
    assert is_whole
    assert "no node holds" in run("doctor", "--node", node.address).stdout


@pytest.mark.parametrize("keeps_values", [False, True])
def test_a_deleted_journal_is_saved_with_the_value_files_that_remain(node, keeps_values):
    node.must("set", "order", "paid")
    store_large(node)
    (node.directory / "journal.db").unlink()
    if not keeps_values:
        shutil.rmtree(node.directory / "journal.db-values")
    taken = node.must("backup", backup := node.directory.with_suffix(".db"))
    assert taken["complete"] == keeps_values
    saved = run("export", "--backup", backup).stdout
    found = ("paid" in saved, LARGE in saved)
    assert found == (True, keeps_values)


@pytest.mark.parametrize("is_empty", [False, True])
def test_the_only_member_does_not_start_without_its_journal(node, is_empty):
    node.must("set", "order", "paid")
    node.kill()
    journal = node.directory / "journal.db"
    journal.unlink()
    if is_empty:
        journal.touch()
    files = {path: path.read_bytes() for path in node.directory.iterdir()}
    start = ("node", "--dir", node.directory, "--http", node.address)
    assert "to start empty, move all files" in refusal(*start)
    assert {path: path.read_bytes() for path in node.directory.iterdir()} == files
    must("id", "show", "--dir", node.directory)  # creates a journal
    assert "journal_missing" in refusal(*start)
    shutil.rmtree(node.directory)
    assert exported(node) == ""


def test_a_node_whose_journal_is_deleted_refuses_writes_and_can_be_saved(node):
    node.must("set", "order", "paid")
    for path in node.directory.glob("journal.db*"):
        path.unlink()
    await_true(lambda: "journal_missing" in run("doctor", "--json", "--node", node.address).stdout)
    assert "journal_missing" in node.refusal("set", "order", "lost")
    node.must("backup", backup := node.directory.with_suffix(".db"))
    node.kill()
    must("restore", backup, "--dir", node.directory)
    assert "paid" in exported(node)


def test_a_member_without_its_journal_warns_and_copies(tmp_path_factory, request):
    first, second = nodes = make_mesh(tmp_path_factory.mktemp("j"), 2)
    for each in nodes:
        request.addfinalizer(each.kill)
        each.start()
    for each in nodes:
        each.wait_for(ready=True)
    first.must("set", "order", "paid")
    stop(second)
    log = second.directory.with_suffix(".log")
    assert "node.journal_missing" not in log.read_text()
    (second.directory / "journal.db").unlink()
    assert "paid" in exported(second)
    assert "warn node.journal_missing peers=1" in log.read_text()


@pytest.mark.parametrize("is_restored", [False, True])
def test_a_node_that_refuses_writes_is_not_ready(tmp_path_factory, request, is_restored):
    folder = tmp_path_factory.mktemp("j")
    nodes = make_mesh(folder, 3)
    node = nodes[-1]
    for each in nodes:
        request.addfinalizer(each.kill)
        each.start()
    node.wait_for(ready=True)
    node.must("set", "order", "paid", "--copies", 3)
    node.must("backup", folder / "backup.db")
    for each in nodes:
        stop(each)
    (node.directory / "journal.db").unlink()
    if is_restored:
        must("restore", folder / "backup.db", "--dir", node.directory)

    node.start()
    node.wait_for(name="n3")
    assert "not_ready" in node.refusal("task", "offer", "refund", 1)
    assert not node.must("status")["ready"]
    if not is_restored:
        assert "not_ready" in node.refusal("export")
    nodes[0].start()
    node.wait_for(ready=True)
    node.must("set", "order", "shipped")


def test_a_node_that_began_alone_copies_from_a_member_that_joined_later(tmp_path_factory, request):
    folder = tmp_path_factory.mktemp("j")
    one, other = (f"127.0.0.1:{port}" for port in free_ports(2))
    first, second = Node(folder / "a", "--bind", one), Node(folder / "b", "--mesh", folder / "m")
    for each in first, second:
        request.addfinalizer(each.kill)
    first.start()
    first.wait_for(ready=True)
    token = must("id", "new", "--dir", second.directory, "--address", other)["token"]
    first.must("mesh", "admit", token, "--root-key", folder / "a/root.key", "--out", folder / "m")
    second.start()
    second.wait_for(ready=True)
    first.must("set", "order", "paid", "--copies", 2)
    stop(first)
    (first.directory / "journal.db").unlink()
    assert "paid" in exported(first)
    assert "warn node.journal_missing peers=1" in (folder / "a.log").read_text()


def test_a_node_warns_if_its_journal_is_on_tmpfs(node):
    stop(node)
    kind = subprocess.check_output(["stat", "-f", "-c", "%T", node.directory], text=True)
    log = node.directory.with_suffix(".log").read_text()
    assert ("warn node.journal_on_tmpfs" in log) == (kind.strip() in ("tmpfs", "ramfs"))


@pytest.mark.parametrize("kind", ["link", "mount"])
def test_a_restore_keeps_a_directory_of_values_on_another_volume(node, kind):
    backup, values = node.directory.parent / "b.db", node.directory / "journal.db-values"
    stop(node)
    volume = node.directory.parent / "volume"
    volume.mkdir()
    if kind == "link":
        values.symlink_to(volume)
    else:
        values.mkdir()
        mounted = subprocess.run(["mount", "--bind", volume, values], check=False)
        if mounted.returncode != 0:
            pytest.skip("mounting is not permitted")

    def visit(then):
        node.start()
        node.wait_for(ready=True)
        with node.connect() as mesh:
            found = mesh.get("large").value
            mesh.set("large", then + LARGE)
        if not backup.exists():
            node.must("backup", backup)
        stop(node)
        return found and found.removesuffix(LARGE)

    try:
        assert [visit("backed up"), visit("replaced")] == [None, "backed up"]
        must("restore", backup, "--dir", node.directory)
        assert visit("restored") == "backed up"
        must("restore", node.directory / "journal.db.replaced", "--dir", node.directory)
        assert visit("last") == "replaced"
        assert values.samefile(volume)
    finally:
        node.kill()
        if kind == "mount":
            subprocess.run(["umount", values], check=True)
