"""scripts/docs finds stale pages, broken links, unlisted pages and the adapters' names."""

import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[1] / "scripts"))

from manual import exports, links, main, markdown, python_page
from manual.sources import SourceError


class ManualChecks(unittest.TestCase):
    def tree(self, files):
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, text in files.items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(text)
        return root

    def test_missing_files_and_headings_are_reported_with_their_line(self):
        root = self.tree(
            {
                "a.md": "[ok](docs/b.md#get-v1x)\n[`two`\nlines](c.md)\n[x](docs/b.md#comment)\n",
                "docs/b.md": "## `GET /v1/{x}`\n```sh\n# comment\n```\n",
            }
        )
        self.assertEqual(
            links.broken_links(root),
            ["a.md:2: c.md does not exist", "a.md:4: b.md has no heading #comment"],
        )

    def test_links_in_code_and_external_links_are_ignored(self):
        root = self.tree({"a.md": "`f[0](x)` [x](https://example.org)\n```\n[&c](auto)\n```\n"})
        self.assertEqual(links.broken_links(root), [])

    def test_a_page_missing_from_the_navigation_is_reported(self):
        root = self.tree({"mkdocs.yml": "nav:\n  - x/a.md\n", "docs/a.md": "", "docs/x/a.md": ""})
        self.assertEqual(links.unlisted_pages(root), ["docs/a.md: add it to nav in mkdocs.yml"])

    def test_changed_and_missing_pages_are_stale(self):
        root = self.tree({"same.md": "a\n", "changed.md": "b\n"})
        pages = {root / f"{n}.md": "a\n" for n in ("same", "changed", "missing")}
        stale = main.stale_pages(root, pages)
        self.assertEqual([each.split()[0] for each in stale], ["changed.md", "missing.md"])

    def test_help_text_is_not_read_as_markup(self):
        self.assertEqual(markdown.escape("a/** < `b/**`"), "a/\\*\\* &lt; `b/**`")
        self.assertNotIn("\n#", markdown.wrap("x" * markdown.WIDTH + " # a comment"))

    def test_public_definitions_are_found_although_the_module_cannot_be_imported(self):
        root = self.tree(
            {
                "p/__init__.py": "with needs():\n    from .a import B as A\n__all__ = ['A']\n",
                "p/a.py": "from .b import B\n",
                "p/b.py": "import absent\nclass B: ...\nasync def f(): ...\ndef _g(): ...\n",
            }
        )
        self.assertEqual(list(exports.public_definitions(root, "p.b")), ["B", "f"])
        found = exports.public_definitions(root, "p")
        self.assertEqual({name: tree.name for name, tree in found.items()}, {"A": "B"})

    def test_a_missing_module_or_exported_name_is_an_error(self):
        root = self.tree({"p.py": "__all__ = ['gone']\n"})
        with self.assertRaisesRegex(SourceError, "p exports gone"):
            exports.public_definitions(root, "p")
        with self.assertRaisesRegex(SourceError, "no module q"):
            exports.public_definitions(root, "q")

    def test_the_reference_has_the_adapters_without_importing_them(self):
        text = "\n".join(python_page.adapter_blocks())
        for name in ("langgraph.serve", "pydantic_ai.Durability", "openai_agents.tools"):
            self.assertIn(f"### starling.{name}\n", text)
        self.assertIn("Saver(\n    mesh: Mesh | SyncMesh,\n", text)
        self.assertIn("| `keep` | How many checkpoints", text)
        self.assertFalse(sys.modules.keys() & python_page.ADAPTERS.keys())


if __name__ == "__main__":
    unittest.main()
