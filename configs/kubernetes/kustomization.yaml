apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: flotilla # part of the nodes' host names and certificates
resources: [controller.yaml, broker.yaml]
images:
  - name: flotilla
    newName: flotilla # set this to the image that you built and pushed
