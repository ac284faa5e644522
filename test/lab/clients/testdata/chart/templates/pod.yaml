apiVersion: v1
kind: Pod
metadata:
  name: {{ .Values.pod }}
spec:
  containers: [{name: main, image: lab}]
