{{- $name := include "licraft.name" . }}
{{- $domain := printf "%s-nodes.%s.svc.%s" $name .Release.Namespace .Values.clusterDomain -}}
# Three data nodes, and no witness: that would need a second StatefulSet, which would be updated at the same time.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ include "licraft.labels" . }}
spec:
  replicas: 3
  serviceName: {{ $name }}-nodes
  # No node becomes ready alone. Updates still take one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ include "licraft.labels" . }}
  template:
    metadata:
      labels: {{ include "licraft.labels" . }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      serviceAccountName: {{ $name }}
      # The variables for Services would begin with LICRAFT_, as settings do.
      enableServiceLinks: false
      securityContext: {{ include "licraft.podSecurityContext" . }}
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ include "licraft.nodeSelector" . }}
      tolerations: {{ toJson .Values.tolerations }}
      {{- with .Values.spreadBy }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: {{ . }}
              labelSelector:
                matchLabels: {{ include "licraft.labels" $ }}
      {{- end }}
      containers:
        - name: licraft
          {{- $repository := required "image.repository is missing: push the image to your registry, and name it there" .Values.image.repository }}
          {{- $tag := coalesce .Values.image.tag .Chart.AppVersion (.Files.Get "image-tag" | trim) }}
          {{- $tag = required "image.tag is missing, and this checkout has built no image: run deploy/image, or set image.tag" $tag }}
          image: "{{ $repository }}:{{ $tag }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [node]
          env:
            - name: LICRAFT_NODE_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: LICRAFT_NODE_ADDRESS
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: LICRAFT_NODE_HOST
              value: $(LICRAFT_NODE_NAME).{{ $domain }}
            - name: LICRAFT_NODE_CLUSTER_PEERS
              value: {{ $name }}-0.{{ $domain }},{{ $name }}-1.{{ $domain }},{{ $name }}-2.{{ $domain }}
            - name: LICRAFT_NODE_CLUSTER_NAME
              value: {{ include "licraft.names" . | quote }}
            - name: LICRAFT_NODE_CLUSTER_SECRET_FILE
              value: /etc/licraft/secrets/join
            - name: LICRAFT_NODE_CLUSTER_PASSWORD_FILE
              value: /etc/licraft/secrets/password
            - name: LICRAFT_KUBERNETES_SERVICE
              value: {{ $name }}
            - name: LICRAFT_KUBERNETES_NODE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            {{- range $key, $value := .Values.env }}
            - name: {{ $key }}
              value: {{ quote $value }}
            {{- end }}
          # Ready: it has the data and its vote, so another pod may go. A standby is ready too.
          readinessProbe:
            exec: {command: [licraft, health]}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
            # For a moment, the others still take a new pod for the old one, which they reached.
            successThreshold: 2
          # This passes also while the node opens its data or has no quorum, which a restart would only prolong.
          livenessProbe:
            exec: {command: [licraft, health, --live]}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/licraft}
            - {name: run, mountPath: /run/licraft}
            - {name: secrets, mountPath: /etc/licraft/secrets, readOnly: true}
      volumes:
        - name: run
          emptyDir: {medium: Memory}
        - name: secrets
          secret: {secretName: {{ include "licraft.secret" . | quote }}, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
