#!/bin/bash
# Many questions as an array job: each task takes its share of the scenarios, or of the rows of a table.
#
#   sbatch --array=0-15 deploy/slurm/questions.sbatch 16 check my-scenarios/
#   sbatch --array=0-15 deploy/slurm/questions.sbatch 16 promises --n 4 --every r,w --search --timeout 1h
#   dynamo merge questions-JOBID-*.json        # when the job is done
#
# --array must be 0 to one less than the number of shares; a share that failed can be run again alone, with
# --array=3. The binary is ./target/release/dynamo, or $DYNAMO. Results come to ./questions-JOBID-SHARE.json.
#SBATCH --job-name=dynamo-questions
#SBATCH --cpus-per-task=1
#SBATCH --mem=8G
#SBATCH --output=questions-%A-%a.log
set -euo pipefail

shares=${1:?"usage: sbatch --array=0-15 $0 SHARES check|promises ..."}
shift
share=$SLURM_ARRAY_TASK_ID
result=questions-$SLURM_ARRAY_JOB_ID-$share.json

# 1 (not as expected) and 2 (inconclusive) are results like any other.
status=0
"${DYNAMO:-./target/release/dynamo}" "$@" --shard "$share/$shares" --json > "$result.part" || status=$?
[ "$status" -le 2 ] || exit "$status"
mv "$result.part" "$result"
