{{/* A StatefulSet with more than 52 characters cannot label its pods. */}}
{{- define "licraft.name" -}}
{{- contains "licraft" .Release.Name | ternary .Release.Name (print .Release.Name "-licraft") | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{- define "licraft.secret" -}}
{{- .Values.existingSecret | default (include "licraft.name" .) -}}
{{- end -}}

{{- define "licraft.names" -}}
{{- printf "%s.%s.svc" (include "licraft.name" .) .Release.Namespace | append .Values.names | uniq | join "," -}}
{{- end -}}

{{- define "licraft.labels" -}}
{{- dict "app.kubernetes.io/name" "licraft" "app.kubernetes.io/instance" .Release.Name | toJson -}}
{{- end -}}

{{/* Not empty on OpenShift. After `helm upgrade --reuse-values` from an older chart, the value is missing. */}}
{{- define "licraft.openshift" -}}
{{- $choice := kindIs "invalid" .Values.openshift | ternary "auto" (toString .Values.openshift) -}}
{{- if not (has $choice (list "auto" "true" "false")) -}}
{{- fail "openshift must be auto, true or false" -}}
{{- end -}}
{{- $detected := and (eq $choice "auto") (.Capabilities.APIVersions.Has "security.openshift.io/v1") -}}
{{- if or $detected (eq $choice "true") }}true{{ end -}}
{{- end -}}

{{/* OpenShift assigns ids from the namespace's range, and rejects the image's id. Other ids are the operator's choice. */}}
{{- define "licraft.podSecurityContext" -}}
{{- $context := .Values.podSecurityContext | default dict -}}
{{- if and (include "licraft.openshift" .) (not .Values.keepUserId) -}}
{{- /* An installation that was allowed to run with the image's id keeps it, because that id owns its files. */ -}}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "licraft.name" .) -}}
{{- $hasPods := gt (dig "status" "replicas" 0 $installed | int) 0 -}}
{{- $current := dig "spec" "template" "spec" "securityContext" dict $installed -}}
{{- range $key := list "runAsUser" "runAsGroup" "fsGroup" -}}
{{- $inUse := and $hasPods (eq (get $current $key | int) 65532) -}}
{{- if and (eq (get $context $key | int) 65532) (not $inUse) -}}
{{- $context = omit $context $key -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- toJson $context -}}
{{- end -}}

{{- define "licraft.nodeSelector" -}}
{{- $selector := .Values.nodeSelector | default dict -}}
{{- with .Values.architecture -}}
{{- if not (has . (list "amd64" "arm64")) -}}
{{- fail "architecture must be amd64, arm64 or empty" -}}
{{- end -}}
{{- $selector = merge (dict "kubernetes.io/arch" .) $selector -}}
{{- end -}}
{{- toJson $selector -}}
{{- end -}}
