#include "lib/object_store/s3_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "lib/base/collections.h"
#include "lib/base/log.h"
#include "lib/base/unicode.h"

namespace millrace::object_store {
namespace {

constexpr int kUploadPagesMax = 100;
constexpr const char* kCrcHeader = "x-amz-checksum-crc32c";

struct RuleQuestion {
    Rule rule;
    const char* query;
    std::string_view right;
    Result<std::string> (*read)(std::string_view xml, std::string_view prefix);
};

constexpr std::array kRuleQuestions{
    RuleQuestion{Rule::expiry, "lifecycle", "s3:GetLifecycleConfiguration", read_lifecycle},
    RuleQuestion{Rule::lock, "object-lock", "s3:GetBucketObjectLockConfiguration",
                 [](std::string_view xml, std::string_view) { return read_object_lock(xml); }},
    RuleQuestion{Rule::versioning, "versioning", "s3:GetBucketVersioning",
                 [](std::string_view xml, std::string_view) { return read_versioning(xml); }},
};

Result<std::string> evidence_in(const StoreOutcome& outcome, const RuleQuestion& question,
                                std::string_view prefix) {
    // A gateway that cannot show a lifecycle may have one in its own terms.
    const bool is_lacking = outcome.answer.status == 501 && question.rule != Rule::expiry;
    // Garage says without a document that there is no rule.
    const bool is_blank = outcome.answer.body.empty() &&
                          (outcome.answer.status == 204 || outcome.answer.status == 404);
    if (outcome.has_cause(Cause::missing_rule) || is_lacking || is_blank) {
        return "";
    }
    TRY(outcome.status());
    return question.read(outcome.answer.text(), prefix);
}

// Any web server may answer 200. Only a store that has the bytes gives them a tag.
Status has_tag(const runtime::ReceivedResponse& answer) {
    if (answer.header("etag").empty()) {
        return fail(Errc::malformed, "the answer has no ETag");
    }
    return {};
}

class Bucket final : public HttpStore {
 public:
    using HttpStore::HttpStore;

    Checksum checksum() const override { return x_checksum; }
    void put(const std::string& key, SharedBytes body, Done<void> done) override;
    void give_id(Upload upload, Done<Upload> done) override;
    void put_part(const Upload& upload, std::uint32_t number, SharedBytes body,
                  Done<Part> done) override;
    void abort_uploads(const std::string& key, Done<void> done) override;

 private:
    StoreRequest put_request(const std::string& key, SharedBytes body) const override;
    StoreRequest completion_request(const Upload& upload,
                                    const std::vector<Part>& parts) const override;
    std::shared_ptr<Listing> expect_page(StoreRequest& request,
                                         const std::string& token) const override;
    void remove_objects(const std::vector<std::string>& keys, Done<void> done) override;
    void may_have_upload(const Upload& upload, Done<bool> done) override;
    void read_rules(Done<void> done) override { ask_from(0, {}, std::move(done)); }

    void ask_from(std::size_t index, Status so_far, Done<void> done);
    runtime::HttpHeaders encryption_headers() const;
    Status check_encrypted(const StoreOutcome& outcome) const;
    // `done` gets the CRC-32C, if the upload needs one.
    void send_verified(const StoreRequest& request, Checksum kind, Uploaded done);
    void change_to_md5();
    StoreRequest uploads_request(const std::string& key) const;
    // Aborts the uploads of the key of `kept` that have another id, from a page on.
    void abort_others(const Upload& kept, const std::optional<Upload>& marker, int pages_left,
                      Done<void> done);

