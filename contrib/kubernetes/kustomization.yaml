# dkv.yaml with an archive: kubectl apply -k contrib/kubernetes
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [dkv.yaml]
patches:
  - path: archive.yaml
