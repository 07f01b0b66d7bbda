# Two servers. The pawl Secret contains pawl.yaml and the files that it references.
# docs/operating/kubernetes.md explains how to create it.
apiVersion: apps/v1
kind: Deployment
metadata: {name: pawl}
spec:
  replicas: 2
  selector: {matchLabels: {app: pawl}}
  template:
    metadata: {labels: {app: pawl}}
    spec:
      terminationGracePeriodSeconds: 180 # See "Graceful shutdown" in docs/reference/server.md.
      automountServiceAccountToken: false
      securityContext: {runAsNonRoot: true, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: pawl
          image: pawl
          ports: [{name: http, containerPort: 7295}, {name: monitoring, containerPort: 9464}]
          startupProbe: {httpGet: {path: /healthz, port: monitoring}, periodSeconds: 2, failureThreshold: 150}
          readinessProbe: {httpGet: {path: /readyz, port: monitoring}, periodSeconds: 2}
          livenessProbe: {httpGet: {path: /healthz, port: monitoring}}
          resources: {requests: {cpu: 100m, memory: 128Mi}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: pawl, mountPath: /etc/pawl, readOnly: true}]
      # Pawl rejects world-readable signing keys. With fsGroup, it reads them as a member of their group.
      volumes: [{name: pawl, secret: {secretName: pawl, defaultMode: 0440}}]
---
apiVersion: v1
kind: Service
metadata: {name: pawl}
spec:
  selector: {app: pawl}
  ports: [{port: 7295, targetPort: http}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: pawl}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow # otherwise, no node can be drained while the store is down
  selector: {matchLabels: {app: pawl}}
---
# Run this job before each upgrade of the servers. It fails if there is no store.
apiVersion: batch/v1
kind: CronJob
metadata: {name: pawl-migrate}
spec:
  suspend: true
  schedule: "@yearly"
  jobTemplate:
    spec:
      template:
        spec:
          automountServiceAccountToken: false
          restartPolicy: Never
          securityContext: {runAsNonRoot: true, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
          containers:
            - name: pawl
              image: pawl
              args: [migrate]
              securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
              volumeMounts: [{name: pawl, mountPath: /etc/pawl, readOnly: true}]
          volumes: [{name: pawl, secret: {secretName: pawl, defaultMode: 0440}}]
---
# Run this job once, by hand, when you set up Pawl. It fails if the store exists. Never run it automatically, or ignore
# its error: it would replace a lost store with an empty one, in which every action can run again.
apiVersion: batch/v1
kind: CronJob
metadata: {name: pawl-create}
spec:
  suspend: true
  schedule: "@yearly"
  jobTemplate:
    spec:
      backoffLimit: 0
      template:
        spec:
          automountServiceAccountToken: false
          restartPolicy: Never
          securityContext: {runAsNonRoot: true, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
          containers:
            - name: pawl
              image: pawl
              args: [migrate, --create]
              securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
              volumeMounts: [{name: pawl, mountPath: /etc/pawl, readOnly: true}]
          volumes: [{name: pawl, secret: {secretName: pawl, defaultMode: 0440}}]
