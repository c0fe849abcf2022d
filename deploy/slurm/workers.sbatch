#!/bin/bash
# One search by many workers, one for each task.
#
#   cargo build --release --features workers
#   sbatch --nodes=4 --ntasks-per-node=16 deploy/slurm/workers.sbatch large.toml --spill /scratch/states
#
# The same command with as many tasks continues the search, if each task finds its files again: name a folder that all
# machines share, or ask for the same machines. The binary is ./target/release/dynamo, or $DYNAMO.
#SBATCH --job-name=dynamo-workers
#SBATCH --cpus-per-task=1
#SBATCH --mem-per-cpu=4G
#SBATCH --output=workers-%j.log
set -euo pipefail

export DYNAMO=${DYNAMO:-./target/release/dynamo} HOSTS=workers-$SLURM_JOB_ID.hosts
srun bash -c 'echo "$SLURM_PROCID $(hostname)"' | sort -n | cut -d' ' -f2 > "$HOSTS"
srun bash -c 'exec "$DYNAMO" check "$@" --workers "$HOSTS" --worker "$SLURM_PROCID"' worker "$@"
