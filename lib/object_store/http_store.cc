#include "lib/object_store/http_store.h"

#include <fmt/format.h>

#include "lib/base/base64.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"
#include "lib/sasl/crypto.h"
#include "lib/wire/crc32c.h"

namespace millrace::object_store {
namespace {

constexpr std::size_t kHashedOnLoopMax = 64UZ * 1024;
constexpr unsigned kHashThreads = 2;
constexpr std::size_t kRequestsSideBySide = 8;
// S3 allows minutes for a completion, so it is repeated this many times as long as other requests.
constexpr int kCompletionPatience = 10;
constexpr Duration kRulesAskPeriod = std::chrono::minutes(10);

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

Result<SharedBytes> range_in(const StoreOutcome& outcome, Range range) {
    // Azurite answers with an empty range for one that begins at the object's end.
    if (outcome.answer.status == 416 ||
        outcome.answer.header("content-range").ends_with(fmt::format("/{}", range.position))) {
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

Result<SharedBytes> object_in(const StoreOutcome& outcome, std::uint64_t bytes_max) {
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
Result<std::uint64_t> size_in(const StoreOutcome& outcome) {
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

}  // namespace

// DELETE requests, of which a few are in flight. The first error ends them.
struct HttpStore::Deletions {
    std::vector<StoreRequest> waiting;
    Done<void> done;
    std::size_t in_flight = 0;
    Status status;
};

struct HttpStore::Completion {
    StoreRequest request;
    Upload upload;
    std::uint64_t size = 0;
    Instant deadline;
    Done<void> done;
};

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

HttpStore::HttpStore(runtime::Runtime runtime, Routes routes,
                     const HttpConfiguration& configuration)
    : x_runtime(runtime),
      x_configuration(configuration),
      x_observer(runtime.loop, configuration.url),
      x_client(runtime, std::move(routes), x_configuration, x_observer),
      x_hashers(runtime.disk.new_group("bucket-hash", kHashThreads)) {}

void HttpStore::ask_for_rules(Done<void> done) {
    if (x_rules_asked_at && x_runtime.loop.now() - *x_rules_asked_at < kRulesAskPeriod) {
        answer_later(std::move(done), Status());
        return;
    }
    x_rules_asked_at = x_runtime.loop.now();
    read_rules(std::move(done));
}

StoreRequest HttpStore::read_request(const std::string& key, std::uint64_t bytes_max) const {
    return {.key = x_prefix + key,
            .right = "s3:GetObject (and s3:ListBucket, to tell that an object is missing)",
            .is_read = true,
            .answer_bytes_max = bytes_max};
}

StoreRequest HttpStore::write_request(std::string method, const std::string& key) const {
    return {.method = std::move(method), .key = x_prefix + key, .right = "s3:PutObject"};
}

void HttpStore::send_body(StoreRequest request, Checksum kind, Uploaded done) {
    const auto header = std::make_shared<std::pair<std::string, std::string>>();
    const bool is_small = request.body.size() <= kHashedOnLoopMax;
    auto hash = [header, kind, body = request.body] {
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
                      [header, done = std::move(done)](const StoreOutcome& outcome) mutable {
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

void HttpStore::get(const std::string& key, std::uint64_t bytes_max, Done<SharedBytes> done) {
    if (!admit(Access::read, "read", key, check_key(key), done)) {
        return;
    }
    x_client.call(read_request(key, bytes_max),
                  [bytes_max, done = std::move(done)](const StoreOutcome& outcome) mutable {
                      done(object_in(outcome, bytes_max));
                  });
}

void HttpStore::get_range(const std::string& key, Range range, Done<SharedBytes> done) {
    if (!admit(Access::read, "read", key, check_range(key, range), done)) {
        return;
    }
    StoreRequest request = read_request(key, range.size);
    request.headers["range"] =
        fmt::format("bytes={}-{}", range.position, range.position + range.size - 1);
    x_client.call(std::move(request),
                  [range, done = std::move(done)](const StoreOutcome& outcome) mutable {
                      done(range_in(outcome, range));
                  });
}

// The answer to HEAD has no body, so it could not tell a missing object from a missing bucket.
void HttpStore::size_of(const std::string& key, Done<std::uint64_t> done) {
    if (!admit(Access::read, "find the size of", key, check_key(key), done)) {
        return;
    }
    StoreRequest request = read_request(key, 1);
    request.headers["range"] = "bytes=0-0";
    x_client.call(
        std::move(request),
        [done = std::move(done)](const StoreOutcome& outcome) mutable { done(size_in(outcome)); });
}

void HttpStore::list(const std::string& prefix, const std::string& token, Done<Listing> done) {
    if (!admit(Access::read, "list", prefix, check_prefix(prefix), done)) {
        return;
    }
    StoreRequest request{.query = {{"prefix", x_prefix + prefix}},
                         .right = "s3:ListBucket",
                         .is_read = true,
                         .answer_bytes_max = kPageBytesMax};
    const auto page = expect_page(request, token);
    x_client.call(std::move(request), [this, page, prefix, token, done = std::move(done)](
                                          const StoreOutcome& outcome) mutable {
        done(outcome.refusal ? fail(outcome.refusal->error)
                             : own_objects(std::move(*page), prefix, token));
    });
}

Result<Listing> HttpStore::own_objects(Listing listing, const std::string& prefix,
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

void HttpStore::remove(std::vector<std::string> keys, Done<void> done) {
    const std::string action =
        keys.size() > 1 ? fmt::format("delete {} objects, beginning with", keys.size()) : "delete";
    if (!admit(keys.empty() ? std::nullopt : std::optional(Access::removal), action,
               keys.empty() ? "" : keys.front(), check_keys(keys), done)) {
        return;
    }
    for (std::string& key : keys) {
        key.insert(0, x_prefix);
    }
    remove_objects(keys, std::move(done));
}

void HttpStore::remove_objects(const std::vector<std::string>& keys, Done<void> done) {
    std::vector<StoreRequest> requests;
    requests.reserve(keys.size());
    for (const std::string& key : keys) {
        requests.push_back({.method = "DELETE", .key = key, .right = "s3:DeleteObject"});
    }
    delete_all(std::move(requests), std::move(done));
}

void HttpStore::delete_all(std::vector<StoreRequest> requests, Done<void> done) {
    const auto deletions = std::make_shared<Deletions>(std::move(requests), std::move(done));
    x_runtime.loop.post(x_life.guard([this, deletions] { delete_next(deletions); }));
}

void HttpStore::delete_next(const std::shared_ptr<Deletions>& deletions) {
    while (deletions->status && !deletions->waiting.empty() &&
           deletions->in_flight < kRequestsSideBySide) {
        StoreRequest request = std::move(deletions->waiting.back());
        deletions->waiting.pop_back();
        deletions->in_flight += 1;
        request.read_document = [](const runtime::ReceivedResponse&) { return Status(); };
        auto then = [this, deletions, key = request.key](const StoreOutcome& outcome) {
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

void HttpStore::begin_upload(const std::string& key, Done<Upload> done) {
    if (!admit(std::nullopt, "begin the upload of", key, check_key(key), done)) {
        return;
    }
    size_of(key, [this, key, done = std::move(done)](const Result<std::uint64_t>& size) mutable {
        give_id({.key = key, .has_new_key = !size && size.error().code == Errc::not_found},
                std::move(done));
    });
}

void HttpStore::complete_upload(const Upload& upload, std::vector<Part> parts, Done<void> done) {
    if (!admit(Access::write, "complete the upload of", upload.key, check_parts(upload, parts),
               done)) {
        return;
    }
    StoreRequest request = completion_request(upload, parts);
    request.headers["content-type"] = "application/xml";
    request.silence_max = kLongSilenceMax;
    const Instant deadline =
        x_runtime.loop.now() + kCompletionPatience * x_configuration.retry_time;
    complete(std::make_shared<Completion>(std::move(request), upload, total_size(parts), deadline,
                                          std::move(done)));
}

// An attempt without an answer may have succeeded, or may still be at work and make later ones fail.
// A store may also give the work up when its client does, so each round allows a longer silence.
void HttpStore::complete(const std::shared_ptr<Completion>& completion) {
    x_client.call(completion->request, [this, completion](const StoreOutcome& outcome) {
        if (!outcome.refusal) {
            completion->done({});
            return;
        }
        if (outcome.has_cause(Cause::missing_upload)) {
            look_for_object(completion, *outcome.refusal);
            return;
        }
        // Ceph answers for an upload that is gone as for one that it is completing.
        auto then = [this, completion, refusal = *outcome.refusal](const Result<bool>& has) {
            const bool may_pass = refusal.cause == Cause::transient;
            if (!has.value_or(true)) {
                look_for_object(completion, may_pass ? Refusal{missing_upload()} : refusal);
            } else if (may_pass && x_runtime.loop.now() < completion->deadline) {
                completion->request.silence_max += kLongSilenceMax;
                complete(completion);
            } else {
                completion->done(fail(refusal.error));
            }
        };
        may_have_upload(completion->upload, std::move(then));
    });
}

// The upload is gone. Unless its key was new, an object of its size may be the one to be replaced.
void HttpStore::look_for_object(const std::shared_ptr<Completion>& completion,
                                const Refusal& refusal) {
    size_of(completion->upload.key, [completion, refusal](const Result<std::uint64_t>& found) {
        if (!found && found.error().code != Errc::not_found) {
            completion->done(fail(found.error()));
        } else {
            completion->done(completion->upload.has_new_key && found && *found == completion->size
                                 ? Status()
                                 : fail(refusal.error));
        }
    });
}

void HttpStore::rejects_wrong_checksum(const std::string& key, Checksum kind, Done<bool> done) {
    if (!admit(Access::write, "write", key, check_key(key), done)) {
        return;
    }
    StoreRequest request =
        put_request(key, SharedBytes(to_bytes("This body does not match its checksum.")));
    request.headers.insert(checksum_header(kind, as_bytes("another body")));
    request.has_wrong_checksum = true;
    x_client.call(std::move(request),
                  [done = std::move(done)](const StoreOutcome& outcome) mutable {
                      if (outcome.refusal && !outcome.has_cause(Cause::checksum)) {
                          done(fail(outcome.refusal->error));
                      } else {
                          done(outcome.refusal.has_value());
                      }
                  });
}

}  // namespace millrace::object_store
