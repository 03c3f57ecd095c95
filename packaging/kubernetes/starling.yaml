# A mesh of three nodes. Push the image to your registry, and put its name below.
#
#   starling cluster secret --out cluster.secret
#   kubectl create secret generic starling --from-file=mesh=cluster.secret
#   kubectl apply -f starling.yaml
#   kubectl exec starling-0 -- starling doctor
apiVersion: v1
kind: Service
metadata:
  name: starling
spec:
  clusterIP: None
  # The founders must find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: starling
  ports:
    - {name: mesh, port: 7847, protocol: TCP}
    - {name: founding, port: 7847, protocol: UDP}
    - {name: api, port: 7900, protocol: TCP}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: starling
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: starling
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: starling
spec:
  serviceName: starling
  # At least 3, because the first three pods found the mesh together.
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: starling
  template:
    metadata:
      labels:
        app.kubernetes.io/name: starling
    spec:
      automountServiceAccountToken: false
      # Service links would set STARLING_* variables, which the program reads as options.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 7847
        runAsGroup: 7847
        fsGroup: 7847
        # By default each mount opens the keys to the group, until the node closes them again.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: starling
      containers:
        - name: node
          image: starling:local
          args:
            - node
            # A subdirectory, because the group may write to the root of the volume.
            - --dir=/var/lib/starling/node
            - --secret-file=/run/secrets/starling/mesh
            - --peers=statefulset:starling.$(POD_NAMESPACE).svc:7847
            - --api=0.0.0.0:7900
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
          ports:
            - {name: mesh, containerPort: 7847, protocol: TCP}
            - {name: founding, containerPort: 7847, protocol: UDP}
            - {name: api, containerPort: 7900, protocol: TCP}
          # The port opens when the node has found its mesh. Restarting it before then is harmless.
          startupProbe:
            httpGet: {path: /healthz, port: api, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 900
          livenessProbe:
            httpGet: {path: /healthz, port: api, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: api, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: {cpu: 250m, memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/starling}
            - {name: secret, mountPath: /run/secrets/starling, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: secret
          secret: {secretName: starling, defaultMode: 0440}
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
