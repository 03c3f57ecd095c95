"""Similarity search against real nodes: the client, the command line and tokens."""

from __future__ import annotations

import asyncio
import json
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pytest
from token_mesh import TokenMesh

import starling
from starling.testing import PrivateMesh


@pytest.fixture(scope="module")
def nodes() -> Iterator[PrivateMesh]:
    with PrivateMesh() as mesh:
        yield mesh


async def test_a_search_at_another_node_filters_and_ranks(nodes: PrivateMesh) -> None:
    async with (
        nodes.connect("ann", timeout=30) as ann,
        nodes.connect("bob", node=2, timeout=30) as bob,
    ):
        await ann.ensure_vector_index("note/", 2, field="v", metric="L2")
        for number in range(6):
            value = {"v": (number, 0), "even": number % 2 == 0}
            await ann.set(f"note/{number // 3}/{number}", value, copies=3)
        hits = await bob.search("note/", [3, 0], k=3)
        assert [(hit.key, hit.score) for hit in hits] == [
            ("note/1/3", 0),
            ("note/0/2", -1),
            ("note/1/4", -1),
        ]
        assert (hits[0].value, hits[0].agent) == ({"even": False}, "ann")
        assert repr(hits[1]).endswith(", score -1>")
        (hit,) = await bob.search("note/1/", (3, 0), where=".even", with_vectors=True)
        assert hit.value == {"v": [4.0, 0.0], "even": True}
        await bob.delete("note/1/4")
        assert await bob.search("note/1/", (3, 0), where=".even") == []


async def test_mistakes_are_refused_by_name(nodes: PrivateMesh) -> None:
    async with nodes.connect(timeout=30) as mesh:
        await mesh.ensure_vector_index("strange/", 2)
        with pytest.raises(starling.VectorIndexMissing, match="nothing/"):
            await mesh.search("nothing/", [1, 0])
        wrong: list[Any] = [[1], [1, float("nan")], [[1, 0]], [], "text", [0.5] * 100_000]
        for vector in wrong:
            with pytest.raises(starling.VectorMalformed):
                await mesh.search("strange/", vector)
            with pytest.raises(starling.VectorMalformed, match="strange/a: embedding"):
                await mesh.set("strange/a", {"embedding": vector})
        with pytest.raises(starling.PolicyMalformed, match="dimensions is 2, not 3"):
            await mesh.ensure_vector_index("strange/inner/", 3)
        with pytest.raises(starling.PolicyMalformed, match="hnsw"):
            await mesh.ensure_vector_index("strange/", 2, index="ivf")
        assert await mesh.search("strange/", [1, 0]) == []


async def test_concurrent_rules_all_enter_the_policy(nodes: PrivateMesh) -> None:
    async def ensure(node: int) -> None:
        async with nodes.connect(node=node, timeout=30) as mesh:
            await mesh.ensure_vector_index(f"plan/{node}/", node)

    async with nodes.connect(timeout=30) as mesh:
        before = (await mesh.get("starling/policy", latest=True)).value or {"records": {}}
        await mesh.apply_policy({"records": before["records"] | {"plan/": {"strict": True}}})
        await asyncio.gather(*map(ensure, (1, 2, 3)))
        policy = await mesh.get("starling/policy", latest=True)
        for node in (1, 2, 3):
            rules = policy.value["records"][f"plan/{node}/"]
            assert (rules["strict"], rules["vector"]["dimensions"]) == (True, node)
        await ensure(1)
        assert (await mesh.policy()).version == policy.version


def test_numpy_arrays_are_stored_and_ranked_as_numpy_does(nodes: PrivateMesh) -> None:
    numpy = pytest.importorskip("numpy")

    @dataclass
    class Memory:
        embedding: Any
        weight: Any

    vectors = numpy.random.default_rng(1).standard_normal((100, 48)).astype(numpy.float32)
    with nodes.connect_sync(timeout=30) as mesh:
        mesh.ensure_vector_index("array/", 48, metric="dot")
        mesh.write([("set", f"array/{n}", {"embedding": each}) for n, each in enumerate(vectors)])
        mesh.set("array/0", Memory(vectors[0], numpy.float32(0.5)))
        assert mesh.get("array/0").value == {"embedding": vectors[0].tolist(), "weight": 0.5}
        for query in vectors[:5]:
            scores = vectors.astype(float) @ query.astype(float)
            best = numpy.argsort(-scores)[:10]
            hits = mesh.search("array/", query)
            assert [hit.key for hit in hits] == [f"array/{n}" for n in best]
            assert [hit.score for hit in hits] == pytest.approx(scores[best], rel=1e-12)
        with pytest.raises(starling.VectorMalformed):
            mesh.search("array/", vectors[:1])


def test_the_command_reads_a_vector_from_a_word_or_a_file(
    nodes: PrivateMesh, tmp_path: Path
) -> None:
    with nodes.connect_sync(timeout=30) as mesh:
        mesh.ensure_vector_index("doc/", 2)
        mesh.set("doc/a", {"embedding": [1, 0], "n": 1}, copies=3)
        mesh.set("doc/b", {"embedding": [0, 1], "n": 2}, copies=3)
    lines = nodes.run("search", "doc/", "[0, 2]", "-k", "1").stdout.splitlines()
    assert [line.split()[:2] for line in lines] == [["SCORE", "KEY"], ["1", "doc/b"]]
    (tmp_path / "query").write_text("[0, 2]\n")
    done = nodes.run("search", "doc/", f"@{tmp_path}/query", "--where", ".n == 1", "--json")
    assert [hit["key"] for hit in json.loads(done.stdout)["items"]] == ["doc/a"]
    assert "not a list of numbers" in nodes.run("search", "doc/", "invoices").stderr


def test_a_token_searches_only_what_it_may_read() -> None:
    with ExitStack() as stack:
        mesh = TokenMesh(Path(stack.enter_context(TemporaryDirectory())), stack)
        policy = {"records": {"m/": {"vector": {"dimensions": 1}}}}
        mesh.local()("PUT /v1/state/starling/policy", value=policy)
        for key in ("m/ann/1", "m/bob/1"):
            mesh.local()(f"PUT /v1/state/{key}", value={"embedding": [1]})
        ann = mesh.agent("ann", "write:m/ann/")
        hits = ann("POST /v1/search", prefix="m/ann/", vector=[1])["items"]
        assert [hit["key"] for hit in hits] == ["m/ann/1"]
        assert ann.refusal("POST /v1/search", prefix="m/", vector=[1]) == "scope_missing"


@pytest.mark.nightly
def test_the_example_recalls_by_meaning() -> None:
    pytest.importorskip("onnxruntime")
    pytest.importorskip("tokenizers")
    hub = pytest.importorskip("huggingface_hub")
    try:
        for name in ("tokenizer.json", "onnx/model.onnx"):
            hub.hf_hub_download("Xenova/all-MiniLM-L6-v2", name)
    except OSError as error:
        pytest.skip(f"the model is not available: {error}")
    example = Path(__file__).parents[3] / "examples/python/shared_memory.py"
    with PrivateMesh() as mesh, mesh.as_default():
        command = [sys.executable, str(example)]
        done = subprocess.run(command, capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == 0, done.stderr
    answers = done.stdout.splitlines()[1::2]
    expected = ["sales: Acme wants", "sales: Zenith pays", "support: Zenith threatened"]
    for answer, start in zip(answers, expected, strict=True):
        assert answer.strip().startswith(start)
