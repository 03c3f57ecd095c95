"""The checks of scripts/docs find stale pages, broken links and unlisted pages."""

import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[1] / "scripts"))

from manual import links, main, markdown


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
        stale = main.stale_pages({root / f"{n}.md": "a\n" for n in ("same", "changed", "missing")})
        self.assertEqual(
            [each.split()[0] for each in stale],
            ["docs/reference/changed.md", "docs/reference/missing.md"],
        )

    def test_help_text_is_not_read_as_markup(self):
        self.assertEqual(markdown.escape("a/** < `b/**`"), "a/\\*\\* &lt; `b/**`")
        self.assertNotIn("\n#", markdown.wrap("x" * markdown.WIDTH + " # a comment"))


if __name__ == "__main__":
    unittest.main()
