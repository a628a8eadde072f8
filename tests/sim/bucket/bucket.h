// A bucket of S3 in memory, which answers requests as values. It outlives the lives of its server.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "lib/http/http.h"
#include "lib/object_store/settings.h"
#include "lib/object_store/signer.h"

namespace millrace::sim {

enum class BucketRequest {
    put,
    get,  // also a range, and the first byte that size_of reads
    list,
    remove,
    remove_many,
    begin_upload,
    put_part,
    complete_upload,
    abort_upload,
    list_uploads,
    unknown,
};

BucketRequest kind_of(const runtime::HttpRequest& request);
bool is_write(BucketRequest kind);
runtime::HttpResponse s3_error(int status, std::string_view code, std::string_view message = "");

// The checker may change these at any time.
struct BucketOptions {
    std::string host = "bucket";  // the name of the machine
    std::uint16_t port = 9000;
    std::string name = "tier";
    std::string region = "us-east-1";
    object_store::Credentials credentials{"SIMULATED", "simulated/secret+key", ""};
    std::size_t page_size = 3;  // of both kinds of listing
    bool has_bulk_delete = true;
};

class Bucket {
 public:
    struct UnfinishedUpload {
        std::string key;
        bool has_crc32c = false;
        std::map<std::uint32_t, std::string> parts;
    };

    BucketOptions options;
    // By their keys in the bucket. A checker may alter and remove objects here.
    std::map<std::string, std::string> objects;
    // By their ids.
    std::map<std::string, UnfinishedUpload> uploads;
    // The requests that have arrived at the server, whatever became of them.
    std::map<BucketRequest, std::uint64_t> requests;
    // How often an object was replaced with other bytes, which a client must never do.
    std::uint64_t overwrites = 0;

    // Checks the signature, the clock and the checksum, and applies the request.
    runtime::HttpResponse answer(const runtime::HttpRequest& request, WallTime now);

    // The settings millrace.bucket.* of a client. The prefix has no slash at its ends.
    std::map<std::string, std::string> settings(const std::string& prefix = "") const;

 private:
    using Request = runtime::HttpRequest;
    using Response = runtime::HttpResponse;

    std::optional<Response> check_signature(const Request& request, WallTime now) const;
    Response check_and_apply(const Request& request, WallTime now);
    Response apply(const Request& request, const std::string& key);
    void store(const std::string& key, std::string bytes);
    Response get(const Request& request, const std::string& key) const;
    Response list(const Request& request) const;
    Response remove_many(const Request& request);
    Response apply_to_upload(const Request& request, const std::string& key);
    Response complete(const Request& request, const UnfinishedUpload& upload);
    Response list_uploads(const Request& request) const;

    std::uint64_t x_uploads_begun = 0;
};

object_store::SettingSource source_of(std::map<std::string, std::string> settings);

}  // namespace millrace::sim
