# Many questions as an indexed Job: each pod takes its share of the scenarios, or of the rows of a table.
#
#   kubectl create configmap scenarios --from-file=my-scenarios/
#   kubectl apply -f deploy/kubernetes/questions.yaml
#   kubectl wait --for=condition=complete job/dynamo-questions --timeout=1h
#   for pod in $(kubectl get pods -l job-name=dynamo-questions --field-selector=status.phase=Succeeded -o name); do
#     kubectl logs "$pod" > "results-${pod##*-}.json"
#   done
#   dynamo merge results-*.json
#
# For a table, write `promises --n 4 --every r,w --search` in place of `check /scenarios/*.toml`.
# `completions` is the number of shares; --shard below must say the same. `deploy/Containerfile` says how to make the image.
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
          image: dynamo-lab:0.1.0
          imagePullPolicy: IfNotPresent
          # 1 (not as expected) and 2 (inconclusive) are results like any other.
          command: ["/bin/sh", "-c"]
          args:
            - >-
              dynamo check /scenarios/*.toml --timeout 50m --json
              --shard "$JOB_COMPLETION_INDEX/16" || [ $? -le 2 ]
          resources:
            requests: { cpu: "1", memory: 4Gi }
            limits: { cpu: "1", memory: 4Gi }
          volumeMounts:
            - { name: scenarios, mountPath: /scenarios, readOnly: true }
      volumes:
        - name: scenarios
          configMap: { name: scenarios, optional: true }
