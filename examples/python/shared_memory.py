"""Three agents on three nodes share what they learn, and recall it by meaning.

    pip install numpy onnxruntime tokenizers huggingface_hub
    starling dev                             # in another terminal
    python examples/python/shared_memory.py

Sales and support write memories on their own nodes. Billing asks its node in other words, and finds
them. The embeddings come from all-MiniLM-L6-v2, which the first run downloads (90 MB).
"""

import asyncio
from importlib import import_module
from typing import Any

import starling

MODEL = "Xenova/all-MiniLM-L6-v2"
PADDING = 0  # the id of the token that fills short texts
MEMORIES = {
    "sales": [
        ("acme", "Acme wants invoices monthly, not after each order."),
        ("acme", "Their buyer Maria is on leave until March."),
        ("zenith", "Zenith pays once a year, in advance."),
    ],
    "support": [
        ("acme", "The export crashes on files above two gigabytes."),
        ("zenith", "Zenith threatened to cancel after last week's outage."),
        ("zenith", "Their staff log in through single sign-on."),
    ],
}


class Embedder:
    def __init__(self) -> None:
        download = import_module("huggingface_hub").hf_hub_download
        tokenizers, onnx = import_module("tokenizers"), import_module("onnxruntime")
        vocabulary = download(MODEL, "tokenizer.json")
        self._tokenizer = tokenizers.Tokenizer.from_file(vocabulary)
        if hasattr(self._tokenizer, "compile"):  # tokenizers 1.0 requires this step
            self._tokenizer = self._tokenizer.compile()
        self._model = onnx.InferenceSession(download(MODEL, "onnx/model.onnx"))

    def __call__(self, text: str) -> Any:
        """Returns a numpy array of 384 numbers: the mean of the tokens' embeddings."""
        ids = [
            int(each) for each in self._tokenizer.encode(text).ids if each != PADDING
        ]
        inputs = {
            "input_ids": [ids],
            "attention_mask": [[1] * len(ids)],
            "token_type_ids": [[0] * len(ids)],
        }
        return self._model.run(None, inputs)[0][0].mean(axis=0)


async def remember(agent: str, node: str, embed: Embedder) -> None:
    async with starling.connect(agent, node=node) as mesh:
        for number, (customer, text) in enumerate(MEMORIES[agent]):
            memory = {"text": text, "customer": customer, "embedding": embed(text)}
            # With three copies, the write returns once every node can find it.
            await mesh.set(f"memory/{agent}/{number}", memory, copies=3)


async def main(embed: Embedder) -> None:
    async with starling.connect("billing", node="dev-3") as mesh:
        await mesh.ensure_vector_index("memory/", 384)
        await asyncio.gather(
            remember("sales", "dev-1", embed), remember("support", "dev-2", embed)
        )
        for question, where in [
            ("How often should we send a bill?", '.customer == "acme"'),
            ("How often should we send a bill?", '.customer == "zenith"'),
            ("Which customer might end its subscription?", None),
        ]:
            (hit,) = await mesh.search("memory/", embed(question), k=1, where=where)
            print(question, where or "")
            print(f"  {hit.agent}: {hit.value['text']} ({hit.score:.2f})")


asyncio.run(main(Embedder()))
