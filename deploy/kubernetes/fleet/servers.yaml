apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: muster
spec:
  serviceName: muster-servers
  replicas: 3
  # On startup, a voter waits for confirmation from another voter, so the Pods must start in parallel.
  podManagementPolicy: Parallel
  # Update one server at a time, after the previous one has caught up.
  minReadySeconds: 15
  selector:
    matchLabels: {app.kubernetes.io/name: muster}
  template:
    metadata:
      labels: {app.kubernetes.io/name: muster}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: muster}
      initContainers:
        # A server with an empty volume requests to join and waits for approval. It never creates a new fleet.
        - name: join
          image: muster
          args:
            - server
            - join
            - --if-new
            - --config=/etc/muster/server.toml
            - --ca=$(MUSTER_CA)
            - --token-file=/run/join/$(POD_NAME)
            - https://muster-0.muster-servers:9443
            - https://muster-1.muster-servers:9443
            - https://muster-2.muster-servers:9443
          env: &environment
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: MUSTER_ADVERTISE
              value: $(POD_NAME).muster-servers
            - name: CREDENTIALS_DIRECTORY
              value: /run/credentials
            - name: MUSTER_CA
              valueFrom: {secretKeyRef: {name: muster-join, key: ca, optional: true}}
          securityContext: &confined
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - &settings {name: settings, mountPath: /etc/muster}
            - &data {name: data, mountPath: /var/lib/muster}
            # Each server mounts only its own key.
            - &seal {name: seal, mountPath: /run/credentials/seal-key, subPathExpr: $(POD_NAME), readOnly: true}
            - {name: join, mountPath: /run/join, readOnly: true}
      containers:
        - name: muster
          image: muster
          args: [server, run]
          env: *environment
          securityContext: *confined
          ports:
            - {name: enrolment, containerPort: 9443}
            - {name: nodes, containerPort: 9444}
            - {name: users, containerPort: 9445}
            - {name: peers, containerPort: 9446}
            - {name: http, containerPort: 9080}
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            failureThreshold: 6
          readinessProbe:
            # Exclude the quorum check. Otherwise, quorum loss would fail all Pods at once and disconnect the agents.
            httpGet: {path: "/readyz?exclude=quorum", port: http}
            periodSeconds: 5
          resources:
            requests: {cpu: 250m, memory: 256Mi}
            # Above the sum of the server's own limits: docs/security/threat-model.md.
            limits: {memory: 13Gi}
          volumeMounts:
            - *settings
            - *data
            - *seal
            # For `kubectl exec muster-0 -- muster status`. The local user's key is kept only in memory.
            - {name: user, mountPath: /run/muster-user}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: settings
          configMap: {name: muster-settings}
        - name: seal
          secret: {secretName: muster-seal}
        - name: join
          secret: {secretName: muster-join, optional: true}
        - name: user
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
