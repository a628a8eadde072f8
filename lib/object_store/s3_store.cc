#include "lib/object_store/s3_store.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/base64.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"
#include "lib/object_store/keys.h"
#include "lib/object_store/s3_client.h"
#include "lib/sasl/crypto.h"
#include "lib/tls/network.h"
#include "lib/wire/crc32c.h"

namespace millrace::object_store {
namespace {

constexpr std::size_t kHashedOnLoopMax = 64UZ * 1024;
constexpr unsigned kHashThreads = 2;
// A page has 1,000 keys of up to 1,024 bytes, each of which may be encoded in three.
constexpr std::uint64_t kPageBytesMax = 8 << 20;
// A store may work for a while before it answers a Complete or a bulk delete.
constexpr Duration kLongSilenceMax = 25s;
constexpr std::size_t kRequestsSideBySide = 8;
constexpr int kUploadPagesMax = 100;
constexpr Duration kAuthoritiesReadPeriod = 60s;

struct ContentRange {
    Range range;
    std::optional<std::uint64_t> total;
};

// Reads "bytes FIRST-LAST/TOTAL".
std::optional<ContentRange> content_range_of(const runtime::ReceivedResponse& answer) {
    const std::vector<std::string> words = words_of(answer.header("content-range"), " -/");
    if (answer.status != 206 || words.size() != 4 || words[0] != "bytes") {
        return std::nullopt;
    }
    const auto first = parse_integer<std::uint64_t>(words[1]);
    const auto last = parse_integer<std::uint64_t>(words[2]);
    if (!first || !last || *last < *first) {
        return std::nullopt;
    }
    return ContentRange{{*first, *last - *first + 1}, parse_integer<std::uint64_t>(words[3])};
}

std::unexpected<Error> fail_range(const runtime::ReceivedResponse& answer) {
    return fail(Errc::malformed,
                fmt::format("the store did not answer with the range that was asked for (HTTP {}, "
                            "Content-Range '{}'); check that no proxy drops the Range header",
                            answer.status, unicode::excerpt(answer.header("content-range"), 80)));
}

Result<SharedBytes> range_in(const S3Outcome& outcome, Range range) {
    if (outcome.answer.status == 416) {
        return fail(short_object(range, 0));
    }
    TRY(outcome.status());
    const runtime::ReceivedResponse& answer = outcome.answer;
    const auto sent = content_range_of(answer);
    if (!sent || answer.is_too_large || sent->range.position != range.position ||
        sent->range.size != answer.body.size()) {
        return fail_range(answer);
    }
    if (answer.body.size() < range.size) {
        return fail(short_object(range, answer.body.size()));
    }
    return answer.body;
}

Result<SharedBytes> object_in(const S3Outcome& outcome, std::uint64_t bytes_max) {
    TRY(outcome.status());
    const runtime::ReceivedResponse& answer = outcome.answer;
    if (answer.is_too_large) {
        return fail(Errc::too_large, fmt::format("the object has more than {} bytes", bytes_max));
    }
    // Without a length, a cut body would look whole.
    if (answer.status != 200 ||
        (answer.header("content-length").empty() && answer.header("transfer-encoding").empty())) {
        return fail(Errc::malformed,
                    fmt::format("the answer (HTTP {}) may not be the whole object; check the "
                                "proxies before millrace.bucket.endpoint",
                                answer.status));
    }
    return answer.body;
}

// The request was for the first byte, which an empty object does not have.
Result<std::uint64_t> size_in(const S3Outcome& outcome) {
    const runtime::ReceivedResponse& answer = outcome.answer;
    if (answer.status == 416) {
        return 0;
    }
    TRY(outcome.status());
    const auto sent = content_range_of(answer);
    const auto size = answer.status == 200
                          ? parse_integer<std::uint64_t>(answer.header("content-length"))
                          : sent.value_or(ContentRange()).total;
    if (!size) {
        return fail_range(answer);
    }
    return *size;
}

// Any web server may answer 200. Only a store that has the bytes gives them a tag.
Status has_tag(const runtime::ReceivedResponse& answer) {
    if (answer.header("etag").empty()) {
        return fail(Errc::malformed, "the answer has no ETag");
    }
    return {};
}

// Has the request's document read into the value that is returned.
template <class T>
std::shared_ptr<T> expect_document(S3Request& request, Result<T> (*read)(std::string_view)) {
    auto value = std::make_shared<T>();
    request.read_document = [value, read](const runtime::ReceivedResponse& answer) -> Status {
        *value = TRY(read(answer.text()));
        return {};
    };
    return value;
}

class Bucket final : public S3Store {
 public:
    Bucket(runtime::Runtime runtime, std::unique_ptr<runtime::Network> secure,
           const S3Configuration& configuration)
        : x_runtime(runtime),
          x_url(configuration.url),
          x_prefix(configuration.prefix),
          x_checksum(configuration.checksum),
          x_hashers(runtime.disk.new_group("bucket-hash", kHashThreads)),
          x_client(runtime, std::move(secure), configuration) {}

