// A store of named, immutable objects, such as a bucket of S3. It belongs to one loop.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "lib/base/result.h"
#include "lib/base/shared_bytes.h"
#include "lib/object_store/observations.h"

namespace millrace::object_store {

// Every part of a multipart upload but the last must have at least this size.
inline constexpr std::uint64_t kPartBytesMin = 5 << 20;
inline constexpr std::size_t kRemovedAtOnceMax = 1000;

struct Range {
    std::uint64_t position = 0;
    std::uint64_t size = 0;  // above 0
};

struct Object {
    std::string key;
    std::uint64_t size = 0;
    std::string version = {};  // changes when the object is overwritten; empty if unknown
};

struct Listing {
    std::vector<Object> objects;  // in no particular order, and possibly none before the last page
    std::string next;             // the token of the next page, or empty after the last one
};

struct Upload {
    std::string key;
    std::string id;
    bool has_crc32c = false;   // these two are for the store itself
    bool has_new_key = false;  // no object had the key at the beginning
};

// What the store has answered to a part. The caller only hands it to complete_upload.
struct Part {
    std::uint32_t number = 0;
    std::uint64_t size = 0;
    std::string tag;
    std::string checksum;
};

// Keys are relative to the prefix of the store's URL, and have slashes between their parts.
//
// Every callback runs exactly once and in a later turn, unless the store is destroyed before. A call
// is retried with back-off for a bounded time, so its callback always comes. After an error, a write
// may have happened, or may still happen later. Reads have connections of their own, and never wait
// behind writes.
//
// The message of an error names the operation, the key, the cause and what to do, and never holds a
// secret. Errors: not_found (only for a missing object, not for a missing bucket); invalid_argument
// (credentials, rights, the bucket or the clock, which somebody must fix); malformed (an object is
// shorter than the range, or an answer is not understood); too_large; timed_out and connection_lost
// (the store is down or refuses work); busy (too many calls wait); io_error and disk_full;
// unsupported (the store has ignored the KMS key). A missing right sets is_denied.
class Store {
 public:
    template <class T>
    using Done = std::move_only_function<void(Result<T>)>;

    virtual ~Store() = default;

    // The URL, for messages.
    virtual const std::string& name() const = 0;
    // Makes no request. It is up to date when the callback of a call runs.
    virtual const Observations& observed() const = 0;
    // Asks for the rules that answers do not announce, unless that was done within ten minutes.
    // An error means that some are unknown, usually for want of a right, and is no fault.
    virtual void ask_for_rules(Done<void> done) = 0;

    // The object is durable and whole afterwards. The store has checked it against a checksum.
    virtual void put(const std::string& key, SharedBytes body, Done<void> done) = 0;
    // Returns the whole object, unless it is larger than bytes_max.
    virtual void get(const std::string& key, std::uint64_t bytes_max, Done<SharedBytes> done) = 0;
    // Returns exactly the range.
    virtual void get_range(const std::string& key, Range range, Done<SharedBytes> done) = 0;
    virtual void size_of(const std::string& key, Done<std::uint64_t> done) = 0;
    // One page of all objects below a prefix that ends with a slash. The first has an empty token.
    virtual void list(const std::string& prefix, const std::string& token, Done<Listing> done) = 0;
    // Removes at most kRemovedAtOnceMax objects. One that does not exist is no error.
    virtual void remove(std::vector<std::string> keys, Done<void> done) = 0;

    virtual void begin_upload(const std::string& key, Done<Upload> done) = 0;
    // Numbers begin at 1. Several parts may be in flight.
    virtual void put_part(const Upload& upload, std::uint32_t number, SharedBytes body,
                          Done<Part> done) = 0;
    // The parts are in the order of their numbers. Afterwards the object is as after put.
    virtual void complete_upload(const Upload& upload, std::vector<Part> parts,
                                 Done<void> done) = 0;
    // Discards all unfinished uploads of exactly this key, which no listing shows. Azure cannot be
    // told to, and discards them by itself after a week.
    virtual void abort_uploads(const std::string& key, Done<void> done) = 0;
};

}  // namespace millrace::object_store
