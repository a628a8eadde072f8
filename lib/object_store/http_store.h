// What S3 and Azure Blob Storage have in common: reads, checksums, listings and single deletions.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "lib/object_store/keys.h"
#include "lib/object_store/store_client.h"

namespace millrace::object_store {

// The name and the value of the header that protects a body.
std::pair<std::string, std::string> checksum_header(Checksum kind, BytesView body);

class HttpStore : public Store {
 public:
    HttpStore(runtime::Runtime runtime, Routes routes, const HttpConfiguration& configuration);

    const std::string& name() const final { return x_configuration.url; }
    const Observations& observed() const final { return x_observer.observed(); }
    void ask_for_rules(Done<void> done) final;
    void get(const std::string& key, std::uint64_t bytes_max, Done<SharedBytes> done) final;
    void get_range(const std::string& key, Range range, Done<SharedBytes> done) final;
    void size_of(const std::string& key, Done<std::uint64_t> done) final;
    void list(const std::string& prefix, const std::string& token, Done<Listing> done) final;
    void remove(std::vector<std::string> keys, Done<void> done) final;
    void begin_upload(const std::string& key, Done<Upload> done) final;
    void complete_upload(const Upload& upload, std::vector<Part> parts, Done<void> done) final;

    Service service() const { return x_configuration.service; }
    // The checksum that the next put carries.
    virtual Checksum checksum() const = 0;
    // Writes a small object with a wrong checksum of this kind, and tells whether the store has
    // rejected it for that. If not, the object exists afterwards.
    void rejects_wrong_checksum(const std::string& key, Checksum kind, Done<bool> done);

 protected:
    // A page has 1,000 keys of up to 1,024 bytes, each of which may be encoded in three.
    static constexpr std::uint64_t kPageBytesMax = 8 << 20;
    // A store may work for a while before it answers a completion or a bulk delete.
    static constexpr Duration kLongSilenceMax = 25s;

    using Uploaded =
        std::move_only_function<void(const StoreOutcome&, const std::string& checksum)>;

    virtual StoreRequest put_request(const std::string& key, SharedBytes body) const = 0;
    virtual void give_id(Upload upload, Done<Upload> done) = 0;
    virtual StoreRequest completion_request(const Upload& upload,
                                            const std::vector<Part>& parts) const = 0;
    // Adds the service's query to a request that has the prefix, and returns the page to come.
    virtual std::shared_ptr<Listing> expect_page(StoreRequest& request,
                                                 const std::string& token) const = 0;
    // The keys are those of the bucket. This one sends a request for each.
    virtual void remove_objects(const std::vector<std::string>& keys, Done<void> done);
    // Gives false only if the store is known not to have this unfinished upload.
    virtual void may_have_upload(const Upload& /*upload*/, Done<bool> done) { done(true); }
    virtual void read_rules(Done<void> done) = 0;

    // Gives the errors of `done` their context. Returns false, and answers, if the check has failed.
    template <class T>
    bool admit(std::optional<Access> access, std::string_view action, std::string_view key,
               const Status& check, Done<T>& done) {
        if (check && access) {
            done = x_observer.watch(*access, std::move(done));
        }
        done = explained(action, name(), key, std::move(done));
        if (!check) {
            answer_later<T>(std::move(done), fail(check.error()));
        }
        return check.has_value();
    }

    template <class T>
    void answer_later(Done<T> done, Result<T> result) {
        x_runtime.loop.post(
            x_life.guard([done = std::move(done), result = std::move(result)]() mutable {
                done(std::move(result));
            }));
    }

    // Has the request's document read into the value that is returned.
    template <class T>
    static std::shared_ptr<T> expect_document(StoreRequest& request,
                                              Result<T> (*read)(std::string_view)) {
        auto value = std::make_shared<T>();
        request.read_document = [value, read](const runtime::ReceivedResponse& answer) -> Status {
            *value = TRY(read(answer.text()));
            return {};
        };
        return value;
    }

    StoreRequest write_request(std::string method, const std::string& key) const;
    void send_body(StoreRequest request, Checksum kind, Uploaded done);
    void delete_all(std::vector<StoreRequest> requests, Done<void> done);

    const runtime::Runtime x_runtime;
    const HttpConfiguration x_configuration;
    const std::string& x_prefix = x_configuration.prefix;
    Observer x_observer;
    StoreClient x_client;

 private:
    struct Deletions;
    struct Completion;

    StoreRequest read_request(const std::string& key, std::uint64_t bytes_max) const;
    Result<Listing> own_objects(Listing listing, const std::string& prefix,
                                const std::string& token) const;
    void delete_next(const std::shared_ptr<Deletions>& deletions);
    void complete(const std::shared_ptr<Completion>& completion);
    void look_for_object(const std::shared_ptr<Completion>& completion, const Refusal& refusal);

    const runtime::ThreadGroup x_hashers;
    std::size_t x_hashing = 0;
    std::optional<Instant> x_rules_asked_at;
    runtime::Life x_life;
};

}  // namespace millrace::object_store
