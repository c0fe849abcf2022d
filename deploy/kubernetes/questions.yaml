# Checks many scenarios as an indexed Job. Each pod checks one shard of them.
#
#   kubectl create configmap scenarios --from-file=my-scenarios/
#   kubectl apply -f deploy/kubernetes/questions.yaml
#   kubectl wait --for=condition=complete job/dynamo-questions --timeout=1h
#   for pod in $(kubectl get pods -l job-name=dynamo-questions --field-selector=status.phase=Succeeded -o name); do
#     kubectl logs "$pod" > "results-${pod##*-}.json"
#   done
#   dynamo merge results-*.json
#
# To compute a table of guarantees instead, replace `check /scenarios/*.toml` with
# `promises --n 4 --every r,w --search`. Each pod then computes one shard of the rows.
# `completions` is the number of shards, and must equal the number after the slash in --shard.
# deploy/Containerfile explains how to build the image.
apiVersion: batch/v1
kind: Job
metadata:
  name: dynamo-questions
spec:
  completionMode: Indexed
  completions: 16
  parallelism: 16
  backoffLimit: 4
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: questions
          image: dynamo-lab:0.2.0
          imagePullPolicy: IfNotPresent
          # Exit codes 1 (unexpected verdict) and 2 (inconclusive) are results, not failures of the job.
          # The shell passes SIGTERM on. It then fails, so that the Job repeats an evicted pod.
          command: ["/bin/sh", "-c"]
          args:
            - >-
              trap 'kill $!; wait $!; exit 143' TERM;
              dynamo check /scenarios/*.toml --timeout 50m --json
              --shard "$JOB_COMPLETION_INDEX/16" &
              wait $! || [ $? -le 2 ]
          resources:
            requests: { cpu: "1", memory: 4Gi }
            limits: { cpu: "1", memory: 4Gi }
          volumeMounts:
            - { name: scenarios, mountPath: /scenarios, readOnly: true }
      volumes:
        - name: scenarios
          configMap: { name: scenarios, optional: true }
