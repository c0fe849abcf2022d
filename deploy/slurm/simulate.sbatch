#!/bin/bash
# Runs `dynamo simulate` on many seeds as an array job. Each task runs one shard of the seeds.
#
#   sbatch --array=0-15 deploy/slurm/simulate.sbatch models/simulations/faults.toml 10000 16
#   dynamo merge simulate-JOBID-*.json        # when the job is done
#
# SHARES (16 above) is the number of shards, and --array must run from 0 to SHARES-1. To repeat only a failed shard,
# name it and the first job, as in `JOB=JOBID sbatch --array=3`. Each task writes its result to ./simulate-JOBID-SHARE.json.
# The script runs $DYNAMO, or ./target/release/dynamo by default.
#SBATCH --job-name=dynamo-simulate
#SBATCH --cpus-per-task=1
#SBATCH --output=simulate-%A-%a.log
set -euo pipefail

setup=${1:?"usage: sbatch --array=0-15 $0 SETUP.toml RUNS SHARES [FIRST_SEED]"}
runs=${2:?"usage: sbatch --array=0-15 $0 SETUP.toml RUNS SHARES [FIRST_SEED]"}
shares=${3:?"usage: sbatch --array=0-15 $0 SETUP.toml RUNS SHARES [FIRST_SEED]"}
first=${4:-0}
share=$SLURM_ARRAY_TASK_ID
result=simulate-${JOB:-$SLURM_ARRAY_JOB_ID}-$share.json

# Exit code 1 (a run violated a property) is a result, not a failure of the job.
status=0
"${DYNAMO:-./target/release/dynamo}" simulate "$setup" --seed "$first" --runs "$runs" \
  --shard "$share/$shares" --threads "${SLURM_CPUS_PER_TASK:-1}" --json \
  > "$result.part" || status=$?
[ "$status" -le 1 ] || exit "$status"
mv "$result.part" "$result"
