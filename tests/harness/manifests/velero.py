"""Changes saved objects as a restore by Velero does (pkg/restore in its sources)."""
import copy

# Velero's order: its list of priorities, and then the other kinds by name.
KINDS = ("persistentvolumeclaims", "secrets", "configmaps", "pods", "services", "brokerpools", "clusternodes", "coordinatorensembles",
         "kafkaclusters", "kafkaschemas", "kafkatopics", "kafkausers")


def restored(saved, namespace):
    """The object without its status, its identity, its owners and what the cluster has assigned to it."""
    thing = copy.deepcopy(saved)
    thing.pop("status", None)
    metadata = {key: value for key, value in thing["metadata"].items() if key in ("name", "labels", "annotations", "finalizers")}
    metadata["annotations"] = {key: value for key, value in metadata.get("annotations", {}).items()
                               if not key.startswith(("pv.", "volume."))}
    thing["metadata"] = {**metadata, "namespace": namespace}
    spec = thing.get("spec", {})
    for key in ("nodeName", "priority", "volumeName", *(() if spec.get("clusterIP") == "None" else ("clusterIP", "clusterIPs"))):
        spec.pop(key, None)
    return thing


def as_list(things):
    return {"apiVersion": "v1", "kind": "List", "items": list(things)}


def owners(thing):
    return [(owner["kind"], owner["name"]) for owner in thing["metadata"].get("ownerReferences", [])]
