# One search by sixteen workers, as an indexed Job.
#
#   kubectl create configmap question --from-file=question.toml=models/large/crash-and-partition.toml
#   kubectl apply -f deploy/kubernetes/workers.yaml
#   kubectl logs -f -l job-name=dynamo-workers,batch.kubernetes.io/job-completion-index=0 --tail=-1
#
# If a worker ends, all end with code 2, start again, and continue from their checkpoints. A pod that moves to another
# machine loses its `emptyDir`, and the Job fails: mount a volume that all pods share to prevent that.
# `completions`, `parallelism` and `seq` below must agree. `deploy/Containerfile` says how to make the image.
apiVersion: v1
kind: Service
metadata:
  name: dynamo-workers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { job-name: dynamo-workers }
---
# Workers trust whoever connects to them.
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
  # Each lost worker restarts all sixteen.
  backoffLimit: 64
  template:
    spec:
      restartPolicy: OnFailure
      subdomain: dynamo-workers
      containers:
        - name: worker
          image: dynamo-lab:0.1.0
          imagePullPolicy: IfNotPresent
          # 1 (not as expected) is a result like any other.
          command: ["/bin/sh", "-c"]
          args:
            - >-
              seq -f 'dynamo-workers-%g.dynamo-workers' 0 15 > /states/hosts &&
              dynamo check /question/question.toml --spill /states
              --workers /states/hosts --worker "$JOB_COMPLETION_INDEX" || [ $? -eq 1 ]
          resources:
            requests: { cpu: "1", memory: 4Gi, ephemeral-storage: 10Gi }
            limits: { memory: 4Gi }
          volumeMounts:
            - { name: question, mountPath: /question, readOnly: true }
            - { name: states, mountPath: /states }
      volumes:
        - name: question
          configMap: { name: question }
        - name: states
          emptyDir: {}
