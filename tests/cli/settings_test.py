"""Settings as people write them in variables, files and flags. Uses a one-node mesh."""

import json
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parent))
from place import PROGRAM, Place

# The options of other commands that have the name and the meaning of an option of the node.
SHARED_WITH_NODE = {"dir", "secret-file"}


def run(place, line, given="", **variables):
    environment = {**place.env, "HOME": place.path + "/home", "XDG_STATE_HOME": place.path}
    return subprocess.run(
        [PROGRAM, *line.split()],
        env=environment | {"STARLING_NODE": "unix:" + place.socket} | variables,
        cwd=place.path,
        text=True,
        input=given,
        capture_output=True,
        timeout=15,
        check=False,
    )


def a_switch_is_on_only_for_a_word_that_means_true(place):
    def is_json(word):
        done = run(place, "version", STARLING_JSON=word)
        assert done.returncode == 0, (word, done.stderr)
        return done.stdout.startswith("{")

    assert not any(map(is_json, ('"false"', "false\r", "'0'\r", " No ", "disabled", "\r")))
    assert all(map(is_json, ("1", '"true"', "YES\r", "on", "enabled")))
    for word in ("false;", "maybe", "2", '"false'):
        done = run(place, "version", STARLING_JSON=word)
        assert done.returncode == 2, (word, done)
        assert "STARLING_JSON" in done.stderr, done.stderr


def the_home_directory_in_a_path_is_expanded_or_refused(place):
    home = Path(place.path, "home")
    for number, start in enumerate(("~", "$HOME", "${HOME}")):
        assert run(place, "id new", STARLING_DIR=f"{start}/{number}\r").returncode == 0
        assert (home / str(number) / "node.key").exists()
    for path in ("~ann/keys", "$DATA/keys", '"/keys"'):
        assert run(place, f"id new --dir={path}").returncode == 2, path
    assert run(place, "id new --dir=~/keys", HOME="").returncode == 2
    assert not {"~", "$HOME", '"'} & {each.name for each in Path(place.path).iterdir()}


def the_home_directory_in_an_argument_is_expanded_or_refused(place):
    Path(place.path, "home").mkdir(exist_ok=True)
    assert run(place, "backup ~/monday.db").returncode == 0
    assert Path(place.path, "home/monday.db").exists()
    assert run(place, "restore $HOME/monday.db --dir ~/rehearsal --rehearse").returncode == 0
    refused = run(place, "backup $BACKUPS/monday.db")
    assert refused.returncode == 2, refused
    assert "cannot be expanded" in refused.stderr, refused
    assert run(place, "set ~/key $HOME").returncode == 0


def a_folder_that_an_earlier_release_has_made_is_still_found(place):
    made = run(place, "id new --dir=./~/earlier -o name")
    found = run(place, "id show --dir=~/earlier -o name")
    assert (found.returncode, found.stdout) == (0, made.stdout), found
    assert "not expanded" in found.stderr


def the_variables_of_a_node_reach_no_option_with_another_meaning(place):
    Path(place.path, "order.json").write_text('{"type": "object"}')
    pushed = run(place, "contract push order.json -o name", STARLING_NAME="picker-1")
    assert pushed.stdout.startswith("order"), pushed
    assert "unix:" not in run(place, "mcp config", STARLING_HTTP="unix:/run/node.sock").stderr
    commands = json.loads(run(place, "help --all --json").stdout)["items"]
    options = {each["name"]: {x["name"] for x in each["options"]} for each in commands}
    for command in options.keys() - {"node", "join"}:
        for option in options[command] & options["node"] - SHARED_WITH_NODE:
            variable = {"STARLING_" + option.upper().replace("-", "_"): "unix:~nobody"}
            shown = run(place, f"{command} --verbose --help", **variable)
            assert shown.returncode == 0, (command, option, shown.stderr)
            assert "nobody" not in shown.stderr, (command, option)


def sizes_take_the_usual_spellings(place):
    def apply(size):
        return run(place, "apply", json.dumps({"storage": {"memory": size}}))

    for size in ("1GB", "1Gi", "1.5G", "2 GiB", "1500mb"):
        assert apply(size).returncode == 0, size
    for size in ("1,5G", "1.G", ".5G", "1GG", "100000000.0", "0.05G", "1.5T"):
        assert apply(size).returncode == 2, size


