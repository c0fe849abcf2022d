# Distributes one model-checking search over sixteen workers, as an indexed Job.
#
#   kubectl create configmap question --from-file=question.toml=models/large/crash-and-partition.toml
#   dynamo secrets private && kubectl create secret generic workers --from-file=private/member.secrets
#   kubectl apply -f deploy/kubernetes/workers.yaml
#   kubectl logs -f -l job-name=dynamo-workers,batch.kubernetes.io/job-completion-index=0 --tail=-1
#
# If one worker dies, the others exit with code 2. All workers then restart and resume from their checkpoints.
# A pod that moves to another machine loses the checkpoint in its `emptyDir`, and the Job fails. To prevent that, mount
# a volume that all pods share.
# `completions`, `parallelism` and the `seq` command below must give the same number of workers.
# deploy/Containerfile explains how to build the image.
apiVersion: v1
kind: Service
metadata:
  name: dynamo-workers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { job-name: dynamo-workers }
---
# Workers do not encrypt their connections, so only the other workers may reach them.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: dynamo-workers
spec:
  podSelector:
    matchLabels: { job-name: dynamo-workers }
  ingress:
    - from:
        - podSelector:
            matchLabels: { job-name: dynamo-workers }
---
apiVersion: batch/v1
kind: Job
metadata:
  name: dynamo-workers
spec:
  completionMode: Indexed
  completions: 16
  parallelism: 16
  # The loss of one worker restarts all sixteen, and each restart counts towards this limit.
  backoffLimit: 64
  template:
    spec:
      restartPolicy: OnFailure
      subdomain: dynamo-workers
      # The group may read the mounted secrets. A worker refuses a file that all users can read.
      securityContext: { fsGroup: 1000 }
      containers:
        - name: worker
          image: dynamo-lab:0.2.0
          imagePullPolicy: IfNotPresent
          # Exit code 1 (unexpected verdict) is a result, not a failure of the job.
          # The shell passes SIGTERM on. It then fails, so that the Job repeats an evicted pod.
          command: ["/bin/sh", "-c"]
          args:
            - >-
              seq -f 'dynamo-workers-%g.dynamo-workers' 0 15 > /states/hosts || exit;
              trap 'kill $!; wait $!; exit 143' TERM;
              dynamo check /question/question.toml --spill /states
              --workers /states/hosts --worker "$JOB_COMPLETION_INDEX" --secrets /secrets/member.secrets &
              wait $! || [ $? -eq 1 ]
          resources:
            requests: { cpu: "1", memory: 4Gi, ephemeral-storage: 10Gi }
            limits: { memory: 4Gi }
          volumeMounts:
            - { name: question, mountPath: /question, readOnly: true }
            - { name: secrets, mountPath: /secrets, readOnly: true }
            - { name: states, mountPath: /states }
      volumes:
        - name: question
          configMap: { name: question }
        - name: secrets
          # 288 is the mode 0440.
          secret: { secretName: workers, defaultMode: 288 }
        - name: states
          emptyDir: {}
