"""The batch script of packaging/slurm, under Debian's Slurm on one host."""

from clean_root import PACKAGING
from hosts import Network
from network import require
from test_slurm import start_slurm


def test_the_script_runs_a_command_beside_a_node_and_leaves_nothing(network: Network) -> None:
    require("slurmctld", "slurmd", "sbatch", "munged")
    (host,) = network.add("gpu01")
    start_slurm(host)
    (scratch := host.home / "scratch").mkdir()
    submit = ["sbatch", "--wait", "--output=job.log", str(PACKAGING / "slurm/mesh.sbatch")]
    for command, code in ("starling set key value && starling get key", 0), ("exit 7", 7):
        done = host.run(*submit, "sh", "-c", command, env={"TMPDIR": str(scratch)}, check=False)
        log = (host.home / "job.log").read_text()
        assert done.returncode == code, log
        assert code != 0 or "\nvalue\n" in log, log
        assert not [*scratch.iterdir(), *host.home.glob("*.secret")]
        assert host.run("pidof", "starling", check=False).stdout == ""