def a_secret_or_key_is_read_from_utf8_and_refused_in_utf16(place):
    def diff(text, encoding):
        path = Path(place.path, "saved.txt")
        path.write_text(text, encoding=encoding, newline="\r\n")
        path.chmod(0o600)
        return run(place, "policy diff --root-key saved.txt", '{"may_apply": ["admin"]}')

    key = Path(place.path, "node", "root.key").read_text(encoding="ascii")
    secret = run(place, "cluster secret").stdout
    assert diff(key, "utf-8-sig").returncode == 0
    assert "error E621" in diff(secret, "utf-8-sig").stderr  # valid, but of another mesh
    for text in (key, secret):
        for encoding in ("utf-16", "utf-16-le", "utf-16-be"):
            done = diff(text, encoding)
            assert done.returncode != 0, done.stderr
            assert "iconv" in done.stderr, done.stderr


def apply_says_when_a_key_overrides_may_apply(place):
    key = next(Path(place.path, "node").glob("*root*"))
    for agent, owner, is_told in ("admin", "a", False), ("admin", "b", False), ("bob", "c", True):
        policy = json.dumps({"may_apply": ["admin"], "records": {"price/": {"owners": owner}}})
        done = run(place, f"apply --force --as {agent}", policy, STARLING_ROOT_KEY=str(key))
        assert done.returncode == 0, done.stderr
        assert ("overrides may_apply" in done.stderr) == is_told, done.stderr


def a_restore_beside_the_live_node_names_its_error(place):
    place.json("backup", place.path + "/backup.db")
    refused = run(place, "restore backup.db --json", STARLING_DIR="~/copy")
    assert refused.returncode != 0, refused
    assert "node_duplicate" in refused.stdout + refused.stderr, refused


def a_bad_setting_stops_a_node_before_it_creates_a_file(place):
    for setting in (
        "--bind nonsense",
        "--advertise nonsense",
        "--mesh missing.json",
        "--http tcp:1",
        "--http unix:/" + "a" * 200,
        "--socket-group no-such-group",
        "--tcp nonsense",
        "--drain soon",
        "--api 127.0.0.1:0 --join nonsense",
    ):
        done = run(place, "node --dir refused " + setting)
        assert done.returncode != 0, setting
        assert not Path(place.path, "refused").exists(), (setting, done.stderr)


def a_hash_begins_a_comment_only_at_the_start_of_a_word(place):
    Path(place.path, "node.conf").write_text("# a note\n #drain = 1s\ndrain = so#on\t# why\n")
    assert "--drain so#on: " in run(place, "node --config node.conf").stderr


def a_secret_that_others_can_read_is_refused(place):
    assert run(place, "cluster secret --out open.secret").returncode == 0
    Path(place.path, "open.secret").chmod(0o644)
    done = run(place, "node --dir refused --secret-file open.secret --peers 127.0.0.1:1")
    assert "chmod 600 open.secret" in done.stderr, done.stderr


def a_long_list_is_refused_before_it_is_parsed(place):
    numbers = "[" + "7," * 20_000_000 + "7]"
    for line, given in ("set samples -", numbers), ("import -", f'{{"samples": {numbers}}}'):
        done = run(place, line, given)
        assert "more than 16777216 bytes or 2097151 items" in done.stderr, done.stderr


def a_python_agent_is_pointed_to_its_own_commands(place):
    for line in "run agent.py", "run agent:agent", "run --skill a agent.py", "replay agent:agent":
        assert "python -m starling" in run(place, line).stderr, line


PARTS = (
    a_bad_setting_stops_a_node_before_it_creates_a_file,
    a_hash_begins_a_comment_only_at_the_start_of_a_word,
    a_secret_that_others_can_read_is_refused,
    a_long_list_is_refused_before_it_is_parsed,
    a_python_agent_is_pointed_to_its_own_commands,
    a_switch_is_on_only_for_a_word_that_means_true,
    the_home_directory_in_a_path_is_expanded_or_refused,
    the_home_directory_in_an_argument_is_expanded_or_refused,
    a_folder_that_an_earlier_release_has_made_is_still_found,
    the_variables_of_a_node_reach_no_option_with_another_meaning,
    sizes_take_the_usual_spellings,
    a_secret_or_key_is_read_from_utf8_and_refused_in_utf16,
    apply_says_when_a_key_overrides_may_apply,
    a_restore_beside_the_live_node_names_its_error,
)

if __name__ == "__main__":
    with Place() as one:
        for part in PARTS:
            part(one)
    print("settings: all parts passed")
