"""pydantic sends a secret as asterisks, and the receiver must not take those for the secret."""

from __future__ import annotations

import copy
import pickle
from dataclasses import dataclass
from typing import Any

import pydantic
import pytest

import starling
from starling.codec.stored import as_stored
from starling.testing import FakeTask, call


class Login(pydantic.BaseModel):
    password: pydantic.SecretStr
    keys: dict[str, list[pydantic.SecretBytes]] = {}
    pin: pydantic.SecretStr = pydantic.SecretStr("")


@dataclass
class Job:
    login: Login


class Revealed(pydantic.BaseModel):
    password: pydantic.SecretStr

    @pydantic.field_serializer("password")
    def reveal(self, password: pydantic.SecretStr) -> str:
        return password.get_secret_value()


def received() -> Login:
    login = Login.model_validate({"password": "hunter2", "keys": {"db": [b"key"]}})
    return starling.decode(as_stored(Job(login)), Job).login


def test_reading_a_masked_secret_fails_and_names_its_field() -> None:
    login = received()
    for each in login, copy.deepcopy(login), pickle.loads(pickle.dumps(login)):
        with pytest.raises(starling.SecretMasked, match=r"Login\.password"):
            each.password.get_secret_value()
    with pytest.raises(starling.SecretMasked, match=r"Login\.keys"):
        login.keys["db"][0].get_secret_value()


def test_a_model_with_a_masked_secret_can_be_compared_printed_and_forwarded() -> None:
    login = received()
    assert login == received()
    assert "**********" in repr(login)
    assert as_stored(login)["password"] == "**********"
    assert login.pin.get_secret_value() == ""


def test_a_secret_that_was_sent_as_it_is_can_be_read() -> None:
    sent = as_stored(Revealed(password=pydantic.SecretStr("hunter2")))
    for value in sent, {"password": "hunter2"}:
        assert starling.decode(value, Revealed).password.get_secret_value() == "hunter2"


async def test_a_typed_step_does_not_return_the_mask_as_the_secret() -> None:
    async def handler(task: starling.Task[Any]) -> None:
        fresh = Login(password=pydantic.SecretStr("hunter2"))
        login = await task.step("login", lambda: fresh, returns=Login)
        with pytest.raises(starling.SecretMasked):
            login.password.get_secret_value()

    await call(handler, FakeTask(None))
