# Merges the results of kubernetes.yaml. `kubectl logs job/taffrail-campaign-merge` shows the report.
apiVersion: batch/v1
kind: Job
metadata:
  name: taffrail-campaign-merge
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      securityContext:
        runAsNonRoot: true
        fsGroup: 10001
      containers:
        - name: merge
          image: taffrail
          args:
            - sim
            - merge
            - /results/shard-0.json
            - /results/shard-1.json
            - /results/shard-2.json
            - /results/shard-3.json
            - --out=/results/campaign.json
            - --junit=/results/campaign.xml
          volumeMounts:
            - name: results
              mountPath: /results
      volumes:
        - name: results
          persistentVolumeClaim:
            claimName: taffrail-campaign
