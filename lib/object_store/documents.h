// The XML documents of S3, STS and Azure, and their dates. Readers fail with malformed.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lib/base/time.h"
#include "lib/object_store/signer.h"
#include "lib/object_store/store.h"

namespace millrace::object_store {

// The texts are the store's, so a message must escape and cut them.
struct StoreError {
    std::string code;
    std::string message;
    std::string region;  // the bucket's, if the store tells it
    std::string key;     // in the answer to a bulk delete
    std::string request_id;
};

struct UploadPage {
    std::vector<Upload> uploads;
    std::optional<Upload> next;  // the markers of the next page
};

struct TemporaryCredentials {
    Credentials credentials;
    WallTime expiry;
};

// Returns nothing unless the document is an error of S3, STS or Azure.
std::optional<StoreError> read_error(std::string_view xml);
// The keys are those of the bucket, with the store's prefix.
Result<Listing> read_listing(std::string_view xml);
Result<Listing> read_blob_listing(std::string_view xml);
Result<UploadPage> read_uploads(std::string_view xml);
Result<std::string> read_upload_id(std::string_view xml);
Status read_completion(std::string_view xml);
// Returns the errors of the keys that were not removed.
Result<std::vector<StoreError>> read_removal(std::string_view xml);
Result<TemporaryCredentials> read_assumed_role(std::string_view xml);

// These name the rule in the store's words, or return an empty text if there is none.
Result<std::string> read_lifecycle(std::string_view xml, std::string_view prefix);
Result<std::string> read_object_lock(std::string_view xml);
Result<std::string> read_versioning(std::string_view xml);

std::string write_block_list(const std::vector<Part>& parts);
std::string write_removal(const std::vector<std::string>& keys);
std::string write_completion(const std::vector<Part>& parts);
// For the text of an element. Quotes stay, because Google refuses an ETag with escaped ones.
std::string escape_xml(std::string_view text);

// "2026-01-31T12:34:56Z", in UTC. Fractions of a second are dropped.
std::optional<WallTime> read_iso_time(std::string_view text);
// "Sat, 31 Jan 2026 12:34:56 GMT".
std::optional<WallTime> read_http_time(std::string_view text);
std::string write_http_time(WallTime time);

}  // namespace millrace::object_store
