"""Keeps programs working that use `starling.Agent` for the records of `mesh.agents()`.

In release 6ab1d7b the name belonged to the class that is AgentInfo today.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from .records import AgentInfo


class AlsoNamesRecords(type):
    """The metaclass of Agent. It passes isinstance, `of` and the record's constructor on."""

    def __instancecheck__(cls, instance: object) -> bool:
        return super().__instancecheck__(instance) or (
            _is_base(cls) and isinstance(instance, AgentInfo)
        )

    if not TYPE_CHECKING:  # pyright would read this signature instead of Agent's

        def __call__(cls, *args: Any, **keywords: Any) -> Any:
            # Only a record has a list of skills, which is its third argument.
            if _is_base(cls) and (len(args) >= 3 or "skills" in keywords):
                return AgentInfo(*args, **keywords)
            return super().__call__(*args, **keywords)

    def of(cls, document: dict[str, Any]) -> AgentInfo:
        return AgentInfo.of(document)


def _is_base(cls: type) -> bool:
    return cls.__bases__ == (object,)
