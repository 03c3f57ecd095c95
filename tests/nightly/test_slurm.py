"""--peers slurm under Debian's Slurm (slurmctld, slurmd, slurm-client and munge) on one host."""

import json
import time

from hosts import Host, Network, wait_for
from network import require

TASKS = 16
SLURM_CONF = """
ClusterName=test
SlurmctldHost={name}
SlurmUser=root
StateSaveLocation={home}/slurmctld
SlurmdSpoolDir={home}/slurmd
SlurmctldPidFile=/run/slurmctld.pid
SlurmdPidFile=/run/slurmd.pid
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
MpiDefault=none
MailProg=/bin/true
SlurmdParameters=config_overrides
NodeName={name} CPUs={tasks}
PartitionName=all Nodes={name} Default=YES State=UP
"""


def start_slurm(host: Host) -> None:
    host.write("/etc/slurm/slurm.conf", SLURM_CONF.format(**vars(host), tasks=TASKS))
    # Slurm must not change the machine's control groups.
    host.run("mount", "-t", "tmpfs", "none", "/sys/fs/cgroup")
    host.write("/etc/slurm/cgroup.conf", "CgroupPlugin=cgroup/v1\n")
    host.run("mkdir", "/run/munge", "slurmctld", "slurmd")
    host.run("mungekey", "--create", "--keyfile=/run/munge/key")
    files = ("--key-file=/run/munge/key", "--seed-file=/run/munge/seed")
    host.start("munged", "--foreground", *files)
    wait_for("munged", lambda: host.run("munge", "-n", check=False).returncode == 0)
    host.start("slurmctld", "-D")
    host.start("slurmd", "-D")
    wait_for("Slurm", lambda: host.run("sinfo", "-ho", "%T", check=False).stdout == "idle\n")


def test_srun_starts_sixteen_nodes_with_one_line(network: Network) -> None:
    require("slurmctld", "slurmd", "srun", "munged")
    (host,) = network.add("gpu01")
    start_slurm(host)
    host.run("starling", "cluster", "secret", "--out", "cluster.secret")
    began = time.monotonic()
    line = f"srun -n {TASKS} starling node --secret-file cluster.secret --peers slurm"
    job = host.start(*line.split())
    names = [f"gpu01-{task}" for task in range(TASKS)]

    def is_whole(name: str) -> bool:
        assert job.poll() is None, job.output()
        status = host.status("--node", name)
        return bool(status.get("ready") and status["alive"] == TASKS)

    wait_for("all nodes", lambda: all(map(is_whole, names)))
    print(f"{TASKS} nodes served {time.monotonic() - began:.1f} s after srun began")
    members = json.loads(host.run("starling", "members", "--json", "--node", names[0]).stdout)
    assert sorted(each["name"] for each in members["items"]) == sorted(names)
    host.run("starling", "register", "cas", "r", "7", "--if-version=0", "--node", names[-1])
    assert host.run("starling", "register", "get", "r", "--node", names[5]).stdout == "7\n"

    host.run("scancel", "--user=root")
    job.wait()
    wait_for("the nodes to end", lambda: not any(host.status("--node", name) for name in names))
