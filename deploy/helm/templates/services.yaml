# For products and pages. It has no selector: the active node writes itself into its EndpointSlice.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "licraft.name" . }}
  labels: {{ include "licraft.labels" . }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  {{- if ne .Values.service.type "ClusterIP" }}
  {{- $policy := .Values.service.externalTrafficPolicy | default "Local" }}
  {{- if not (has $policy (list "Local" "Cluster")) }}
  {{- fail "service.externalTrafficPolicy must be Local or Cluster" }}
  {{- end }}
  externalTrafficPolicy: {{ $policy }}
  {{- end }}
  ports:
    - {name: products, port: 443}
    - {name: pages, port: 8443}
    - {name: revocation-lists, port: 80}
---
# The names of the nodes. They must find each other before they can be ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "licraft.name" . }}-nodes
  labels: {{ include "licraft.labels" . }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "licraft.labels" . }}
  ports:
    - {name: admin, port: 7440}
    - {name: raft, port: 7441}