    Checksum x_checksum = x_configuration.checksum;
    bool x_has_echoed = false;  // a CRC-32C
    bool x_has_bulk_delete = service() == Service::s3;
};

void Bucket::ask_from(std::size_t index, Status so_far, Done<void> done) {
    if (index == kRuleQuestions.size()) {
        done(std::move(so_far));
        return;
    }
    const RuleQuestion& question = kRuleQuestions.at(index);
    auto then = [this, index, &question, so_far = std::move(so_far),
                 done = std::move(done)](const StoreOutcome& outcome) mutable {
        const auto evidence =
            with_context(question.query, evidence_in(outcome, question, x_prefix));
        x_observer.learn(question.rule, evidence ? std::optional(*evidence) : std::nullopt);
        ask_from(index + 1, so_far && !evidence ? fail(evidence.error()) : so_far, std::move(done));
    };
    x_client.call({.query = {{question.query, ""}},
                   .right = question.right,
                   .is_read = true,
                   .is_optional = true},
                  std::move(then));
}

runtime::HttpHeaders Bucket::encryption_headers() const {
    const std::string& key = x_configuration.kms_key;
    if (key.empty()) {
        return {};
    }
    if (service() == Service::google) {
        return {{"x-goog-encryption-kms-key-name", key}};
    }
    return {{"x-amz-server-side-encryption", "aws:kms"},
            {"x-amz-server-side-encryption-aws-kms-key-id", key}};
}

// A store without a KMS may ignore the headers. One that has used the key repeats the first.
// Google documents its header for requests only.
Status Bucket::check_encrypted(const StoreOutcome& outcome) const {
    TRY(outcome.status());
    const runtime::HttpHeaders sent = encryption_headers();
    if (!sent.empty() && service() != Service::google &&
        outcome.answer.header(sent.begin()->first).empty()) {
        return fail(Errc::unsupported,
                    "the store does not confirm that it has encrypted the object; give it a KMS, "
                    "or remove millrace.bucket.kms.key.id");
    }
    return {};
}

void Bucket::change_to_md5() {
    if (std::exchange(x_checksum, Checksum::md5) != Checksum::md5) {
        log_info("bucket", "{} does not confirm a CRC-32C, so uploads carry an MD5", name());
    }
}

// A store that has checked a CRC-32C repeats it in its answer. Any other gets the body again.
void Bucket::send_verified(const StoreRequest& request, Checksum kind, Uploaded done) {
    auto then = [this, again = request, kind, done = std::move(done)](
                    const StoreOutcome& outcome, const std::string& sum) mutable {
        const bool is_echoed = !outcome.refusal && outcome.answer.header(kCrcHeader) == sum;
        x_has_echoed = x_has_echoed || is_echoed;
        if (kind == Checksum::md5 || is_echoed ||
            (outcome.refusal && !outcome.has_cause(Cause::not_offered))) {
            done(outcome, is_echoed ? sum : "");
            return;
        }
        // An upload that was begun with a CRC-32C needs one in each part.
        const std::string kept = again.query.contains("uploadId") && !outcome.refusal ? sum : "";
        if (!kept.empty()) {
            again.headers[kCrcHeader] = kept;
        }
        if (!outcome.refusal) {
            change_to_md5();
        }
        send_body(
            std::move(again), Checksum::md5,
            [this, kept, done = std::move(done)](const StoreOutcome& last, const auto&) mutable {
                if (!last.refusal) {
                    change_to_md5();
                }
                done(last, kept);
            });
    };
    send_body(request, kind, std::move(then));
}

StoreRequest Bucket::put_request(const std::string& key, SharedBytes body) const {
    StoreRequest request = write_request("PUT", key);
    request.headers = encryption_headers();
    request.body = std::move(body);
    request.read_document = has_tag;
    return request;
}

void Bucket::put(const std::string& key, SharedBytes body, Done<void> done) {
    if (!admit(Access::write, "write", key, check_key(key), done)) {
        return;
    }
    send_verified(put_request(key, std::move(body)), x_checksum,
                  [this, done = std::move(done)](const StoreOutcome& outcome, const auto&) mutable {
                      done(check_encrypted(outcome));
                  });
}

std::shared_ptr<Listing> Bucket::expect_page(StoreRequest& request,
                                             const std::string& token) const {
    request.query.insert({{"list-type", "2"}, {"encoding-type", "url"}});
    if (!token.empty()) {
        request.query["continuation-token"] = token;
    }
    return expect_document(request, read_listing);
}

void Bucket::remove_objects(const std::vector<std::string>& keys, Done<void> done) {
    // Some stores trim the text of an element, and would delete another object.
    const auto has_outer_space = [](const std::string& key) {
        return unicode::trim_spaces(key) != key;
    };
    if (keys.size() <= 1 || !x_has_bulk_delete || std::ranges::any_of(keys, has_outer_space)) {
        HttpStore::remove_objects(keys, std::move(done));
        return;
    }
    StoreRequest request{.method = "POST",
                         .query = {{"delete", ""}},
                         .body = SharedBytes(to_bytes(write_removal(keys))),
                         .right = "s3:DeleteObject",
                         .answer_bytes_max = kPageBytesMax,
                         .silence_max = kLongSilenceMax};
    request.headers.insert(checksum_header(Checksum::md5, request.body.view()));
    const auto errors = expect_document(request, read_removal);
    x_client.call(std::move(request), [this, errors, keys = keys, done = std::move(done)](
                                          const StoreOutcome& outcome) mutable {
        if (outcome.has_cause(Cause::not_offered)) {
            x_has_bulk_delete = false;
        } else if (outcome.refusal) {
            done(outcome.status());
            return;
        } else {
            // The keys that have failed are tried singly, which repeats them or explains them.
            std::erase_if(*errors, [](const StoreError& one) { return one.code == "NoSuchKey"; });
            auto failed = to_vector<std::string>(*errors, &StoreError::key);
            const auto was_sent = [&keys](const std::string& key) {
                return std::ranges::find(keys, key) != keys.end();
            };
            if (failed.size() <= keys.size() && std::ranges::all_of(failed, was_sent)) {
                keys = std::move(failed);
            }
        }
        HttpStore::remove_objects(keys, std::move(done));
    });
}

void Bucket::give_id(Upload upload, Done<Upload> done) {
    done = x_observer.watch(Access::write, std::move(done));
    StoreRequest request = write_request("POST", upload.key);
    request.query["uploads"] = "";
    request.headers = encryption_headers();
    // An upload cannot change its checksum, so it takes the CRC-32C only once that has worked.
    upload.has_crc32c = x_checksum == Checksum::crc32c && x_has_echoed;
    if (upload.has_crc32c) {
        request.headers["x-amz-checksum-algorithm"] = "CRC32C";
    }
    const auto id = expect_document(request, read_upload_id);
    x_client.call(std::move(request), [this, id, upload, done = std::move(done)](
                                          const StoreOutcome& outcome) mutable {
        upload.id = *id;
        if (outcome.has_cause(Cause::not_offered)) {
            change_to_md5();
        }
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
    if (!admit(Access::write, fmt::format("write part {} of", number), upload.key,
               check_part(upload, number), done)) {
        return;
    }
    StoreRequest request = write_request("PUT", upload.key);
    request.query = {{"partNumber", std::to_string(number)}, {"uploadId", upload.id}};
    const std::uint64_t size = body.size();
    request.body = std::move(body);
    request.read_document = has_tag;
    auto then = [number, size, done = std::move(done)](const StoreOutcome& outcome,
                                                       const std::string& crc) mutable {
        if (outcome.refusal) {
            done(fail(outcome.refusal->error));
        } else {
            done(Part{number, size, std::string(outcome.answer.header("etag")), crc});
        }
    };
    send_verified(request, upload.has_crc32c ? Checksum::crc32c : Checksum::md5, std::move(then));
}

StoreRequest Bucket::completion_request(const Upload& upload,
                                        const std::vector<Part>& parts) const {
    StoreRequest request = write_request("POST", upload.key);
    request.query["uploadId"] = upload.id;
    request.body = SharedBytes(to_bytes(write_completion(parts)));
    request.read_document = [](const runtime::ReceivedResponse& answer) {
        return read_completion(answer.text());
    };
    return request;
}

// With encoding-type=url, Ceph would encode the keys and not say so.
StoreRequest Bucket::uploads_request(const std::string& key) const {
    return {.query = {{"uploads", ""}, {"prefix", x_prefix + key}},
            .right = "s3:ListBucketMultipartUploads",
            .answer_bytes_max = kPageBytesMax};
}

void Bucket::may_have_upload(const Upload& upload, Done<bool> done) {
    StoreRequest request = uploads_request(upload.key);
    request.is_optional = true;
    const auto page = expect_document(request, read_uploads);
    x_client.call(std::move(request), [page, id = upload.id, done = std::move(done)](
                                          const StoreOutcome& outcome) mutable {
        done(outcome.refusal || page->next ||
             std::ranges::count(page->uploads, id, &Upload::id) > 0);
    });
}

void Bucket::abort_uploads(const std::string& key, Done<void> done) {
    if (admit(std::nullopt, "abort the uploads of", key, check_key(key), done)) {
        abort_others({key, ""}, std::nullopt, kUploadPagesMax, std::move(done));
    }
}

void Bucket::abort_others(const Upload& kept, const std::optional<Upload>& marker, int pages_left,
                          Done<void> done) {
    StoreRequest request = uploads_request(kept.key);
    if (marker) {
        request.query.insert({{"key-marker", marker->key}, {"upload-id-marker", marker->id}});
    }
    const auto page = expect_document(request, read_uploads);
    x_client.call(std::move(request), [this, page, kept, pages_left, done = std::move(done)](
                                          const StoreOutcome& outcome) mutable {
        if (outcome.refusal) {
            done(outcome.status());
            return;
        }
        std::vector<StoreRequest> aborts;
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

}  // namespace

std::unique_ptr<HttpStore> make_s3_store(runtime::Runtime runtime, Routes routes,
                                         const HttpConfiguration& configuration) {
    return std::make_unique<Bucket>(runtime, std::move(routes), configuration);
}

}  // namespace millrace::object_store
