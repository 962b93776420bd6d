# Like many charts, this one renders no Namespace, and a new key each time.
apiVersion: v1
kind: Secret
metadata: { name: key }
stringData: { key: {{ randAlphaNum 16 | quote }} }
---
apiVersion: v1
kind: ConfigMap
metadata: { name: settings }
data: { value: {{ .Values.value | quote }}, kubernetes: {{ .Capabilities.KubeVersion.Version | quote }} }
---
apiVersion: example.com/v1
kind: Basket
metadata: { name: first }
{{- range list "pre-install" "post-install" "pre-upgrade" "pre-delete" "test" }}
---
apiVersion: batch/v1
kind: Job
metadata: { name: {{ . }}, annotations: { helm.sh/hook: {{ . }} } }
spec:
  template:
    spec:
      restartPolicy: Never
      containers: [{ name: main, image: {{ $.Values.image | quote }}, command: [sh, -c, "echo {{ $.Values.release }}"] }]
{{- end }}
