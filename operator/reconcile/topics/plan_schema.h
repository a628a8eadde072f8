// Decides what a KafkaSchema needs from the registry. The plan names one request at a time, and is
// made again with its answer.
#pragma once

#include "operator/api/kafka_schema.h"
#include "operator/reconcile/topics/team_access.h"

namespace millrace::kube_operator::reconcile {

inline constexpr std::string_view kSchemaFinalizer = "millrace.dev/schema";

enum class SchemaRequest {
    find_subject,
    read_config,
    set_level,
    clear_config,
    add_version,
    read_latest,
    delete_subject
};

struct SchemaAnswer {
    static constexpr std::int64_t kUnreachable = 503;
    static constexpr std::int64_t kInvalidSchema = 42201;

    std::int64_t error_code = 0;  // the registry's, or else an HTTP status; 0: success
    std::string message;
    std::int64_t id = 0;
    std::int64_t version = 0;
    std::string level{};
    std::string alias{};
    std::optional<api::SchemaReference> missing_reference{};  // why the schema is invalid
};

struct SchemaInput {
    api::KafkaSchema schema;
    std::optional<api::KafkaCluster> cluster;
    NameAccess access;
    bool is_registry_serving = false;
    std::string expected_from;  // a link that may yet create the registry's topic; empty: none
    std::map<SchemaRequest, SchemaAnswer> answers;
    WallTime now;
};

// The status counts only if there is neither a finalizer to change nor a request to send.
struct SchemaPlan {
    std::optional<bool> finalizer;
    std::optional<SchemaRequest> request;
    api::KafkaSchemaStatus status;
    Duration again{};
};

SchemaPlan plan_schema(const SchemaInput& input);

}  // namespace millrace::kube_operator::reconcile
