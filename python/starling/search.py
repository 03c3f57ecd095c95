"""Similarity search over the vectors in the state."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, fields
from typing import Any

from .codec.encoding import is_array
from .errors import Conflict
from .named_errors import PolicyMalformed
from .policy import POLICY_KEY, Policy
from .records import Document, Record

_VECTOR_DEFAULTS = {"field": "embedding", "metric": "cosine"}
_APPLY_ATTEMPTS = 10


@dataclass(slots=True, repr=False)
class Hit(Record[Any]):
    """A record that a search found."""

    score: float = 0.0  # higher is more similar; for the metric l2, the negated distance

    def __repr__(self) -> str:
        return f"{Record.__repr__(self)[:-1]}, score {self.score:.4g}>"


_RECORD_FIELDS = [each.name for each in fields(Record)]


def _hit_of(document: Document, as_of_ms: float | None) -> Hit:
    record = Record.of(document, as_of_ms)
    copied = {name: getattr(record, name) for name in _RECORD_FIELDS}
    return Hit(**copied, score=float(document["score"]))


def _numbers_of(vector: Any) -> Any:
    if is_array(vector):
        return vector.tolist()
    is_sequence = isinstance(vector, Iterable) and not isinstance(vector, str | bytes | dict | set)
    return list(vector) if is_sequence else vector  # the node names what is wrong


def _with_vector_rule(policy: Document, prefix: str, rule: Document) -> Document | None:
    """The policy with this rule, or None if it already indexes the prefix in this way."""
    records = policy.get("records", {})
    covering = max((each for each in records if prefix.startswith(each)), key=len, default=None)
    rules = records.get(covering, {})
    if "vector" not in rules:
        return {**policy, "records": {**records, prefix: {**rules, "vector": rule}}}
    present = _VECTOR_DEFAULTS | rules["vector"]
    present["metric"] = present["metric"].lower()
    for name in ("field", "dimensions", "metric"):
        if present[name] != rule[name]:
            raise PolicyMalformed(
                f"records.{covering}.vector.{name} is {present[name]!r}, not {rule[name]!r}",
                "use another prefix, or change the rule with apply_policy()",
                code="E328",
            )
    if rule["index"] in ("exact", present.get("index")):
        return None
    changed = {**rules, "vector": {**rules["vector"], "index": rule["index"]}}
    return {**policy, "records": {**records, covering: changed}}


class Search(Policy):
    """Similarity search."""

    async def search(
        self,
        prefix: str,
        vector: Iterable[float],
        *,
        k: int = 10,
        where: str | None = None,
        exact: bool = False,
        with_vectors: bool = False,
    ) -> list[Hit]:
        """Finds the keys whose vectors are most similar to a vector, in this node's replica.

        Args:
            prefix: A prefix with a vector rule in the policy, or a longer one.
            vector: The query, as a list or a numpy array.
            k: The number of hits, 1 to 1,000.
            where: A condition on the value, such as '.customer == "acme"'. It applies before the
                top k are chosen.
            exact: Do not use the approximate index.
            with_vectors: Keep the vector field in the returned values.

        Returns:
            The hits, the most similar first.

        Raises:
            VectorIndexMissing: The policy has no vector rule for the prefix.
            VectorMalformed: The vector has the wrong length, or an element that is not finite.
        """
        query = {"prefix": prefix, "vector": _numbers_of(vector), "k": k, "where": where}
        query |= {"exact": exact, "with_vectors": with_vectors}
        answer = await self._node.call("POST", "/v1/search", query, safe=True)
        return [_hit_of(each, answer["as_of_ms"]) for each in answer["items"]]

    async def ensure_vector_index(
        self,
        prefix: str,
        dimensions: int,
        *,
        field: str = "embedding",
        metric: str = "cosine",
        index: str = "exact",
    ) -> None:
        """Adds a vector rule to the policy, unless the prefix has one. Other rules remain.

        Only a change needs a quorum and the right to apply the policy.

        Args:
            prefix: The beginning of the keys.
            dimensions: The length of each vector, 1 to 4,096.
            field: The top-level field that holds the vector.
            metric: "cosine", "dot" or "l2".
            index: "hnsw" adds the approximate index. "exact" does not remove one.

        Raises:
            PolicyMalformed: The prefix has a rule with another field, length or metric.
            NoQuorum: The policy could not be changed.
        """
        rule = {"field": field, "dimensions": dimensions, "metric": metric.lower(), "index": index}
        policy = await self.policy()
        for attempts_left in reversed(range(_APPLY_ATTEMPTS)):
            changed = _with_vector_rule(policy.value or {}, prefix, rule)
            if changed is None:
                return
            try:
                await self.apply_policy(
                    changed, if_version=policy.version, reason=f"index {prefix}"[:64]
                )
                return
            except Conflict:
                if attempts_left == 0:
                    raise
            policy = await self.get(POLICY_KEY, latest=True)
