"""Typed values are encoded and decoded without loss, and a mismatch names its field."""

from __future__ import annotations

import enum
import pickle
import sys
from collections.abc import Mapping, Sequence
from dataclasses import InitVar, dataclass, field
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from pathlib import Path
from typing import (
    Annotated,
    Any,
    ClassVar,
    Generic,
    Literal,
    NamedTuple,
    NewType,
    NotRequired,
    Optional,
    TypedDict,
    TypeVar,
)
from uuid import UUID

import pydantic
import pytest

import starling
from starling import decode
from starling.codec.decoding import has_class, schema_of
from starling.codec.stored import as_stored

T = TypeVar("T")
Sku = NewType("Sku", str)
ID = UUID(int=7)
NOON = datetime(2025, 1, 15, 12, tzinfo=UTC)


class Colour(enum.Enum):
    RED = "red"
    GREY = (1, 1)


class Right(enum.Flag):
    READ = 1
    WRITE = 2


@dataclass(frozen=True, slots=True)
class Item:
    sku: Sku
    price: Decimal = Decimal(0)


@dataclass
class Order:
    id: UUID
    items: list[Item]
    note: str | None
    tags: set[str] = field(default_factory=set)
    by_size: dict[int, Item] = field(default_factory=dict)
    limit: ClassVar[int] = 3

    def __post_init__(self) -> None:
        if len(self.items) > self.limit:
            raise ValueError("too many items")


@dataclass
class Page(Generic[T]):
    rows: list[T]
    next: Page[T] | None = None


@dataclass
class ItemPage(Page[Item]):
    total: int = field(init=False, default=0)


@dataclass
class Sum:
    left: Sum | Product | int
    kind: Literal["sum"] = "sum"


@dataclass
class Product:
    left: Sum | Product | int
    kind: Literal["product"] = "product"


@dataclass
class Scaled:
    size: int
    by: InitVar[int] = 1

    def __post_init__(self, by: int) -> None:
        self.size *= by


class Row(TypedDict):
    at: datetime
    count: NotRequired[int]


class Point(NamedTuple):
    x: float
    y: float = 0.0


class Customer(pydantic.BaseModel, strict=True, extra="forbid"):
    name: str = pydantic.Field(alias="fullName", min_length=1)
    since: datetime
    photo: bytes = b""

    @pydantic.computed_field
    def initial(self) -> str:
        return self.name[0]


class Box(pydantic.BaseModel, Generic[T]):
    inside: T


@dataclass
class Visit:
    customer: Customer
    minutes: Annotated[int, pydantic.Field(gt=0)]


ANN = Customer(fullName="Ann", since=NOON)
ORDER = Order(ID, [Item(Sku("a"), Decimal("1.10"))], None, {"b", "a"}, {4: Item(Sku("c"))})
ROUND_TRIPS = [
    (Order, ORDER),
    (list[Order | None], [None, ORDER]),
    (Optional[Item], None),  # noqa: UP045 - programs use both spellings
    (Mapping[str, Sequence[Item]], {"a": [Item(Sku("a"))]}),
    (tuple[Item, ...], (Item(Sku("a")),)),
    (tuple[int, Colour, Colour], (1, Colour.RED, Colour.GREY)),
    (Page[dict[UUID, Path]], Page([{ID: Path("/a")}], Page([]))),
    (Page[frozenset[bytes]], Page([frozenset({b"\xff"})])),
    (ItemPage, ItemPage([Item(Sku("a"))])),
    (Sum | Product, Product(Sum(Product(1)))),
    (Row, {"at": NOON, "other": 1}),
    (Point, Point(1.5, 2.0)),
    (Right, Right.READ | Right.WRITE),
    (datetime, NOON),
    (datetime, datetime(2025, 1, 15, 12, 0, 0, 5)),
    (datetime, NOON.astimezone(timezone(timedelta(hours=5, minutes=30)))),
    (list[datetime | date], [NOON, NOON.date()]),
    (time, time(10, 30)),
    (list[timedelta], [timedelta(), timedelta(-2, 10, 500), timedelta(seconds=100)]),
    (list[int | float | bool], [2, 2.0, True]),
    (list[UUID | str], [str(ID)]),
    (Customer, ANN),
    (Customer, Customer(fullName="Ann", since=NOON, photo=b"\xff")),
    (Box[Item], Box[Item](inside=Item(Sku("a")))),
    (Visit, Visit(ANN, 5)),
]


@pytest.mark.parametrize(("kind", "value"), ROUND_TRIPS)
def test_value_comes_back_equal_and_with_its_types(kind: Any, value: Any) -> None:
    back = decode(as_stored(value), kind)
    assert back == value
    if "tags" not in repr(value) and not isinstance(value, pydantic.BaseModel | Visit):
        assert repr(back) == repr(value)


def test_other_languages_get_the_usual_json() -> None:
    assert as_stored([ORDER, NOON, ANN]) == [
        {
            "id": str(ID),
            "items": [{"sku": "a", "price": "1.10"}],
            "note": None,
            "tags": ["a", "b"],
            "by_size": {"4": {"sku": "c", "price": "0"}},
        },
        "2025-01-15T12:00:00Z",
        {"fullName": "Ann", "since": "2025-01-15T12:00:00Z", "photo": ""},
    ]


