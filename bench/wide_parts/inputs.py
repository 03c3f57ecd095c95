"""The values that the cells send. The seed chooses their shapes, and their sizes are fixed."""

import json
import random
import string
from collections.abc import Callable
from typing import Any, TypedDict

DOCUMENT_BYTES = 200_000
PATCHED_BYTES = 50_000  # a patch refuses a value above 64 KiB
TEXT_BYTES = 5_000_000
DIMENSIONS = 384
# These need an escape or several bytes, or resemble the special forms of values.
AWKWARD_WORDS = ('"yes"', "end.\n", "C:\\tmp", "$20", "größer", "naïve", "注文", "👍")


class Inputs(TypedDict):
    values: dict[str, dict[str, Any]]  # a call adds its number to one, as the field "n"
    counts: dict[str, int]  # of the keys in a listing, and the elements of a set
    vector: list[float]


class Shapes:
    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.words = [self.word(1, 9) for _ in range(400)]
        self.words += self.random.choices(AWKWARD_WORDS, k=self.random.randint(2, 20))

    def word(self, shortest: int, longest: int) -> str:
        length = self.random.randint(shortest, longest)
        return "".join(self.random.choices(string.ascii_lowercase, k=length))

    def text(self, words: int) -> str:
        return " ".join(self.random.choices(self.words, k=words))

    def field(self, depth: int) -> Callable[[], Any]:
        """Chooses the type of a field, and returns a function that makes its values."""
        draw, largest = self.random, 10 ** self.random.randint(1, 13)
        match draw.choice(["integer", "flag", "name", *(["list", "map"] if depth else [])]):
            case "integer":
                return lambda: draw.randrange(largest)
            case "flag":
                return lambda: draw.choice([True, False, None])
            case "name":
                return lambda: self.text(1)
            case "list":
                item = self.field(depth - 1)
                return lambda: [item() for _ in range(draw.randrange(4))]
            case _:
                return self.record(draw.randint(1, 3), depth - 1)

    def record(self, size: int, depth: int) -> Callable[[], dict[str, Any]]:
        # With the underscore, no name is a keyword, so each can be a field of a dataclass.
        fields = {f"{self.word(1, 6)}_{i}": self.field(depth) for i in range(size)}
        return lambda: {name: make() for name, make in fields.items()}

    def chat(self, size: int) -> list[dict[str, Any]]:
        details, words = self.record(self.random.randint(2, 4), 2), self.random.randint(12, 40)
        messages: list[dict[str, Any]] = []
        while size > 0:
            role, text = ("user", "model")[len(messages) % 2], self.random.randint(1, words)
            messages.append({"role": role, "text": self.text(text), **details()})
            compact = json.dumps(messages[-1], ensure_ascii=False, separators=(",", ":"))
            size -= len(compact.encode()) + 1
        return messages


def inputs_of(seed: int, scale: float) -> Inputs:
    shapes = Shapes(seed)
    draw, chat = shapes.random, shapes.chat(DOCUMENT_BYTES)
    period, page = draw.randint(5, 100), shapes.text(2000)
    scored = [
        {**message, "score": draw.random()} if i % period == 0 else message
        for i, message in enumerate(chat)
    ]
    values: dict[str, dict[str, Any]] = {
        "small": {"text": shapes.text(10), **shapes.record(1, 0)()},
        "50kB": {"messages": chat[: len(chat) * PATCHED_BYTES // DOCUMENT_BYTES]},
        "doc": {"messages": chat},
        "doc+fractions": {"messages": scored},
        "doc+typed": {"messages": chat},
        "doc+datetime": {"messages": chat, "at": "2027-01-09T12:00:00Z"},
        "5MB": {"text": page * round(TEXT_BYTES / len(page.encode()))},
    }
    return Inputs(
        values=values,
        counts={"few": 10, "many": max(10, round(10_000 * scale))},
        vector=[draw.gauss(0, 1) for _ in range(DIMENSIONS)],
    )
