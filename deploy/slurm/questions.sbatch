#!/bin/bash
# Checks many scenarios, or computes a table of guarantees, as an array job. Each task handles one shard.
#
#   sbatch --array=0-15 deploy/slurm/questions.sbatch 16 check my-scenarios/
#   sbatch --array=0-15 deploy/slurm/questions.sbatch 16 promises --n 4 --every r,w --search --timeout 1h
#   dynamo merge questions-JOBID-*.json        # when the job is done
#
# SHARES (16 above) is the number of shards, and --array must run from 0 to SHARES-1. To repeat only a failed shard,
# name it and the first job, as in `JOB=JOBID sbatch --array=3`. Each task writes its result to ./questions-JOBID-SHARE.json.
# The script runs $DYNAMO, or ./target/release/dynamo by default.
#SBATCH --job-name=dynamo-questions
#SBATCH --cpus-per-task=1
#SBATCH --mem=8G
#SBATCH --output=questions-%A-%a.log
set -euo pipefail

shares=${1:?"usage: sbatch --array=0-15 $0 SHARES check|promises ..."}
shift
share=$SLURM_ARRAY_TASK_ID
result=questions-${JOB:-$SLURM_ARRAY_JOB_ID}-$share.json

# Exit codes 1 (unexpected verdict) and 2 (inconclusive) are results, not failures of the job.
status=0
"${DYNAMO:-./target/release/dynamo}" "$@" --shard "$share/$shares" --json > "$result.part" || status=$?
[ "$status" -le 2 ] || exit "$status"
mv "$result.part" "$result"