@pytest.mark.parametrize(
    ("kind", "sent", "meant"),
    [
        (float, 2, 2.0),
        (int, 2.0, 2),
        (Decimal, 0.1, Decimal("0.1")),
        (datetime, "2025-01-15T12:00:00.000Z", NOON),
        (datetime, "2025-01-15t12:00:00.000000001z", NOON),
        (timedelta, "PT1H30M", timedelta(minutes=90)),
        (Order, {"id": ID.hex.upper(), "items": [], "newer": 1}, Order(ID, [], None)),
        (Point, [1], Point(1.0)),
        (Scaled, {"size": 2, "by": 3}, Scaled(6)),
        (Item | Scaled, {"size": 2}, Scaled(2)),
    ],
)
def test_forms_of_other_languages_are_accepted(kind: Any, sent: Any, meant: Any) -> None:
    assert repr(decode(sent, kind)) == repr(meant)


@pytest.mark.parametrize(
    ("kind", "sent", "path", "words"),
    [
        (Order, "text", "", "expected a map, got 'text'"),
        (Order, {"items": []}, "id", "missing"),
        (Order | None, {"id": ID.hex, "items": [{"sku": 5}]}, "items[0].sku", "a string, got 5"),
        (Order, {"id": ID.hex, "items": [{"sku": ""}] * 4}, "", "too many items"),
        (Item, {"sku": "a", "price": "cheap"}, "price", "a decimal number"),
        (ItemPage, {"rows": [], "next": {"rows": [1]}}, "next.rows[0]", "a map"),
        (dict[int, str], {"one": ""}, "one", "invalid key"),
        (list[int], [1, True], "[1]", "an integer, got True"),
        (int, 2.5, "", "an integer"),
        (int, float("inf"), "", "an integer"),
        (int | None, "5", "", "an integer or null"),
        (Literal[1], True, "", "one of 1"),
        (Colour, "blue", "", "one of 'red'"),
        (datetime, 1736942400, "", "a time such as"),
        (tuple[int, int], [1], "", "a list of 2"),
        (Row, {"count": 1}, "at", "missing"),
        (Sum | Product, {"kind": "product", "left": "x"}, "left", "got 'x'"),
        (list[Customer], [{"fullName": "", "since": 1}], "[0].fullName", "and 1 more"),
        (Visit, {"customer": as_stored(ANN), "minutes": 0}, "minutes", "greater than 0"),
    ],
)
def test_mismatch_names_the_field(kind: Any, sent: Any, path: str, words: str) -> None:
    with pytest.raises(starling.ValueMismatch, match=words) as caught:
        decode(sent, kind)
    for error in (caught.value, pickle.loads(pickle.dumps(caught.value))):
        assert (error.field, error.value) == (path, sent)
        assert path in str(error)


def test_recursive_union_decodes_each_part_a_bounded_number_of_times() -> None:
    made = []

    @dataclass
    class Leaf:
        def __post_init__(self) -> None:
            made.append(self)
            raise ValueError("refused")

    @dataclass
    class Left:
        down: Left | Other | Leaf

    @dataclass
    class Other:
        down: Left | Other | Leaf

    value: Any = {}
    for _ in range(14):
        value = {"down": value}
    with pytest.raises(starling.ValueMismatch):
        decode(value, Left)
    assert len(made) <= 2 * 14


def test_unsupported_type_is_named_with_its_field() -> None:
    @dataclass
    class Job:
        pace: complex

    with pytest.raises(TypeError, match=r"complex.*Job\.pace"):
        decode({}, list[Job])
    with pytest.raises(TypeError, match=r"job\['pace'\] has the type complex"):
        as_stored({"job": Job(1j)})
    with pytest.raises(TypeError, match="has the type type"):
        as_stored(Job)


def test_dataclass_that_contains_itself_is_refused() -> None:
    page: Page[Any] = Page([])
    page.rows += [page, page]
    with pytest.raises(starling.ValueTooDeep):
        as_stored(page)


def test_only_classes_make_an_annotation_count_without_validate() -> None:
    ignored = [int, dict, Any, None, Point, Path, Sku, dict[str, int], complex]
    decoded = [Item, Customer, Colour, UUID, Decimal, date, list[Item | None], Page[int]]
    decoded += [Row, list[Row]]  # it has a field of such a class
    assert [each for each in ignored + decoded if has_class(each)] == decoded


@pytest.mark.skipif(sys.version_info < (3, 12), reason="needs the type statement")
def test_recursive_and_generic_type_statements_are_decoded() -> None:
    names = dict(globals())
    exec("type Tree[X] = X | list[Tree[X]]", names)
    tree = names["Tree"][UUID]
    assert has_class(tree)
    assert decode([[ID.hex]], tree) == [[ID]]
    assert "$defs" in schema_of(tree)


def test_schema_of_a_dataclass_has_its_required_fields_and_definitions() -> None:
    schema = schema_of(Order)
    assert schema["required"] == ["id", "items"]
    assert schema["properties"]["items"] == {"type": "array", "items": {"$ref": "#/$defs/Item"}}
    assert list(schema["$defs"]) == ["Item"]
    assert schema_of(Page[int])["$ref"] == "#/$defs/Page"
    expected = Customer.model_json_schema()
    expected["properties"]["photo"] = {"default": "", "title": "Photo"}  # bytes are no JSON string
    assert schema_of(Customer) == expected
