#include "tests/sim/bucket/bucket.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <set>

#include "lib/base/base64.h"
#include "lib/base/text.h"
#include "lib/object_store/documents.h"
#include "lib/object_store/http_store.h"
#include "lib/wire/crc32c.h"

namespace millrace::sim {
namespace {

using object_store::Checksum;
using object_store::escape_xml;
using runtime::HttpRequest;
using runtime::HttpResponse;

std::string field_of(const std::map<std::string, std::string>& fields, const std::string& name) {
    const auto found = fields.find(name);
    return found == fields.end() ? "" : found->second;
}

// The texts between each start and the end that follows it.
std::vector<std::string> texts_between(std::string_view text, std::string_view start,
                                       std::string_view end) {
    std::vector<std::string> found;
    for (std::size_t at = text.find(start); at != std::string_view::npos; at = text.find(start)) {
        text.remove_prefix(at + start.size());
        found.emplace_back(text.substr(0, text.find(end)));
    }
    return found;
}

std::string text_between(std::string_view text, std::string_view start, std::string_view end) {
    const std::vector<std::string> found = texts_between(text, start, end);
    return found.empty() ? "" : found.front();
}

std::string unescape_xml(std::string text) {
    for (std::size_t at = text.find("&#"); at != std::string::npos; at = text.find("&#", at + 1)) {
        const std::size_t end = text.find(';', at);
        const auto code = parse_integer<char>(std::string_view(text).substr(at + 2, end - at - 2));
        text.replace(at, end - at + 1, 1, code.value_or('?'));
    }
    return text;
}

// As S3 encodes keys in a listing.
std::string listed_key(std::string_view key) {
    std::string encoded = runtime::percent_encode(key, "/ ");
    std::ranges::replace(encoded, ' ', '+');
    return encoded;
}

std::string tag_of(std::string_view bytes) {
    return fmt::format("\"{:08x}\"", wire::crc32c(as_bytes(bytes)));
}

HttpResponse document(std::string_view root, std::string_view content) {
    return {.body = fmt::format("<?xml version=\"1.0\"?>\n<{0}>{1}</{0}>", root, content)};
}

// Unlike S3, this bucket refuses a body without a checksum.
std::optional<HttpResponse> check_checksum(const HttpRequest& request) {
    const bool is_md5 = request.headers.contains("content-md5");
    const auto [name, value] = object_store::checksum_header(
        is_md5 ? Checksum::md5 : Checksum::crc32c, as_bytes(request.body));
    if (!request.headers.contains(name) || (request.query.contains("delete") && !is_md5)) {
        return s3_error(400, "InvalidRequest", "Missing required header: Content-MD5");
    }
    if (request.headers.at(name) != value) {
        return s3_error(400, "BadDigest", "The checksum did not match.");
    }
    return std::nullopt;
}

}  // namespace

BucketRequest kind_of(const HttpRequest& request) {
    const auto has = [&request](const char* name) { return request.query.contains(name); };
    if (request.method == "GET") {
        if (has("lifecycle") || has("versioning") || has("object-lock")) {
            return BucketRequest::unknown;
        }
        if (has("uploads")) {
            return BucketRequest::list_uploads;
        }
        return has("list-type") ? BucketRequest::list : BucketRequest::get;
    }
    if (request.method == "PUT") {
        return has("uploadId") ? BucketRequest::put_part : BucketRequest::put;
    }
    if (request.method == "DELETE") {
        return has("uploadId") ? BucketRequest::abort_upload : BucketRequest::remove;
    }
    if (request.method == "POST" && has("uploadId")) {
        return BucketRequest::complete_upload;
    }
    if (request.method == "POST" && has("uploads")) {
        return BucketRequest::begin_upload;
    }
    return has("delete") ? BucketRequest::remove_many : BucketRequest::unknown;
}

bool is_write(BucketRequest kind) {
    return kind != BucketRequest::get && kind != BucketRequest::list &&
           kind != BucketRequest::list_uploads && kind != BucketRequest::unknown;
}

HttpResponse s3_error(int status, std::string_view code, std::string_view message) {
    HttpResponse response = document(
        "Error", fmt::format("<Code>{}</Code><Message>{}</Message>", code, escape_xml(message)));
    response.status = status;
    return response;
}

std::map<std::string, std::string> Bucket::settings(const std::string& prefix) const {
    return {{"millrace.bucket.url", fmt::format("s3://{}/{}", options.name, prefix)},
            {"millrace.bucket.endpoint", fmt::format("http://{}:{}", options.host, options.port)},
            {"millrace.bucket.region", options.region},
            {"millrace.bucket.access.key.id", options.credentials.access_key_id},
            {"millrace.bucket.secret.access.key", options.credentials.secret_access_key}};
}

object_store::SettingSource source_of(std::map<std::string, std::string> settings) {
    return [settings = std::move(settings)](std::string_view name) {
        const std::string value = field_of(settings, std::string(name));
        return value.empty() ? std::nullopt : std::optional(value);
    };
}

std::optional<HttpResponse> Bucket::check_signature(const Request& request, WallTime now) const {
    const std::string given = field_of(request.headers, "authorization");
    const auto scope = words_of(text_between(given, "Credential=", ","), "/");
    const std::string date = field_of(request.headers, "x-amz-date");
    if (scope.size() != 5 || date.size() != 16 ||
        !request.headers.contains("x-amz-content-sha256")) {
        return s3_error(403, "AccessDenied", "The request is not signed.");
    }
    if (scope[0] != options.credentials.access_key_id) {
        return s3_error(403, "InvalidAccessKeyId");
    }
    if (scope[2] != options.region) {
        Response response = s3_error(400, "AuthorizationHeaderMalformed", "The region is wrong.");
        response.headers["x-amz-bucket-region"] = options.region;
        return response;
    }
    if (field_of(request.headers, "x-amz-security-token") != options.credentials.session_token) {
        return s3_error(400, "ExpiredToken", "The provided token has expired.");
    }
    const auto time = object_store::read_iso_time(fmt::format("{}-{}-{}:{}:{}", date.substr(0, 4),
                                                              date.substr(4, 2), date.substr(6, 5),
                                                              date.substr(11, 2), date.substr(13)));
    if (!time || std::abs(time->millis - now.millis) > 15L * 60'000) {
        return s3_error(403, "RequestTimeTooSkewed");
    }
    const std::string names = ";" + text_between(given, "SignedHeaders=", ",") + ";";
    Request covered{request.method, request.path, request.query, request.headers, ""};
    std::erase_if(covered.headers, [&names](const auto& header) {
        return !names.contains(";" + header.first + ";") && header.first != "host" &&
               !header.first.starts_with("x-amz-");
    });
    if (given != object_store::authorization_of(covered, options.credentials, options.region)) {
        return s3_error(403, "SignatureDoesNotMatch");
    }
    return std::nullopt;
}

HttpResponse Bucket::answer(const Request& request, WallTime now) {
    Response response = check_and_apply(request, now);
    response.headers["date"] = object_store::write_http_time(now);
    if (const auto crc = request.headers.find("x-amz-checksum-crc32c");
        crc != request.headers.end() && response.ok()) {
        response.headers.insert(*crc);
    }
    return response;
}

HttpResponse Bucket::check_and_apply(const Request& request, WallTime now) {
    if (auto refusal = check_signature(request, now)) {
        return std::move(*refusal);
    }
    const bool is_in_host = field_of(request.headers, "host").starts_with(options.name + ".");
    const std::string path = is_in_host ? options.name + request.path : request.path.substr(1);
    const std::vector<std::string_view> parts = split_text(path, '/', 2);
    if (parts[0] != options.name) {
        return s3_error(404, "NoSuchBucket");
    }
    if (request.method == "PUT" || request.query.contains("delete")) {
        if (auto refusal = check_checksum(request)) {
            return std::move(*refusal);
        }
    }
    return apply(request, parts.size() > 1 ? std::string(parts[1]) : "");
}

HttpResponse Bucket::apply(const Request& request, const std::string& key) {
    switch (kind_of(request)) {
        case BucketRequest::put:
            store(key, request.body);
            return {.headers = {{"etag", tag_of(request.body)}}};
        case BucketRequest::get:
            return get(request, key);
        case BucketRequest::list:
            return list(request);
        case BucketRequest::remove:
            objects.erase(key);
            return {.status = 204};
        case BucketRequest::remove_many:
            return remove_many(request);
        case BucketRequest::begin_upload: {
            const std::string id = fmt::format("id+{:08}/=", ++x_uploads_begun);
            uploads[id] = {key, request.headers.contains("x-amz-checksum-algorithm"), {}};
            return document("InitiateMultipartUploadResult", "<UploadId>" + id + "</UploadId>");
        }
        case BucketRequest::put_part:
        case BucketRequest::complete_upload:
        case BucketRequest::abort_upload:
            return apply_to_upload(request, key);
        case BucketRequest::list_uploads:
            return list_uploads(request);
        case BucketRequest::unknown:
            break;
    }
    return request.query.contains("lifecycle") ? s3_error(404, "NoSuchLifecycleConfiguration")
                                               : s3_error(501, "NotImplemented");
}

void Bucket::store(const std::string& key, std::string bytes) {
    if (const auto found = objects.find(key); found != objects.end() && found->second != bytes) {
        overwrites += 1;
    }
    objects[key] = std::move(bytes);
}

HttpResponse Bucket::get(const Request& request, const std::string& key) const {
    const auto found = objects.find(key);
    if (found == objects.end()) {
        return s3_error(404, "NoSuchKey");
    }
    const std::string& bytes = found->second;
    const std::vector<std::string> range = words_of(field_of(request.headers, "range"), "=-");
    if (range.size() != 3) {
        return {.body = bytes};
    }
    const std::size_t first = parse_integer<std::size_t>(range[1]).value_or(bytes.size());
    if (first >= bytes.size()) {
        return s3_error(416, "InvalidRange");
    }
    std::string part =
        bytes.substr(first, parse_integer<std::size_t>(range[2]).value_or(0) - first + 1);
    const std::string sent =
        fmt::format("bytes {}-{}/{}", first, first + part.size() - 1, bytes.size());
    return {206, {{"content-range", sent}}, std::move(part)};
}

HttpResponse Bucket::list(const Request& request) const {
    const std::string prefix = field_of(request.query, "prefix");
    const std::string from =
        from_base64(field_of(request.query, "continuation-token")).value_or("");
    std::string content = "<EncodingType>url</EncodingType>";
    auto at = objects.lower_bound(std::max(prefix, from));
    const auto has_more = [&] { return at != objects.end() && at->first.starts_with(prefix); };
    for (std::size_t count = 0; count < options.page_size && has_more(); ++count, ++at) {
        content += fmt::format("<Contents><Key>{}</Key><Size>{}</Size><ETag>{}</ETag></Contents>",
                               listed_key(at->first), at->second.size(), tag_of(at->second));
    }
    content += fmt::format("<IsTruncated>{}</IsTruncated>", has_more());
    if (has_more()) {
        content += "<NextContinuationToken>" + to_base64(at->first) + "</NextContinuationToken>";
    }
    return document("ListBucketResult", content);
}

HttpResponse Bucket::remove_many(const Request& request) {
    if (!options.has_bulk_delete) {
        return s3_error(501, "NotImplemented");
    }
    for (const std::string& key : texts_between(request.body, "<Key>", "</Key>")) {
        objects.erase(unescape_xml(key));
    }
    return document("DeleteResult", "");
}

HttpResponse Bucket::apply_to_upload(const Request& request, const std::string& key) {
    const auto found = uploads.find(request.query.at("uploadId"));
    if (found == uploads.end() || found->second.key != key) {
        return s3_error(404, "NoSuchUpload");
    }
    if (request.method == "PUT") {
        const auto number = parse_integer<std::uint32_t>(field_of(request.query, "partNumber"));
        if (!number ||
            found->second.has_crc32c != request.headers.contains("x-amz-checksum-crc32c")) {
            return s3_error(400, "InvalidRequest", "Checksum Type mismatch occurred.");
        }
        found->second.parts[*number] = request.body;
        return {.headers = {{"etag", tag_of(request.body)}}};
    }
    Response response =
        request.method == "POST" ? complete(request, found->second) : Response{.status = 204};
    if (response.ok()) {
        uploads.erase(found);
    }
    return response;
}

HttpResponse Bucket::complete(const Request& request, const UnfinishedUpload& upload) {
    std::string bytes;
    std::size_t previous_size = object_store::kPartBytesMin;
    for (const std::string& part : texts_between(request.body, "<Part>", "</Part>")) {
        const auto number = parse_integer<std::uint32_t>(text_between(part, "<PartNumber>", "<"));
        const auto found = upload.parts.find(number.value_or(0));
        if (found == upload.parts.end() ||
            unescape_xml(text_between(part, "<ETag>", "<")) != tag_of(found->second)) {
            return s3_error(400, "InvalidPart");
        }
        const std::string crc =
            object_store::checksum_header(Checksum::crc32c, as_bytes(found->second)).second;
        if (text_between(part, "<ChecksumCRC32C>", "<") != (upload.has_crc32c ? crc : "")) {
            return s3_error(400, "InvalidRequest", "The checksum of a part is missing or wrong.");
        }
        if (std::exchange(previous_size, found->second.size()) < object_store::kPartBytesMin) {
            return s3_error(400, "EntityTooSmall");
        }
        bytes += found->second;
    }
    store(upload.key, std::move(bytes));
    Response response = document("CompleteMultipartUploadResult", "");
    response.body.insert(response.body.find('\n'), "   ");  // S3 sends blanks while it works
    return response;
}

HttpResponse Bucket::list_uploads(const Request& request) const {
    const std::pair marker(field_of(request.query, "key-marker"),
                           field_of(request.query, "upload-id-marker"));
    std::set<std::pair<std::string, std::string>> found;
    for (const auto& [id, upload] : uploads) {
        if (upload.key.starts_with(field_of(request.query, "prefix")) &&
            std::pair(upload.key, id) > marker) {
            found.emplace(upload.key, id);
        }
    }
    std::string content =
        fmt::format("<EncodingType>url</EncodingType><IsTruncated>{}</IsTruncated>",
                    found.size() > options.page_size);
    std::size_t count = 0;
    for (const auto& [key, id] : found) {
        content += fmt::format("<Upload><Key>{}</Key><UploadId>{}</UploadId></Upload>",
                               listed_key(key), id);
        if (++count == options.page_size) {
            content += fmt::format(
                "<NextKeyMarker>{}</NextKeyMarker><NextUploadIdMarker>{}</NextUploadIdMarker>",
                listed_key(key), id);
            break;
        }
    }
    return document("ListMultipartUploadsResult", content);
}

}  // namespace millrace::sim
