#!/bin/bash
# Starts a node on every host of a Slurm job, runs a command beside each node, and stops the mesh:
#
#   sbatch --nodes=8 mesh.sbatch python agent.py
#
# The job's working directory must be shared between the hosts, because it holds the secret.
#SBATCH --job-name=starling
#SBATCH --ntasks-per-node=1
set -euo pipefail
: "${1:?usage: sbatch mesh.sbatch COMMAND...}"

secret=$PWD/starling-$SLURM_JOB_ID.secret
# On a local disk: the journal does not work on a network file system.
directory=${TMPDIR:-/tmp}/starling-job-$SLURM_JOB_ID
export STARLING_NODE=unix:$directory/node.sock

starling cluster secret --out "$secret"
srun --overlap starling node --secret-file "$secret" --peers slurm --api 0.0.0.0:7900 \
    --dir "$directory" --http "$STARLING_NODE" --join-timeout 2m &
nodes=$!

stop() {
    srun --overlap starling leave > /dev/null || kill "$nodes" || true
    wait "$nodes" || true
    srun --overlap rm -rf "$directory" || true
    rm -f "$secret"
}
trap stop EXIT

srun --overlap starling status --wait --timeout 2m > /dev/null
srun --overlap "$@"
