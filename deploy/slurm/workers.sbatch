#!/bin/bash
# Distributes one model-checking search over many workers, one worker per task.
#
#   cargo build --release --features workers
#   sbatch --nodes=4 --ntasks-per-node=16 deploy/slurm/workers.sbatch large.toml --spill /scratch/states
#
# To resume an interrupted search, repeat the command with the same number of tasks. Each task needs its earlier files,
# so give --spill a folder that all machines share, or request the same machines.
# The script runs $DYNAMO, or ./target/release/dynamo by default.
#SBATCH --job-name=dynamo-workers
#SBATCH --cpus-per-task=1
#SBATCH --mem-per-cpu=4G
#SBATCH --output=workers-%j.log
set -euo pipefail

export DYNAMO=${DYNAMO:-./target/release/dynamo} HOSTS=workers-$SLURM_JOB_ID.hosts SECRETS=workers-$SLURM_JOB_ID.secrets
# The tasks of one machine share a control group, so each one needs its own limit.
export MEMORY=$((SLURM_MEM_PER_CPU * 3 / 4))MiB
"$DYNAMO" secrets "$SECRETS" > /dev/null
trap 'rm -r "$SECRETS"' EXIT
srun bash -c 'echo "$SLURM_PROCID $(hostname)"' | sort -n | cut -d' ' -f2 > "$HOSTS"
srun bash -c 'exec "$DYNAMO" check "$@" --workers "$HOSTS" --worker "$SLURM_PROCID" --max-memory "$MEMORY" --secrets "$SECRETS/member.secrets"' worker "$@"
