# Gatekeeper asks the webhook of quorate about the images of Pods, and refuses or warns by its answers.
#
# 1. Apply `quorate.yaml` without its ValidatingWebhookConfiguration and MutatingWebhookConfiguration.
# 2. Set each `caBundle` to the output of `base64 -w0 webhook/ca.crt`, and apply this file. Gatekeeper only warns until you
#    set `enforcementAction` to `deny`.
# 3. In the cluster file, give the protected namespaces the mode `enforce`. The alert for running images covers only that mode.
# 4. In Gatekeeper's chart, set `mutatingWebhookTimeoutSeconds: 3`. An answer of quorate can take 1.75 seconds. With the
#    default of one second, such a Pod gets no digest, and is denied.
# 5. When you set `deny`, also set `validatingWebhookFailurePolicy: Fail` there. By default, every image starts while
#    Gatekeeper is down or answers too late. Read the page "Failing Closed" of its manual first.
#
# Gatekeeper then writes the digests into new Pods. Its cache delays a dissent by up to three more minutes.
apiVersion: externaldata.gatekeeper.sh/v1beta1
kind: Provider
metadata:
  name: quorate
spec:
  url: https://quorate.quorate.svc/gatekeeper/validate
  # Below the three seconds that the API server gives Gatekeeper, so that Gatekeeper can still deny a Pod if quorate hangs.
  timeout: 2
  caBundle: CA_BUNDLE
---
apiVersion: templates.gatekeeper.sh/v1
kind: ConstraintTemplate
metadata:
  name: quorum
spec:
  crd:
    spec:
      names:
        kind: Quorum
  targets:
    - target: admission.k8s.gatekeeper.sh
      rego: |
        package quorum

        # An image is only approved if the answer has the name that the Pod uses. For a tag, the answer also has a
        # digest: the tag can move before the node pulls the image.
        violation[{"msg": message}] {
          image := images[_]
          not approved[image]
          reasons := {reason | reason := reason_for[image][_]}
          message := sprintf("%v: %v", [image, concat("; ", reasons)])
        }

        approved[image] {
          [image, image] = answer.responses[_]
        }

        reason_for[image] = reasons {
          image := images[_]
          named := {reason |
            [image, name] = answer.responses[_]
            name != image
            reason := sprintf("its tag can move: name the digest, %v", [name])
          }
          refused := {reason | [image, reason] = answer.errors[_]}
          failed := {reason |
            answer.system_error != ""
            reason := sprintf("quorate gave no answer: %v", [answer.system_error])
          }
          reasons := (named | refused) | failed
        }

        answer = found {
          count(images) > 0
          found := external_data({"provider": "quorate", "keys": [image | image := images[_]]})
        }

        # Images that run already are not checked again.
        images := {image | [_, _, image] = (uses(input.review.object) - uses(object.get(input.review, "oldObject", {})))[_]}

        uses(pod) = found {
          containers := {[list, container.name, container.image] |
            list := ["containers", "initContainers", "ephemeralContainers"][_]
            container := pod.spec[list][_]
          }
          volumes := {["volumes", volume.name, volume.image.reference] | volume := pod.spec.volumes[_]}
          found := containers | volumes
        }
---
# Once the template is there:
apiVersion: constraints.gatekeeper.sh/v1beta1
kind: Quorum
metadata:
  name: quorum
spec:
  enforcementAction: warn # or `deny`
  match:
    kinds:
      - apiGroups: [""]
        kinds: [Pod]
    excludedNamespaces: [kube-system, quorate]
---
# These write the approved digest behind each tag of a new Pod. Without them, Pods have to name digests. Older versions
# of Gatekeeper have no `operations`; there, a change of a running Pod can restart its containers.
apiVersion: mutations.gatekeeper.sh/v1
kind: Assign
metadata:
  name: quorum-containers
spec:
  applyTo:
    - groups: [""]
      versions: [v1]
      kinds: [Pod]
      operations: [CREATE]
  match:
    scope: Namespaced
    excludedNamespaces: [kube-system, quorate]
  location: "spec.containers[name:*].image"
  parameters:
    assign:
      externalData:
        provider: quorate
        dataSource: ValueAtLocation
        failurePolicy: Ignore
---
apiVersion: mutations.gatekeeper.sh/v1
kind: Assign
metadata:
  name: quorum-init-containers
spec:
  applyTo:
    - groups: [""]
      versions: [v1]
      kinds: [Pod]
      operations: [CREATE]
  match:
    scope: Namespaced
    excludedNamespaces: [kube-system, quorate]
  location: "spec.initContainers[name:*].image"
  parameters:
    assign:
      externalData:
        provider: quorate
        dataSource: ValueAtLocation
        failurePolicy: Ignore
---
apiVersion: mutations.gatekeeper.sh/v1
kind: Assign
metadata:
  name: quorum-volumes
spec:
  applyTo:
    - groups: [""]
      versions: [v1]
      kinds: [Pod]
      operations: [CREATE]
  match:
    scope: Namespaced
    excludedNamespaces: [kube-system, quorate]
  location: "spec.volumes[name:*].image.reference"
  parameters:
    pathTests:
      - subPath: "spec.volumes[name:*].image"
        condition: MustExist
    assign:
      externalData:
        provider: quorate
        dataSource: ValueAtLocation
        failurePolicy: Ignore
