#include "operator/api/kafka_schema.h"

#include "operator/api/registry.h"

namespace millrace::kube_operator::api {
namespace {

// Each subject has only one spelling that matches, so equal subjects are equal texts.
constexpr std::string_view kSubjectPattern =
    "^(:[.][-A-Za-z0-9_][-A-Za-z0-9_.]*:)?[A-Za-z0-9_][-A-Za-z0-9_./]*$";
constexpr std::int64_t kSubjectLengthMax = 1024;

void describe_schema_reference(FieldVisitor& visitor, SchemaReference& reference) {
    visitor.text("name", reference.name,
                 {.doc = "The name by which the text refers to the other schema: Avro's full name, "
                         "the path of a Protobuf import, or the value of $ref.",
                  .length_max = kSubjectLengthMax,
                  .required = true});
    visitor.text("subject", reference.subject,
                 {.doc = "The subject of the other schema.",
                  .pattern = kSubjectPattern,
                  .length_max = kSubjectLengthMax,
                  .required = true});
    visitor.integer(
        "version", reference.version,
        {.doc = "The version of that subject. If unset, this schema is registered again "
                "with each new version of it.",
         .min = 1});
}

}  // namespace

void describe(FieldVisitor& visitor, KafkaSchemaSpec& spec) {
    describe_cluster_reference(
        visitor, spec.cluster, spec.cluster_namespace,
        "The KafkaCluster whose registry gets the schema. Cannot be changed.");
    visitor.text(
        "subject", spec.subject,
        {.doc = "The subject, such as orders-value. Defaults to metadata.name. Cannot be changed.",
         .pattern = kSubjectPattern,
         .length_max = kSubjectLengthMax});
    visitor.text("type", spec.type,
                 {.doc = "The format of the text: avro (the default), protobuf or json.",
                  .default_value = "avro",
                  .allowed = {"avro", "protobuf", "json"}});
    visitor.text("text", spec.text,
                 {.doc = "The schema. A change registers a new version of the subject.",
                  .length_max = 1'000'000,
                  .required = true});
    visitor.objects(
        "references", spec.references,
        {.doc = "The schemas that the text refers to. The resource waits until they exist.",
         .items_max = 256},
        describe_schema_reference);
    describe_compatibility(visitor, spec.compatibility,
                           "The compatibility level of the subject. It is set before the text is "
                           "registered. Defaults to the level that the registry has for it.");
    visitor.text(
        "deletionPolicy", spec.deletion_policy,
        {.doc = "What happens when this resource is deleted. Retain (the default) keeps the "
                "subject. Delete soft-deletes it, after which consumers can still read its "
                "schemas by their IDs.",
         .default_value = "Retain",
         .allowed = {"Retain", "Delete"}});
}

void describe(FieldVisitor& visitor, KafkaSchemaStatus& status) {
    visitor.text(
        "subject", status.subject,
        {.doc = "The subject that this resource manages.", .length_max = kSubjectLengthMax});
    visitor.integer("id", status.id,
                    {.doc = "The ID of the last text that the registry has accepted."});
    visitor.integer("version", status.version,
                    {.doc = "The version of the subject that has that text."});
    visitor.integer("latestVersion", status.latest_version,
                    {.doc = "The latest version of the subject."});
    visitor.text("compatibility", status.compatibility,
                 {.doc = "The compatibility level that this resource has set."});
    describe_name_proof(visitor, status.name_proof);
    describe_outcome(visitor, status.observed_generation, status.conditions);
}

}  // namespace millrace::kube_operator::api