    const std::string& name() const override { return x_url; }
    void put(const std::string& key, SharedBytes body, Done<void> done) override;
    void get(const std::string& key, std::uint64_t bytes_max, Done<SharedBytes> done) override;
    void get_range(const std::string& key, Range range, Done<SharedBytes> done) override;
    void size_of(const std::string& key, Done<std::uint64_t> done) override;
    void list(const std::string& prefix, const std::string& token, Done<Listing> done) override;
    void remove(std::vector<std::string> keys, Done<void> done) override;
    void begin_upload(const std::string& key, Done<Upload> done) override;
    void put_part(const Upload& upload, std::uint32_t number, SharedBytes body,
                  Done<Part> done) override;
    void complete_upload(const Upload& upload, std::vector<Part> parts, Done<void> done) override;
    void abort_uploads(const std::string& key, Done<void> done) override;
    void rejects_wrong_checksum(const std::string& key, Checksum kind, Done<bool> done) override;

 private:
    // DELETE requests, of which a few are in flight. The first error ends them.
    struct Deletions {
        std::vector<S3Request> waiting;
        Done<void> done;
        std::size_t in_flight = 0;
        Status status;
    };
    using Uploaded = std::move_only_function<void(const S3Outcome&, const std::string& checksum)>;

    // Gives the errors of `done` their context. Returns false, and answers, if the check has failed.
    template <class T>
    bool admit(std::string_view action, std::string_view key, const Status& check, Done<T>& done) {
        done = explained(action, x_url, key, std::move(done));
        if (!check) {
            x_runtime.loop.post(x_life.guard(
                [done = std::move(done), error = check.error()]() mutable { done(fail(error)); }));
        }
        return check.has_value();
    }

    S3Request read_request(const std::string& key, std::uint64_t bytes_max) const;
    S3Request write_request(std::string method, const std::string& key) const;
    void upload(S3Request request, Uploaded done);
    Result<Listing> own_objects(Listing listing, const std::string& prefix,
                                const std::string& token) const;
    void remove_singly(const std::vector<std::string>& keys, Done<void> done);
    void delete_all(std::vector<S3Request> requests, Done<void> done);
    void delete_next(const std::shared_ptr<Deletions>& deletions);
    // Aborts the uploads of the key of `kept` that have another id, from a page on.
    void abort_others(const Upload& kept, const std::optional<Upload>& marker, int pages_left,
                      Done<void> done);

