"""The Debian packages of the program under test, and clean Debian roots to install them in.

debootstrap makes the first root from the machine's own mirror, and it is kept in
~/.cache/starling. Delete that folder to get a newer one.
"""

import functools
import os
import re
import shlex
import shutil
import subprocess
import tempfile
from pathlib import Path

from network import Unsupported, require

ROOT = Path(__file__).resolve().parents[2]
PACKAGING = ROOT / "packaging"
PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "starling")
(DEMO_LOAD,) = re.findall(r"set -- (synthetic .*)", (ROOT / "scripts/demo").read_text())
DEMO = f"""
starling dev -n 5 > dev.log 2>&1 &
until starling status --node dev-5 --wait > /dev/null 2>&1; do kill -0 $!; sleep 0.2; done
starling load {DEMO_LOAD}
kill $!
wait $!
"""


def output_of(*command: str | Path) -> str:
    done = subprocess.run(command, capture_output=True, text=True, timeout=2 * 3600)  # a cold build
    assert done.returncode == 0, f"{command}: {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout


@functools.cache
def _packages_of(program: Path) -> "tempfile.TemporaryDirectory[str]":
    require("dpkg-deb", "dpkg-shlibdeps")
    folder = tempfile.TemporaryDirectory(prefix="packages-")
    options = ["--program", str(program), "--out", folder.name, "--fast"]
    if (program.parent / "libstarling.a").exists():
        options += ["--build", str(program.parent)]
    output_of(ROOT / "scripts/package", *options, "deb", "tar")
    return folder


def packages(program: Path, pattern: str) -> list[Path]:
    """The packages whose names match. They are built once, and removed when the tests end."""
    if found := sorted(Path(_packages_of(program).name).glob(pattern)):
        return found
    assert pattern.startswith("lib"), f"scripts/package made no {pattern}"
    raise Unsupported(f"there is no library beside {program}")


def standalone(machine: str, folder: Path) -> Path:
    """Unpacks the archive of the single file into the folder, and returns the program."""
    options = ["--machine", machine, "--out", str(folder), "--fast"]
    archive = output_of(ROOT / "scripts/package", *options, "standalone").strip()
    output_of("tar", "-C", folder, "--strip-components=1", "-xf", archive)
    return folder / "starling"


def _base(suite: str) -> Path:
    if not (CACHE / suite).exists():
        require("debootstrap")
        selection = ["Label: Debian", "Origin: Debian"]
        mirrors = output_of("apt-get", "indextargets", "--format", "$(REPO_URI)", *selection)
        if not mirrors:
            raise Unsupported("apt has no mirror of Debian")
        CACHE.mkdir(parents=True, exist_ok=True)
        fresh = tempfile.mkdtemp(dir=CACHE)
        os.chmod(fresh, 0o755)
        # In its own mount namespace, so that a failure leaves nothing mounted.
        bootstrap = ["debootstrap", "--variant=minbase", suite, fresh, mirrors.split()[0]]
        output_of("unshare", "--mount", *bootstrap)
        os.rename(fresh, CACHE / suite)
    return CACHE / suite


class CleanRoot:
    """A copy of a minimal Debian, with the given files in its /tmp."""

    def __init__(self, path: Path, files: list[Path], suite: str = "bookworm") -> None:
        if os.geteuid() != 0:
            raise Unsupported("this test needs root")
        require("unshare", "chroot")
        self.path = path
        output_of("cp", "-a", _base(suite), path)
        for name in "etc/hosts", "etc/resolv.conf":  # to reach the mirror as the machine does
            shutil.copyfile("/" + name, path / name)
        settings = output_of("apt-config", "dump", "Acquire::http", "Acquire::Check-Valid-Until")
        (path / "etc/apt/apt.conf.d/99machine").write_text(settings)
        for file in files:
            shutil.copy(file, path / "tmp")

    def shell(self, script: str) -> list[str]:
        """The command that runs a script inside. All its processes end with it."""
        isolated = ["unshare", "--pid", "--kill-child", f"--mount-proc={self.path}/proc"]
        variables = ["env", "-i", f"PATH={PATH}", "DEBIAN_FRONTEND=noninteractive"]
        return [*isolated, "chroot", str(self.path), *variables, "bash", "-ec", script]

    def demo(self) -> list[str]:
        """The command that runs the load of scripts/demo inside, without root."""
        return self.shell(f"useradd -m demo; su - demo -c 'bash -e' <<< {shlex.quote(DEMO)}")

    def administer(self, script: str) -> str:
        """Runs a script with the machine's network, which apt needs."""
        return output_of(*self.shell(script))
