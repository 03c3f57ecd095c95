"""The README, the manual and the program's help use the field's terms, and no private ones.

The list has only phrases that have no ordinary sense in these texts. Code, and names of options and
fields, are exempt. CONTRIBUTING.md explains the vocabulary.

The manual describes one release, so only two pages name the number of a protocol level.
"""

import json
import os
import re
import subprocess
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
PROGRAM = os.environ.get("STARLING_PROGRAM")

# A pattern, and what to write instead.
PRIVATE_PHRASES = {
    r"(is|are|was|were|be) told(?! apart)|hears? of|heard of": "is notified, receives",
    r"whoever|nobody|somebody|everybody|anybody": "name the actor: node, client, worker",
    r"(result|report) counts|counts no more": "is accepted",
    r"stands (twice|behind|beside|under|still)|stood still": "appears, is stored, is paused",
    r"(keeps?|breaks?|broke|kept) (a|its|the|their) contract": "matches, violates",
    r"no second effect": "is idempotent",
    r"one history": "linearizable",
    r"what its writer had seen": "causal dependencies",
    r"place of (an|the) event": "offset",
    r"slots? of (a|the) group": "partition",
    r"members? of (a|the) (consumer )?group|group members?": "consumer",
    r"(has|have) done with": "acknowledges",
    r"comes? again": "is redelivered",
    r"in hand": "in flight",
    r"(gives?|gave|given) out": "emits",
    r"puts? off": "retries later",
    r"(is|are|was|were) given up|for good": "dead-lettered, permanently",
    r"anew": "reset, replay, again",
    r"(comes?|came) free|lets? go": "expires, is released",
    r"contest(s|ed)?|rivals?": "conflict, concurrent value",
    r"custodians?|announcers?|runners?": "task replica, task coordinator",
    r"rules of the mesh": "policy",
    r"(is|are|was|were) (cut off|away)": "partitioned, offline",
    r"puts? back": "restored, rolled back",
    r"givers?": "source node",
    r"newcomers?|guests?": "joining node",
    r"turns? of the (driver|loop)": "event loop iteration",
    r"(is|be|as) a text(?! \w)": "a string",
    r"planted mistakes?": "mutant",
    r"(make|makes|made) (it )?small": "shrink",
    r"mend(s|ed|ing)?": "fix, repair",
    r"(this|that|it) is no(?! longer)": "is not a valid ...",
    r"unless told": "by default",
}
PATTERNS = {
    re.compile(rf"(?<![\w-])(?:{phrase})(?![\w-])".replace(" ", r"\s+"), re.I): instead
    for phrase, instead in PRIVATE_PHRASES.items()
}
CODE = re.compile(r"^ *```.*?^ *```|`[^`]+`", re.S | re.M)
LEVEL_NUMBER = re.compile(r"\blevels?\s+\d+", re.I)
PAGES_ON_LEVELS = ("docs/operations/upgrade.md", "docs/internals/protocol.md", "CHANGELOG.md")


def findings(source, text):
    prose = CODE.sub(lambda code: "`" + "\n" * code[0].count("\n"), text)
    for pattern, instead in PATTERNS.items():
        for match in pattern.finditer(prose):
            line = prose.count("\n", 0, match.start()) + 1
            yield f"{source}:{line}: {' '.join(match[0].split())!r}; write: {instead}"


def level_numbers(source, text):
    for match in LEVEL_NUMBER.finditer(text):
        line = text.count("\n", 0, match.start()) + 1
        yield f"{source}:{line}: {' '.join(match[0].split())!r}; describe the current behaviour"


def output_of(*arguments):
    return subprocess.run([PROGRAM, *arguments], capture_output=True, text=True, check=True).stdout


class Vocabulary(unittest.TestCase):
    def assert_none(self, found):
        if found:
            self.fail("\n" + "\n".join(found))

    def test_a_phrase_is_found_across_lines_but_not_in_code(self):
        text = "```\nin hand\n```\n`custodians` --mend\nThe event in\nhand is no longer valid."
        self.assertEqual(list(findings("a.md", text)), ["a.md:5: 'in hand'; write: in flight"])

    def test_the_manual_has_no_private_phrase(self):
        pages = [ROOT / "README.md", ROOT / "python/README.md", *sorted(ROOT.glob("docs/**/*.md"))]
        self.assert_none([each for page in pages
                          for each in findings(page.relative_to(ROOT), page.read_text())])

    def test_a_level_number_is_found_across_lines_but_a_depth_is_not(self):
        text = "Values nest 14 levels deep.\nFrom [Level\n15](upgrade.md), it waits."
        self.assertEqual(list(level_numbers("a.md", text)),
                         ["a.md:2: 'Level 15'; describe the current behaviour"])

    def test_only_the_pages_on_upgrades_name_a_level_number(self):
        patterns = ("*.md", "*/README.md", "features/*/README.md", "docs/**/*.md")
        pages = {page.relative_to(ROOT) for each in patterns for page in ROOT.glob(each)}
        self.assert_none([each for page in sorted(pages) if str(page) not in PAGES_ON_LEVELS
                          for each in level_numbers(page, (ROOT / page).read_text())])

    @unittest.skipUnless(PROGRAM, "STARLING_PROGRAM is not set")
    def test_the_help_has_no_private_phrase(self):
        commands = [each["name"] for each in json.loads(output_of("help", "--json"))["items"]]
        calls = ["help", "help --all", "explain", *(f"help {x}" for x in commands)]
        self.assert_none([each for call in calls
                          for each in findings(f"starling {call}", output_of(*call.split()))])

    @unittest.skipUnless(PROGRAM, "STARLING_PROGRAM is not set")
    def test_the_openapi_document_has_no_private_phrase(self):
        without_field_names = re.sub(r'"\w+"', '""', output_of("openapi"))
        self.assert_none(list(findings("starling openapi", without_field_names)))


if __name__ == "__main__":
    unittest.main()
