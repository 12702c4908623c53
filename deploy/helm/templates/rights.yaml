{{- $name := include "licraft.name" . -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{ include "licraft.labels" . }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels: {{ include "licraft.labels" . }}
rules:
  - apiGroups: [""]
    resources: [services]
    resourceNames: [{{ $name }}]
    verbs: [get]
  # A server-side apply names its object, so `create` too is limited to this one.
  # Nodes never delete the slice. But with OwnerReferencesPermissionEnforcement, as on OpenShift, they need `delete` to
  # set the owner of a slice that was restored without one.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    resourceNames: [{{ $name }}]
    verbs: [create, patch, delete]
  {{- if include "licraft.openshift" . }}
  # OpenShift requires this for each write of a pod's address into a slice.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices/restricted]
    resourceNames: [{{ $name }}]
    verbs: [create]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels: {{ include "licraft.labels" . }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}
