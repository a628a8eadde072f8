"""The embedded Kubernetes API server as a process, and a custom resource definition to try it with."""
import signal
import subprocess

from harness.waiting import eventually

DEFINITION = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.test.example.dev}
spec:
  group: test.example.dev
  scope: Namespaced
  names: {plural: widgets, kind: Widget, shortNames: [wdg], categories: [gadgets]}
  versions:
  - name: v1alpha1
    served: true
    storage: true
    subresources:
      status: {}
      scale: {specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas}
    additionalPrinterColumns:
    - {name: Replicas, type: integer, jsonPath: .spec.replicas}
    - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            description: What is wanted.
            required: [size]
            x-kubernetes-validations:
            - {rule: "self.replicas % 2 == 1", message: replicas must be odd}
            - {rule: "quantity(self.size).compareTo(quantity(oldSelf.size)) >= 0", message: size may not shrink}
            properties:
              replicas: {type: integer, maximum: 7, default: 3, description: How many.}
              size: {type: string, pattern: '^[0-9]+Gi$', maxLength: 20}
              color: {type: string, enum: [red, green]}
              ports:
                type: array
                maxItems: 4
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys: [name]
                items:
                  type: object
                  required: [name, port]
                  properties: {name: {type: string, maxLength: 20}, port: {type: integer}}
          status:
            type: object
            properties:
              replicas: {type: integer}
              conditions:
                type: array
                items: {type: object, properties: {type: {type: string}, status: {type: string}}}
"""


class Server:
    def __init__(self, program, folder):
        self.command = [program, str(folder / "state"), "/usr/bin"]
        self.kubeconfig = folder / "state" / "kubeconfig"
        self.log = open(folder / "server.log", "ab")
        self.process = None

    def start(self):
        self.kubeconfig.parent.mkdir(exist_ok=True)
        self.kubeconfig.unlink(missing_ok=True)
        self.process = subprocess.Popen(self.command, stdout=self.log, stderr=self.log)
        eventually(lambda: self.kubeconfig.exists(), 20, what="the server to listen")

    def stop(self, how=signal.SIGTERM):
        if self.process is not None:
            self.process.send_signal(how)
            self.process.wait(timeout=20)
            self.process = None