    const runtime::Runtime x_runtime;
    const std::string x_url;
    const std::string x_prefix;
    const Checksum x_checksum;
    const runtime::ThreadGroup x_hashers;
    S3Client x_client;
    std::size_t x_hashing = 0;
    bool x_has_bulk_delete = true;
    runtime::Life x_life;
};

S3Request Bucket::read_request(const std::string& key, std::uint64_t bytes_max) const {
    return {.key = x_prefix + key,
            .right = "s3:GetObject (and s3:ListBucket, to tell that an object is missing)",
            .is_read = true,
            .answer_bytes_max = bytes_max};
}

S3Request Bucket::write_request(std::string method, const std::string& key) const {
    return {.method = std::move(method), .key = x_prefix + key, .right = "s3:PutObject"};
}

void Bucket::upload(S3Request request, Uploaded done) {
    request.read_document = has_tag;
    const auto header = std::make_shared<std::pair<std::string, std::string>>();
    const bool is_small = request.body.size() <= kHashedOnLoopMax;
    auto hash = [header, kind = x_checksum, body = request.body] {
        *header = checksum_header(kind, body.view());
    };
    if (!is_small && x_hashing >= kCallsMax) {
        x_runtime.loop.post(x_life.guard([done = std::move(done)]() mutable {
            done({.refusal = Refusal{{Errc::busy, "too many bodies wait for their checksums"}}},
                 "");
        }));
        return;
    }
    x_hashing += 1;
    auto send = [this, header, request = std::move(request), done = std::move(done)]() mutable {
        x_hashing -= 1;
        request.headers.insert(*header);
        x_client.call(std::move(request),
                      [header, done = std::move(done)](const S3Outcome& outcome) mutable {
                          done(outcome, header->second);
                      });
    };
    if (is_small) {
        hash();
        send();
    } else {
        x_runtime.disk.submit_to(x_hashers, std::move(hash), x_life.guard(std::move(send)));
    }
}

void Bucket::put(const std::string& key, SharedBytes body, Done<void> done) {
    if (!admit("write", key, check_key(key), done)) {
        return;
    }
    S3Request request = write_request("PUT", key);
    request.body = std::move(body);
    upload(std::move(request),
           [done = std::move(done)](const S3Outcome& outcome, const std::string&) mutable {
               done(outcome.status());
           });
}

void Bucket::get(const std::string& key, std::uint64_t bytes_max, Done<SharedBytes> done) {
    if (!admit("read", key, check_key(key), done)) {
        return;
    }
    x_client.call(read_request(key, bytes_max),
                  [bytes_max, done = std::move(done)](const S3Outcome& outcome) mutable {
                      done(object_in(outcome, bytes_max));
                  });
}

void Bucket::get_range(const std::string& key, Range range, Done<SharedBytes> done) {
    if (!admit("read", key, check_range(key, range), done)) {
        return;
    }
    S3Request request = read_request(key, range.size);
    request.headers["range"] =
        fmt::format("bytes={}-{}", range.position, range.position + range.size - 1);
    x_client.call(std::move(request),
                  [range, done = std::move(done)](const S3Outcome& outcome) mutable {
                      done(range_in(outcome, range));
                  });
}

// The answer to HEAD has no body, so it could not tell a missing object from a missing bucket.
void Bucket::size_of(const std::string& key, Done<std::uint64_t> done) {
    if (!admit("find the size of", key, check_key(key), done)) {
        return;
    }
    S3Request request = read_request(key, 1);
    request.headers["range"] = "bytes=0-0";
    x_client.call(std::move(request), [done = std::move(done)](const S3Outcome& outcome) mutable {
        done(size_in(outcome));
    });
}

void Bucket::list(const std::string& prefix, const std::string& token, Done<Listing> done) {
    if (!admit("list", prefix, check_prefix(prefix), done)) {
        return;
    }
    S3Request request{
        .query = {{"list-type", "2"}, {"encoding-type", "url"}, {"prefix", x_prefix + prefix}},
        .right = "s3:ListBucket",
        .answer_bytes_max = kPageBytesMax};
    request.is_read = true;
    if (!token.empty()) {
        request.query["continuation-token"] = token;
    }
    const auto page = expect_document(request, read_listing);
    x_client.call(std::move(request), [this, page, prefix, token,
                                       done = std::move(done)](const S3Outcome& outcome) mutable {
        done(outcome.refusal ? fail(outcome.refusal->error)
                             : own_objects(std::move(*page), prefix, token));
    });
}

Result<Listing> Bucket::own_objects(Listing listing, const std::string& prefix,
                                    const std::string& token) const {
    if (!token.empty() && listing.next == token) {
        return fail(Errc::malformed, "the store answers with the same page again");
    }
    const std::string whole_prefix = x_prefix + prefix;
    for (Object& object : listing.objects) {
        if (!object.key.starts_with(whole_prefix)) {
            return fail(Errc::malformed,
                        fmt::format("the store lists '{}', which is outside the prefix",
                                    unicode::excerpt(object.key)));
        }
        object.key.erase(0, x_prefix.size());
    }
    // Other programs leave such keys, as web consoles do for folders.
    std::erase_if(listing.objects, [](const Object& object) { return !check_key(object.key); });
    return listing;
}

void Bucket::remove(std::vector<std::string> keys, Done<void> done) {
    const std::string action =
        keys.size() > 1 ? fmt::format("delete {} objects, beginning with", keys.size()) : "delete";
    if (!admit(action, keys.empty() ? "" : keys.front(), check_keys(keys), done)) {
        return;
    }
    for (std::string& key : keys) {
        key.insert(0, x_prefix);
    }
    // Some stores trim the text of an element, and would delete another object.
    const auto has_outer_space = [](const std::string& key) {
        return unicode::trim_spaces(key) != key;
    };
    if (keys.size() <= 1 || !x_has_bulk_delete || std::ranges::any_of(keys, has_outer_space)) {
        remove_singly(keys, std::move(done));
        return;
    }
    S3Request request{.method = "POST",
                      .query = {{"delete", ""}},
                      .body = SharedBytes(to_bytes(write_removal(keys))),
                      .right = "s3:DeleteObject",
                      .answer_bytes_max = kPageBytesMax,
                      .silence_max = kLongSilenceMax};
    request.headers.insert(checksum_header(Checksum::md5, request.body.view()));
    const auto errors = expect_document(request, read_removal);
    x_client.call(std::move(request), [this, errors, keys = std::move(keys),
                                       done = std::move(done)](const S3Outcome& outcome) mutable {
        if (outcome.has_cause(Cause::not_offered)) {
            x_has_bulk_delete = false;
        } else if (outcome.refusal) {
            done(outcome.status());
            return;
        } else {
            // The keys that have failed are tried singly, which repeats them or explains them.
            std::erase_if(*errors, [](const StoreError& one) { return one.code == "NoSuchKey"; });
            std::vector<std::string> failed;
            for (const StoreError& error : *errors) {
                failed.push_back(error.key);
            }
            const auto was_sent = [&keys](const std::string& key) {
                return std::ranges::find(keys, key) != keys.end();
            };
            if (failed.size() <= keys.size() && std::ranges::all_of(failed, was_sent)) {
                keys = std::move(failed);
            }
        }
        remove_singly(keys, std::move(done));
    });
}

void Bucket::remove_singly(const std::vector<std::string>& keys, Done<void> done) {
    std::vector<S3Request> requests;
    requests.reserve(keys.size());
    for (const std::string& key : keys) {
        requests.push_back({.method = "DELETE", .key = key, .right = "s3:DeleteObject"});
    }
    delete_all(std::move(requests), std::move(done));
}

void Bucket::delete_all(std::vector<S3Request> requests, Done<void> done) {
    const auto deletions = std::make_shared<Deletions>(std::move(requests), std::move(done));
    x_runtime.loop.post(x_life.guard([this, deletions] { delete_next(deletions); }));
}

void Bucket::delete_next(const std::shared_ptr<Deletions>& deletions) {
    while (deletions->status && !deletions->waiting.empty() &&
           deletions->in_flight < kRequestsSideBySide) {
        S3Request request = std::move(deletions->waiting.back());
        deletions->waiting.pop_back();
        deletions->in_flight += 1;
        request.read_document = [](const runtime::ReceivedResponse&) { return Status(); };
        auto then = [this, deletions, key = request.key](const S3Outcome& outcome) {
            deletions->in_flight -= 1;
            if (deletions->status && outcome.refusal && !outcome.has_cause(Cause::missing_upload) &&
                outcome.refusal->error.code != Errc::not_found) {
                deletions->status = with_context(unicode::excerpt(key), outcome.status());
            }
            delete_next(deletions);
        };
        x_client.call(std::move(request), std::move(then));
    }
    if (deletions->in_flight == 0) {
        deletions->done(deletions->status);
    }
}

void Bucket::begin_upload(const std::string& key, Done<Upload> done) {
    if (!admit("begin the upload of", key, check_key(key), done)) {
        return;
    }
    S3Request request = write_request("POST", key);
    request.query["uploads"] = "";
    if (x_checksum == Checksum::crc32c) {
        request.headers["x-amz-checksum-algorithm"] = "CRC32C";
    }
    const auto id = expect_document(request, read_upload_id);
    x_client.call(std::move(request), [this, id, key,
                                       done = std::move(done)](const S3Outcome& outcome) mutable {
        const Upload upload{key, *id};
        if (outcome.refusal) {
            done(fail(outcome.refusal->error));
        } else if (outcome.attempts == 1) {
            done(upload);
        } else {
            // An attempt whose answer was lost has begun an upload that nobody knows.
            abort_others(upload, std::nullopt, kUploadPagesMax,
                         [upload, done = std::move(done)](const Status& gone) mutable {
                             done(gone ? Result<Upload>(upload) : fail(gone.error()));
                         });
        }
    });
}

void Bucket::put_part(const Upload& upload, std::uint32_t number, SharedBytes body,
                      Done<Part> done) {
    if (!admit(fmt::format("write part {} of", number), upload.key, check_part(upload, number),
               done)) {
        return;
    }
    S3Request request = write_request("PUT", upload.key);
    request.query = {{"partNumber", std::to_string(number)}, {"uploadId", upload.id}};
    const std::uint64_t size = body.size();
    request.body = std::move(body);
    this->upload(std::move(request),
                 [this, number, size, done = std::move(done)](const S3Outcome& outcome,
                                                              const std::string& checksum) mutable {
                     if (outcome.refusal) {
                         done(fail(outcome.refusal->error));
                     } else {
                         done(Part{number, size, std::string(outcome.answer.header("etag")),
                                   x_checksum == Checksum::crc32c ? checksum : ""});
                     }
                 });
}

void Bucket::complete_upload(const Upload& upload, std::vector<Part> parts, Done<void> done) {
    if (!admit("complete the upload of", upload.key, check_parts(upload, parts), done)) {
        return;
    }
    S3Request request = write_request("POST", upload.key);
    request.query["uploadId"] = upload.id;
    request.headers["content-type"] = "application/xml";
    request.body = SharedBytes(to_bytes(write_completion(parts)));
    request.silence_max = kLongSilenceMax;
    request.read_document = [](const runtime::ReceivedResponse& answer) {
        return read_completion(answer.text());
    };
    x_client.call(std::move(request), [this, key = upload.key, size = total_size(parts),
                                       done = std::move(done)](const S3Outcome& outcome) mutable {
        if (!outcome.has_cause(Cause::missing_upload)) {
            done(outcome.status());
            return;
        }
        // An earlier Complete may have succeeded, and only its answer was lost.
        size_of(key, [size, missing = outcome.status(),
                      done = std::move(done)](const Result<std::uint64_t>& found) mutable {
            if (!found && found.error().code != Errc::not_found) {
                done(fail(found.error()));
            } else {
                done(found && *found == size ? Status() : missing);
            }
        });
    });
}

void Bucket::abort_uploads(const std::string& key, Done<void> done) {
    if (admit("abort the uploads of", key, check_key(key), done)) {
        abort_others({key, ""}, std::nullopt, kUploadPagesMax, std::move(done));
    }
}

void Bucket::abort_others(const Upload& kept, const std::optional<Upload>& marker, int pages_left,
                          Done<void> done) {
    S3Request request{
        .query = {{"uploads", ""}, {"encoding-type", "url"}, {"prefix", x_prefix + kept.key}},
        .right = "s3:ListBucketMultipartUploads",
        .answer_bytes_max = kPageBytesMax};
    if (marker) {
        request.query.insert({{"key-marker", marker->key}, {"upload-id-marker", marker->id}});
    }
    const auto page = expect_document(request, read_uploads);
    x_client.call(std::move(request), [this, page, kept, pages_left,
                                       done = std::move(done)](const S3Outcome& outcome) mutable {
        if (outcome.refusal) {
            done(outcome.status());
            return;
        }
        std::vector<S3Request> aborts;
        for (const Upload& found : page->uploads) {
            if (found.key == x_prefix + kept.key && found.id != kept.id) {
                aborts.push_back({.method = "DELETE",
                                  .key = found.key,
                                  .query = {{"uploadId", found.id}},
                                  .right = "s3:AbortMultipartUpload"});
            }
        }
        delete_all(std::move(aborts), [this, page, kept, pages_left,
                                       done = std::move(done)](const Status& aborted) mutable {
            if (!aborted || !page->next) {
                done(aborted);
            } else if (pages_left <= 1) {
                done(fail(Errc::too_large, "the list of unfinished uploads does not end"));
            } else {
                abort_others(kept, page->next, pages_left - 1, std::move(done));
            }
        });
    });
}

void Bucket::rejects_wrong_checksum(const std::string& key, Checksum kind, Done<bool> done) {
    if (!admit("write", key, check_key(key), done)) {
        return;
    }
    S3Request request = write_request("PUT", key);
    request.body = SharedBytes(to_bytes("This body does not match its checksum."));
    request.headers.insert(checksum_header(kind, as_bytes("another body")));
    request.read_document = has_tag;
    request.has_wrong_checksum = true;
    x_client.call(std::move(request), [done = std::move(done)](const S3Outcome& outcome) mutable {
        if (outcome.refusal && !outcome.has_cause(Cause::checksum)) {
            done(fail(outcome.refusal->error));
        } else {
            done(outcome.refusal.has_value());
        }
    });
}

}  // namespace

std::pair<std::string, std::string> checksum_header(Checksum kind, BytesView body) {
    if (kind == Checksum::md5) {
        return {"content-md5", to_base64(sasl::digest(sasl::Hash::md5, as_text(body)))};
    }
    const std::uint32_t crc = wire::crc32c(body);
    std::string big_endian;
    for (const int shift : {24, 16, 8, 0}) {
        big_endian.push_back(static_cast<char>(crc >> shift));
    }
    return {"x-amz-checksum-crc32c", to_base64(big_endian)};
}

Result<std::unique_ptr<S3Store>> open_s3_store(runtime::Runtime runtime,
                                               const S3Configuration& configuration) {
    const auto* const identity = std::get_if<WebIdentity>(&configuration.credentials);
    std::unique_ptr<runtime::Network> secure;
    if (configuration.server.has_tls || (identity != nullptr && identity->sts.has_tls)) {
        auto loaded =
            tls::Context::load(runtime.files, {.trust_store = {.path = configuration.ca_path}});
        if (!loaded) {
            return fail(loaded.error().code == Errc::sealed ? Errc::sealed : Errc::invalid_argument,
                        "millrace.bucket.ssl.ca.location: " + loaded.error().message);
        }
        const auto context = std::make_shared<tls::ReloadingContext>("bucket", std::move(*loaded));
        if (!configuration.ca_path.empty()) {
            context->watch(runtime, kAuthoritiesReadPeriod);
        }
        secure = tls::make_network(runtime.loop, runtime.network, context);
    }
    return std::make_unique<Bucket>(runtime, std::move(secure), configuration);
}

}  // namespace millrace::object_store
