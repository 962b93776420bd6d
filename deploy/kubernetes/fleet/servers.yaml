apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: muster
spec:
  serviceName: muster-servers
  replicas: 3
  # After a power cut a server waits for the word of another one, so they must start together.
  podManagementPolicy: Parallel
  # A new program: one server after the other, each when the one before has caught up.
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
        # A server with an empty volume asks the fleet to be let in, and waits for an operator. It never founds another one.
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
            # Each server sees its own key alone.
            - &seal {name: seal, mountPath: /run/credentials/seal-key, subPathExpr: $(POD_NAME), readOnly: true}
            - {name: join, mountPath: /run/join, readOnly: true}
      containers:
        - name: muster
          image: muster
          args: [serve]
          env: *environment
          securityContext: *confined
          ports:
            - {name: enrolment, containerPort: 9443}
            - {name: nodes, containerPort: 9444}
            - {name: operators, containerPort: 9445}
            - {name: peers, containerPort: 9446}
            - {name: http, containerPort: 9080}
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            failureThreshold: 6
          readinessProbe:
            # Without a majority all would fail at once, and machines that are attached would be cut off for nothing.
            httpGet: {path: "/readyz?exclude=majority", port: http}
            periodSeconds: 5
          resources:
            requests: {cpu: 250m, memory: 256Mi}
            # Above the sum of the server's own limits: docs/threat-model.md.
            limits: {memory: 13Gi}
          volumeMounts:
            - *settings
            - *data
            - *seal
            # `kubectl exec muster-0 -- muster status`: the key of this server's own operator is in memory alone.
            - {name: operator, mountPath: /run/muster-operator}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: settings
          configMap: {name: muster-settings}
        - name: seal
          secret: {secretName: muster-seal}
        - name: join
          secret: {secretName: muster-join, optional: true}
        - name: operator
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
