"""A condition means what it says, and a value that is gone has no substitute."""

import copy
import uuid

import pytest

import starling


@pytest.fixture
def mesh(dev):
    with dev.connect_sync("ann", timeout=30) as client:
        client.merge_policy({"records": {"ledger/": {"strict": True}}})
        yield client


@pytest.fixture(params=["notes/", "ledger/"])
def key(request):
    return request.param + uuid.uuid4().hex


@pytest.mark.parametrize("method", ["set", "patch"])
def test_the_version_of_a_missing_key_lets_only_one_writer_in(mesh, key, method):
    missing, write = mesh.get(key), getattr(mesh, method)
    write(key, {"seat": "ann"}, if_version=missing.version)
    with pytest.raises(starling.Conflict):
        write(key, {"seat": "bob"}, if_version=missing.version)
    with pytest.raises(starling.Conflict):
        mesh.delete(key, if_version=missing.version)
    assert mesh.get(key).value == {"seat": "ann"}
    write(key, {"seat": "eve"}, if_version=...)


def test_the_version_of_a_missing_policy_is_a_condition(mesh):
    for change in mesh.apply_policy, mesh.merge_policy:
        with pytest.raises(starling.Conflict):
            change({"records": {"other/": {"ttl": "1h"}}}, if_version=None)


def draw(ledger):
    return {**ledger, "last": ledger["last"] + 1}


def test_a_repeated_update_does_not_return_the_value_of_a_later_one(mesh, key):
    mesh.set(key, {"last": 0, "terms": "x" * 2000})
    first = mesh.update(key, draw, id=f"{key}-17")
    mesh.update(key, draw, id=f"{key}-18")
    again = mesh.update(key, draw, id=f"{key}-17")
    assert again.version == first.version
    # The history has an overwritten large value only until the node removes it from its disk.
    assert again.unavailable or again.value == first.value


def test_a_repeated_transaction_does_not_return_the_values_of_a_later_one(mesh):
    key = "ledger/" + uuid.uuid4().hex
    mesh.set(key, {"last": 0})
    first = mesh.transact([key], lambda ledger: [draw(ledger)], id="order-17")
    mesh.transact([key], lambda ledger: [ledger], id="look")  # it leaves nothing in the history
    mesh.transact([key], lambda ledger: [draw(ledger)], id="order-18")
    assert mesh.transact([key], lambda ledger: [draw(ledger)], id="order-17") == first
    with pytest.raises(starling.ValueUnavailable) as gone:
        mesh.transact([key], lambda ledger: [ledger], id="look")
    assert (gone.value.changed, mesh.get(key).value["last"]) == ("yes", 2)


def test_a_listing_without_values_does_not_pass_for_nulls(mesh, key):
    mesh.set(key, None)
    [whole], [bare] = mesh.ls(key), mesh.ls(key, values=False)
    assert (whole.value, whole.unavailable) == (None, False)
    assert "value" not in mesh.request("GET", f"/v1/state?prefix={key}&keys_only=true")["items"][0]
    assert copy.deepcopy(bare) == bare != whole
    assert "(unavailable)" in repr(bare)
    with pytest.raises(starling.ValueUnavailable, match="values=False"):
        _ = bare.value


def test_a_step_can_record_a_listing_without_values(mesh, key):
    mesh.set(key, 1)

    @mesh.skill(skill := uuid.uuid4().hex)
    def names(_, task):
        returns = list[starling.Record]
        found = task.step("list", lambda: mesh.ls(key, values=False), returns=returns)
        return [(each.key, each.unavailable) for each in found]

    assert mesh.offer(skill, None, within=30) == [[key, True]]
