---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: providerhealths.crawl.example.com
spec:
  group: crawl.example.com
  names:
    categories:
    - proxyfleet
    kind: ProviderHealth
    listKind: ProviderHealthList
    plural: providerhealths
    shortNames:
    - ph
    singular: providerhealth
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.type
      name: Type
      type: string
    - jsonPath: .status.ready
      name: Ready
      type: string
    - jsonPath: .status.targetsReady
      name: Targets
      type: string
    - jsonPath: .status.lastCheckTime
      name: Last Check
      type: date
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: ProviderHealth is what the last check of a provider found. It
          bears the provider's name, and is written by the fleet only.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          status:
            description: ProviderHealthStatus is what the last check of a provider
              found.
            properties:
              lastCheckTime:
                description: LastCheckTime is when the last check ended.
                format: date-time
                pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}Z$
                type: string
              ready:
                description: Ready is True if all targets are, and False if one is
                  not.
                type: string
              targets:
                description: Targets are the verdicts, by name.
                items:
                  description: TargetHealth is the last verdict on one target of a
                    provider, such as a host.
                  properties:
                    details:
                      additionalProperties:
                        type: string
                      description: Details are facts that the check came across, such
                        as versions and free space.
                      type: object
                    lastTransitionTime:
                      description: LastTransitionTime is when the target began to
                        be ready, or to be not ready for this reason.
                      format: date-time
                      pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}Z$
                      type: string
                    message:
                      description: Message is for people.
                      type: string
                    name:
                      type: string
                    ready:
                      description: ConditionStatus is True, False or Unknown.
                      type: string
                    reason:
                      description: Reason is a stable word in CamelCase.
                      type: string
                  required:
                  - name
                  - ready
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              targetsReady:
                description: 'TargetsReady is how many targets are ready, of how many:
                  "2/3".'
                type: string
              type:
                description: Type is the type of the provider, such as gcp.
                type: string
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
