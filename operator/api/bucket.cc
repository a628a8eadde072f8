#include "operator/api/bucket.h"

#include "operator/api/certificates.h"

namespace millrace::kube_operator::api {
namespace {

constexpr std::int64_t kBucketUrlMax = 1024;
// A user or a password in the URL would be copied into ConfigMaps and the status.
constexpr std::string_view kBucketServer = "^https?://[^/@ ]+/?$";

void describe_bucket_trust(FieldVisitor& v, Bucket& bucket, bool is_spec) {
    v.begin_object(
        "trustedCertificate",
        {.doc =
             "The CA certificates with which the servers verify endpoint and stsEndpoint. If unset, they trust the public root certificates of the image."});
    v.text("secretName", bucket.trusted_secret,
           {.doc = "The name of a Secret in the same namespace.",
            .pattern = kSecretName,
            .required = is_spec});
    v.text("certificate", bucket.trusted_entry,
           {.doc = "The key in the Secret that contains the CA certificates in PEM format. "
                   "Defaults to ca.crt."});
    v.end_object();
}

void describe_bucket_keys(FieldVisitor& v, Bucket& bucket, bool is_spec) {
    v.begin_object("keys", {.doc = "Static keys from a Secret. The servers take new keys "
                                   "without a restart. Set either keys or webIdentity."});
    v.text("secretName", bucket.keys_secret,
           {.doc = "The name of a Secret in the same namespace.",
            .pattern = kSecretName,
            .required = is_spec});
    v.text("accessKeyId", bucket.key_id_entry,
           {.doc = "The key in the Secret that contains the access key ID. Defaults to "
                   "AWS_ACCESS_KEY_ID."});
    v.text("secretAccessKey", bucket.secret_key_entry,
           {.doc = "The key in the Secret that contains the secret access key. Defaults to "
                   "AWS_SECRET_ACCESS_KEY."});
    v.end_object();
}

void describe_web_identity(FieldVisitor& v, Bucket& bucket, bool is_spec) {
    v.begin_object("webIdentity",
                   {.doc = "A role that the servers assume with a token of a service account, for "
                           "the audience sts.amazonaws.com. Set either keys or webIdentity."});
    v.text("serviceAccountName", bucket.service_account,
           {.doc = "The service account of the servers' pods.",
            .pattern = kSecretName,
            .required = is_spec});
    v.text("roleArn", bucket.role_arn,
           {.doc = "The ARN of the role.", .length_max = kBucketUrlMax, .required = is_spec});
    v.text("stsEndpoint", bucket.sts_endpoint,
           {.doc = "The http or https URL of the service that exchanges the token.",
            .pattern = kBucketServer,
            .required = is_spec});
    v.end_object();
}

void describe_bucket_fields(FieldVisitor& v, Bucket& bucket, bool is_spec) {
    v.text("url", bucket.url,
           {.doc = "The bucket, as s3://BUCKET/PREFIX. With file:///DIRECTORY it is a directory "
                   "that every podTemplate mounts, and no other field is set.",
            .pattern = "^(s3://[^/@: ]+(/.*)?|file:///.+)$",
            .length_max = kBucketUrlMax,
            .required = is_spec});
    v.text("endpoint", bucket.endpoint,
           {.doc = "The http or https URL of the S3 service. It has no default.",
            .pattern = kBucketServer});
    v.text("region", bucket.region,
           {.doc = "The region that requests are signed for. Defaults to us-east-1."});
    v.boolean("pathStyle", bucket.is_path_style,
              "Whether the name of the bucket is a part of the path, and not of the host name. "
              "Defaults to true.",
              true);
    v.text("checksum", bucket.checksum,
           {.doc = "The checksum that the store verifies for each upload: crc32c (the default) or "
                   "md5.",
            .allowed = {"crc32c", "md5"}});
    describe_bucket_trust(v, bucket, is_spec);
    describe_bucket_keys(v, bucket, is_spec);
    describe_web_identity(v, bucket, is_spec);
}

}  // namespace

void describe_bucket_spec(FieldVisitor& v, Bucket& bucket, std::string_view doc) {
    v.begin_object("bucket", {.doc = doc});
    describe_bucket_fields(v, bucket, true);
    v.end_object();
}

// No field is required: an object that the operator no longer applies may stay behind empty.
void describe_bucket_status(FieldVisitor& v, Bucket& bucket) {
    v.begin_object(
        "bucket",
        {.doc = "The last accepted spec.bucket. Brokers keep it while a change is refused."});
    describe_bucket_fields(v, bucket, false);
    v.end_object();
}

}  // namespace millrace::kube_operator::api
