#include "operator/api/bucket.h"

#include "operator/api/certificates.h"

namespace millrace::kube_operator::api {
namespace {

constexpr std::int64_t kBucketUrlMax = 1024;
// A user or a password in the URL would be copied into ConfigMaps and the status.
constexpr std::string_view kBucketServer = "^https?://[^/@ ]+/?$";
constexpr std::string_view kBucketService = "^https?://[^/@ ]+(/[^@?# ]*)?$";

void describe_bucket_trust(FieldVisitor& v, Bucket& bucket, bool is_spec) {
    v.begin_object(
        "trustedCertificate",
        {.doc =
             "The CA certificates with which the servers verify endpoint and stsEndpoint. If unset, they trust the public root certificates of the image."});
    describe_secret_name(v, bucket.trusted_secret, is_spec);
    v.text("certificate", bucket.trusted_entry,
           {.doc = "The key in the Secret that contains the CA certificates in PEM format. "
                   "Defaults to ca.crt."});
    v.end_object();
}

void describe_bucket_keys(FieldVisitor& v, Bucket& bucket, bool is_spec) {
    v.begin_object("keys",
                   {.doc = "Static keys from a Secret. The servers take new keys "
                           "without a restart. Set one of keys, webIdentity and identity."});
    describe_secret_name(v, bucket.keys_secret, is_spec);
    v.text("accessKeyId", bucket.key_id_entry,
           {.doc = "The key in the Secret that contains the access key ID. Defaults to "
                   "AWS_ACCESS_KEY_ID."});
    v.text("secretAccessKey", bucket.secret_key_entry,
           {.doc = "The key in the Secret that contains the secret access key. Defaults to "
                   "AWS_SECRET_ACCESS_KEY."});
    v.text("sessionToken", bucket.session_token_entry,
           {.doc = "The key in the Secret that contains the token of temporary keys. Defaults to "
                   "AWS_SESSION_TOKEN, if the Secret has it."});
    v.text("accountKey", bucket.account_key_entry,
           {.doc = "The key in the Secret that contains the key of azureAccount. Defaults to "
                   "AZURE_STORAGE_KEY."});
    v.end_object();
}

void describe_web_identity(FieldVisitor& v, Bucket& bucket, bool is_spec) {
    v.begin_object("webIdentity",
                   {.doc = "A role that the servers assume with a token of a service account, for "
                           "the audience sts.amazonaws.com."});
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

void describe_bucket_identity(FieldVisitor& v, BucketIdentity& identity, bool is_spec) {
    v.begin_object("identity", {.doc = "Credentials that the cloud gives to the servers' pods."});
    v.text("type", identity.type,
           {.doc = "EKS for EKS Pod Identity, EC2 for the role of the machine, and GKE or Azure "
                   "for their workload identities.",
            .allowed = {"EKS", "EC2", "GKE", "Azure"},
            .required = is_spec});
    v.text("serviceAccountName", identity.service_account,
           {.doc = "The service account of the servers' pods. All types but EC2 need it.",
            .pattern = kSecretName});
    v.text("endpoint", identity.endpoint,
           {.doc = "The http or https URL of the service that issues the credentials.",
            .pattern = kBucketService,
            .required = is_spec});
    v.text("tenantId", identity.tenant_id, {.doc = "The tenant ID, for the type Azure."});
    v.text("clientId", identity.client_id, {.doc = "The client ID, for the type Azure."});
    v.end_object();
}

void describe_bucket_proxy(FieldVisitor& v, Bucket& bucket, bool is_spec) {
    v.begin_object("proxy", {.doc = "An HTTP proxy through which the servers reach the store."});
    v.text(
        "url", bucket.proxy,
        {.doc = "The proxy, as http://HOST:PORT.", .pattern = kBucketServer, .required = is_spec});
    v.text("secretName", bucket.proxy_secret,
           {.doc = "The name of a Secret with the keys username and password, if the proxy "
                   "requires authentication.",
            .pattern = kSecretName});
    v.end_object();
}

void describe_bucket_fields(FieldVisitor& v, Bucket& bucket, bool is_spec) {
    v.text("url", bucket.url,
           {.doc = "The bucket, as s3://BUCKET/PREFIX or az://CONTAINER/PREFIX. With "
                   "file:///DIRECTORY it is a directory that every podTemplate mounts, and no "
                   "other field is set.",
            .pattern = "^((s3|az)://[^/@: ]+(/.*)?|file:///.+)$",
            .length_max = kBucketUrlMax,
            .required = is_spec});
    v.text("endpoint", bucket.endpoint,
           {.doc = "The http or https URL of the store. It has no default.",
            .pattern = kBucketService});
    v.text("azureAccount", bucket.azure_account, {.doc = "The storage account of an az:// url."});
    v.text("kmsKeyId", bucket.kms_key_id,
           {.doc = "The KMS key with which an s3:// store encrypts the objects.",
            .length_max = kBucketUrlMax});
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
    describe_bucket_identity(v, bucket.identity, is_spec);
    describe_bucket_proxy(v, bucket, is_spec);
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
