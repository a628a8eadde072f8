#include "lib/object_store/azure_store.h"

#include <fmt/format.h>

#include "lib/base/base64.h"

namespace millrace::object_store {
namespace {

// Any web server may answer 200.
Status is_created(const runtime::ReceivedResponse& answer) {
    if (answer.status != 201 || answer.header("x-ms-request-id").empty()) {
        return fail(Errc::malformed, "the answer does not confirm the write");
    }
    return {};
}

// An object is a block blob, and a part is an uncommitted block. The service has no uploads, so
// the id of one is only the start of the ids of its blocks.
class BlobContainer final : public HttpStore {
 public:
    using HttpStore::HttpStore;

    Checksum checksum() const override { return Checksum::md5; }

    void put(const std::string& key, SharedBytes body, Done<void> done) override {
        if (admit(Access::write, "write", key, check_key(key), done)) {
            send_body(put_request(key, std::move(body)), Checksum::md5,
                      [done = std::move(done)](const StoreOutcome& outcome, const auto&) mutable {
                          done(outcome.status());
                      });
        }
    }

    void give_id(Upload upload, Done<Upload> done) override {
        upload.id = fmt::format("{:016x}", x_runtime.loop.random().next());
        done(std::move(upload));
    }

    void put_part(const Upload& upload, std::uint32_t number, SharedBytes body,
                  Done<Part> done) override {
        if (!admit(Access::write, fmt::format("write part {} of", number), upload.key,
                   check_part(upload, number), done)) {
            return;
        }
        // All blocks of a blob must have ids of one length.
        const Part part{number, body.size(), to_base64(fmt::format("{}{:05}", upload.id, number)),
                        ""};
        StoreRequest request = blob_request(upload.key, std::move(body));
        request.query = {{"comp", "block"}, {"blockid", part.tag}};
        send_body(std::move(request), Checksum::md5,
                  [part, done = std::move(done)](const StoreOutcome& outcome, const auto&) mutable {
                      done(outcome.refusal ? fail(outcome.refusal->error) : Result<Part>(part));
                  });
    }

    // Only writing or deleting the blob discards its blocks, and the blob may be complete by now.
    void abort_uploads(const std::string& key, Done<void> done) override {
        if (admit(std::nullopt, "abort the uploads of", key, check_key(key), done)) {
            answer_later(std::move(done), Status());
        }
    }

 private:
    StoreRequest blob_request(const std::string& key, SharedBytes body) const {
        StoreRequest request = write_request("PUT", key);
        request.body = std::move(body);
        request.read_document = is_created;
        return request;
    }

    StoreRequest put_request(const std::string& key, SharedBytes body) const override {
        StoreRequest request = blob_request(key, std::move(body));
        request.headers["x-ms-blob-type"] = "BlockBlob";
        return request;
    }

    StoreRequest completion_request(const Upload& upload,
                                    const std::vector<Part>& parts) const override {
        StoreRequest request =
            blob_request(upload.key, SharedBytes(to_bytes(write_block_list(parts))));
        request.query["comp"] = "blocklist";
        request.headers.insert(checksum_header(Checksum::md5, request.body.view()));
        return request;
    }

    std::shared_ptr<Listing> expect_page(StoreRequest& request,
                                         const std::string& token) const override {
        request.query.insert({{"restype", "container"},
                              {"comp", "list"},
                              {"maxresults", "1000"},
                              {"marker", token}});
        std::erase_if(request.query, [](const auto& entry) { return entry.second.empty(); });
        return expect_document(request, read_blob_listing);
    }

    // The headers of the container's properties announce its locks.
    void read_rules(Done<void> done) override {
        x_client.call(
            {.query = {{"restype", "container"}}, .is_read = true, .is_optional = true},
            [done = std::move(done)](const StoreOutcome& outcome) mutable {
                done(fail(outcome.refusal ? outcome.refusal->error
                                          : Error{Errc::unsupported,
                                                  "Azure shows no lifecycle policy to clients; "
                                                  "look at that of the storage account"}));
            });
    }
};

}  // namespace

std::unique_ptr<HttpStore> make_azure_store(runtime::Runtime runtime, Routes routes,
                                            const HttpConfiguration& configuration) {
    return std::make_unique<BlobContainer>(runtime, std::move(routes), configuration);
}

}  // namespace millrace::object_store
