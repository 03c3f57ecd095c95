"""A typed value is decoded as it was sent and fits its class's contract, or it is refused."""

import enum
import math
from dataclasses import dataclass, make_dataclass
from typing import Annotated, Any, Literal
from uuid import uuid4

import pytest
from pydantic import AliasChoices, BaseModel, ConfigDict, Field, RootModel, create_model

import starling
from starling.codec.stored import as_stored


class Level(enum.IntEnum):
    LOW = 1


class Right(enum.Flag):
    READ = 1
    WRITE = 2


@pytest.mark.parametrize(
    "field",
    [Field(1, validation_alias="n"), Field(1, serialization_alias="n"), Field(exclude=True)],
)
def test_field_that_would_be_lost_is_refused_by_name(field: Any) -> None:
    inner = create_model("Inner", count=(int, field))
    value = inner.model_validate({"n": 5, "count": 5})
    outer = create_model("Outer", type=(list[inner], ...), metadata=(int, 0))
    for each in (value, outer(type=[value])):
        with pytest.raises(TypeError, match=r"Inner\.count"):
            as_stored(each)


@pytest.mark.usefixtures("dev")
@pytest.mark.parametrize(
    ("kind", "value", "field"),
    [
        (dict[str, Any], {"a": math.inf}, ...),
        (dict[str, Any], {"a": [b"abc"]}, ...),
        (bytes, b"abc", ...),
        (bytes, b"\xff", ...),
        (dict[Level, int], {Level.LOW: 1}, ...),
        (Right, Right.READ | Right.WRITE, ...),
        (int, 5, Field(alias="n")),
        (int, 5, Field(validation_alias="n")),
        (int, 5, Field(validation_alias=AliasChoices("n", "m"), serialization_alias="m")),
    ],
)
async def test_model_returns_whole_and_fits_its_contract(kind: Any, value: Any, field: Any) -> None:
    model = create_model("Model", __config__=ConfigDict(populate_by_name=True), x=(kind, field))
    sent = model(x=value)
    assert starling.decode(as_stored(sent), model) == sent
    async with starling.connect("ann") as mesh:
        await mesh.check_contract(await mesh.push_contract(uuid4().hex, model), sent)


def tagged(style: str, tag: str, *optional: str) -> Any:
    fields = {"kind": (Literal[tag], tag), **dict.fromkeys(optional, (str | None, None))}
    if style == "dataclass":
        return make_dataclass(tag, [(name, *rest) for name, rest in fields.items()])
    return create_model(tag, **fields)


@pytest.mark.usefixtures("dev")
@pytest.mark.parametrize("style", ["discriminator", "model", "dataclass"])
async def test_union_whose_tags_have_defaults_can_evolve(style: str) -> None:
    async with starling.connect("ann") as mesh:
        for version, added in enumerate(((), ("name",)), 1):
            pet = tagged(style, "cat", *added) | tagged(style, "dog")
            if style == "discriminator":
                pet = Annotated[pet, Field(discriminator="kind")]
            owner = make_dataclass("Owner", [("pet", pet)])
            assert await mesh.push_contract(f"pet-{style}", owner) == f"pet-{style}/{version}"


@dataclass
class Card:
    number: str
    cvc: int


@dataclass
class Cash:
    note: str | None = None


class Voucher(BaseModel):
    code: str = Field("", validation_alias="id")


def test_union_does_not_fall_back_to_a_class_that_knows_no_field() -> None:
    invalid = {"number": "4", "cvc": "bad"}
    for union in (Card | Cash, Cash | Card, Card | Voucher | None):
        with pytest.raises(starling.ValueMismatch, match="cvc"):
            starling.decode(invalid, union)
    assert starling.decode({}, Card | Cash) == Cash()
    assert starling.decode({"id": "a", "cvc": 1}, Card | Voucher).code == "a"
    assert starling.decode(invalid, Card | dict[str, str]) == invalid
    assert starling.decode(invalid, Card | RootModel[dict[str, str]]).root == invalid


@pytest.mark.usefixtures("dev")
def test_mail_handlers_of_different_types_are_refused() -> None:
    def card(message: starling.Message[Card]) -> None: ...
    def cash(message: starling.SyncMessage[Cash]) -> None:
        message.reply(message.data.note)

    with starling.connect_sync("till") as till, starling.connect_sync("payer") as payer:
        till.on_mail(card)
        till.on_mail(card)
        for other in (cash, print):
            with pytest.raises(starling.Invalid, match="different types"):
                till.on_mail(other)
        till.on_mail(cash, replace=True)
        till.ready()
        payer.send("till", Cash("ten"))
        assert [each["data"] for each in payer.messages(wait=30)] == ["ten"]


@pytest.mark.usefixtures("dev")
async def test_misplaced_types_are_named() -> None:
    def one(event: starling.Event[Card]) -> None: ...
    def many(events: list[starling.Event[Card]]) -> None: ...

    async with starling.connect("ann") as mesh:
        with pytest.raises(starling.Invalid, match="receives a list"):
            mesh.on("card", group="cards", batch=2)(one)
        with pytest.raises(starling.Invalid, match="receives one event"):
            mesh.on("card")(many)
        with pytest.raises(TypeError, match="not Card"):
            await mesh.set("card", Card("4", 1), type=Card)


def test_expired_note_says_why() -> None:
    assert starling.Note("1", "bob", "delivered", keep=-1).failure == "it expired"
    assert starling.Note("1", "bob", "read", keep=-1).failure == ""
