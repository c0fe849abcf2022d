# Runs `dynamo simulate` on many seeds as an indexed Job. Each pod runs one shard of the seeds.
#
#   kubectl create configmap simulation --from-file=setup.toml=models/simulations/faults.toml
#   kubectl apply -f deploy/kubernetes/simulate.yaml
#   kubectl wait --for=condition=complete job/dynamo-simulate --timeout=1h
#   for pod in $(kubectl get pods -l job-name=dynamo-simulate --field-selector=status.phase=Succeeded -o name); do
#     kubectl logs "$pod" > "results-${pod##*-}.json"
#   done
#   dynamo merge results-*.json
#
# `completions` is the number of shards, and must equal the number after the slash in --shard.
# deploy/Containerfile explains how to build the image.
apiVersion: batch/v1
kind: Job
metadata:
  name: dynamo-simulate
spec:
  completionMode: Indexed
  completions: 16
  parallelism: 16
  backoffLimit: 4
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: simulate
          image: dynamo-lab:0.2.0
          imagePullPolicy: IfNotPresent
          # Exit code 1 (a run violated a property) is a result, not a failure of the job.
          # The shell passes SIGTERM on. It then fails, so that the Job repeats an evicted pod.
          command: ["/bin/sh", "-c"]
          args:
            - >-
              trap 'kill $!; wait $!; exit 143' TERM;
              dynamo simulate /setup/setup.toml --seed 0 --runs 10000 --threads 1 --json
              --shard "$(JOB_COMPLETION_INDEX)/16" &
              wait $! || [ $? -eq 1 ]
          env:
            - name: JOB_COMPLETION_INDEX
              valueFrom:
                fieldRef:
                  fieldPath: metadata.annotations['batch.kubernetes.io/job-completion-index']
          resources:
            requests: { cpu: "1", memory: 256Mi }
            limits: { memory: 1Gi }
          volumeMounts:
            - { name: setup, mountPath: /setup, readOnly: true }
      volumes:
        - name: setup
          configMap: { name: simulation }
