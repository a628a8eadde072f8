"""The ACLs and quotas of a site."""
from harness.clients.aged_router import ANY, CONTROLLER
from harness.kafka_messages import values_of
from harness.servers.sites import TOPIC

AUTHORIZER = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer"
GROUP, CLUSTER = 3, 4
ALL, READ, WRITE, ALTER, DESCRIBE, DESCRIBE_CONFIGS = 2, 3, 4, 7, 8, 10
DENY, ALLOW = 2, 3
PREFIXED = 4


def acl(user, operation, kind=CLUSTER, name="kafka-cluster", **fields):
    return dict(resource_type=kind, resource_name=name, resource_pattern_type=3, principal=f"User:{user}", host="*", operation=operation,
                permission_type=ALLOW) | fields


def grant(site, *acls):
    site.router.call(CONTROLLER, "CreateAcls", 2, creations=list(acls))


def revoke(site, *acls):
    site.router.call(CONTROLLER, "DeleteAcls", 2, filters=[
        dict(resource_type_filter=each["resource_type"], resource_name_filter=each["resource_name"], principal_filter=each["principal"],
             pattern_type_filter=1, host_filter=None, operation=each["operation"], permission_type=ALLOW) for each in acls])


def principals(site, topic):
    return set(values_of(site.router.call(ANY, "DescribeAcls", 2, resource_type_filter=TOPIC, resource_name_filter=topic,
                                          principal_filter=None, host_filter=None, operation=1, permission_type=1), "principal"))


def users(site):
    """Those that any ACL names."""
    listed = site.router.call(ANY, "DescribeAcls", 2, resource_type_filter=1, resource_name_filter=None, pattern_type_filter=1,
                              principal_filter=None, host_filter=None, operation=1, permission_type=1)
    return {principal.removeprefix("User:") for principal in values_of(listed, "principal")}


def set_quota(site, user, rate):
    site.router.call(CONTROLLER, "AlterClientQuotas", 1, entries=[dict(entity=[dict(entity_type="user", entity_name=user)], ops=[
        dict(key="producer_byte_rate", value=rate or 0, remove=rate is None)])])


def quotas(site):
    return {values_of(entry, "entity_name")[0]: values_of(entry["values"], "value")[0]
            for entry in site.router.call(ANY, "DescribeClientQuotas", 1)["entries"]}
