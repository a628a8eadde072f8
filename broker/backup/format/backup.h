// The backup of one cluster in a bucket: its listings, cuts and pins. It remembers nothing.
#pragma once

#include <set>

#include "broker/backup/format/window.h"
#include "broker/tier/format/store_access.h"
#include "lib/jobs/in_parallel.h"

namespace millrace::broker::archive {

using bucket::about_object;
using jobs::Future;
using jobs::Job;

// Whether an error says that an object is missing or altered, which no retry mends.
inline bool is_damage(const Error& error) {
    return error.code == Errc::not_found || error.code == Errc::malformed ||
           error.code == Errc::too_large;
}

// Nothing in place of such an error.
template <class T>
Result<std::optional<T>> if_intact(Result<T> read) {
    if (!read && is_damage(read.error())) {
        return std::optional<T>();
    }
    return std::optional(TRY(std::move(read)));
}

// The ids of the clusters that have a backup. Errors: also unsupported.
Job<std::vector<std::string>> list_backups(bucket::StoreAccess& store);

// The messages of errors name the object. The store outlives this object and its jobs.
class Backup {
 public:
    Backup(bucket::StoreAccess& store, std::string cluster_id)
        : x_store(&store), x_cluster_id(std::move(cluster_id)), x_keys(x_cluster_id) {}

    bucket::StoreAccess& store() const { return *x_store; }
    const std::string& cluster_id() const { return x_cluster_id; }
    const Keys& keys() const { return x_keys; }

    // Makes the backup known to list_backups. Errors: also unsupported.
    Job<> mark() const;

    // In ascending order. The second leaves out those that are condemned.
    Job<std::vector<CutName>> list_cuts(std::string prefix) const;
    Job<std::vector<CutName>> list_kept() const;
    // Errors of the next two: also not_found, malformed and unsupported. `each` sees the cuts that
    // this one builds on, and then the cut itself.
    Job<Cut> load(CutName name, TopicFilter wanted = nullptr,
                  std::function<Job<>(const Cut&)> each = nullptr) const;
    // It reads one object, so the defaults may be missing.
    Job<kafka::CutHeader> read_header(CutName name) const;
    Job<std::set<kafka::Uuid>> list_purged() const;

    // The metadata of a cut, still encrypted.
    Job<Bytes> read_metadata(ObjectId id) const;
    Job<> write_metadata(ObjectId id, Bytes sealed) const;

    Job<std::vector<Pin>> list_pins() const;
    // The cut whose tiered segments that cluster pins. A failed restore may have left other pins.
    Job<std::optional<CutName>> tiered_pin_of(std::string cluster_id) const;
    // Errors: also not_found, if the cut is condemned. The pin is then removed again.
    Job<> pin(Pin pin) const;
    Job<> write_pin(Pin pin) const;
    Job<> unpin(const Pin& pin) const;
    // Removes the pins that are wanted, and returns them.
    Job<std::vector<Pin>> unpin_all(std::function<bool(const Pin&)> is_wanted) const;
    // Condemns the cuts that the window does not keep.
    Job<> condemn(Window kept) const;
    Job<Window> window() const;

 private:
    // The last parts of the keys below a prefix.
    Job<std::vector<std::string>> list_names(std::string prefix) const;

    bucket::StoreAccess* x_store;
    std::string x_cluster_id;
    Keys x_keys;
};

}  // namespace millrace::broker::archive
