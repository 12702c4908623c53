apiVersion: v2
name: licraft
description: On-premises license manager, as a cluster of three data nodes
# deploy/containers writes a copy with the version and appVersion of a build. Publish that copy.
version: 0.0.0
kubeVersion: ">=1.27.0-0"
