# A campaign of a million seeds in four pods. It needs Kubernetes 1.33, a storage class that several nodes can mount,
# and the image of deploy/Dockerfile in your registry. When the Job has ended, apply kubernetes-merge.yaml.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: taffrail-campaign
spec:
  accessModes: [ReadWriteMany]
  resources:
    requests:
      storage: 1Gi
---
apiVersion: batch/v1
kind: Job
metadata:
  name: taffrail-campaign
spec:
  completionMode: Indexed
  completions: 4
  parallelism: 4
  # A pod that replaces a lost pod continues from its result file.
  backoffLimitPerIndex: 3
  podFailurePolicy:
    rules:
      - action: Ignore
        onPodConditions:
          - type: DisruptionTarget
            status: "True"
      # These are verdicts, which another attempt would repeat.
      - action: FailIndex
        onExitCodes:
          operator: In
          values: [20, 25, 26]
  template:
    spec:
      restartPolicy: Never
      securityContext:
        runAsNonRoot: true
        fsGroup: 10001
      containers:
        - name: shard
          image: taffrail
          args:
            - sim
            - run
            - --seeds=0..1000000
            - --shard=$(SHARD)/4
            - --jobs=2
            - --keep-going
            - --out=/results/shard-$(SHARD).json
          env:
            - name: SHARD
              valueFrom:
                fieldRef:
                  fieldPath: metadata.annotations['batch.kubernetes.io/job-completion-index']
          resources:
            requests:
              cpu: "2"
              memory: 2Gi
          volumeMounts:
            - name: results
              mountPath: /results
      volumes:
        - name: results
          persistentVolumeClaim:
            claimName: taffrail-campaign
