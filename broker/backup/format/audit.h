// Finds and opens a backup as a restore would, and tells which of its cuts are intact. Each run lists
// all objects, and checks the oldest and the newest chain of cuts, and those of its Inventory::Sample.
#pragma once

#include "broker/backup/format/cut_check.h"
#include "broker/backup/format/inventory.h"

namespace millrace::broker::archive {

struct AuditReport {
    // Of the newest cut.
    Findings newest = {};
    std::set<ObjectId> lost_objects = {};
    bool needs_full_cut = false;  // its chain is damaged, so no cut may build on it
    // The rest is known only if the newest cut is intact.
    Findings earlier = {};                 // of the last damaged chain
    std::vector<CutName> restorable = {};  // the whole cuts after that which their time selects
    bool ends_pass = false;
};

class Audit {
 public:
    // The keys outlive this object.
    Audit(Backup backup, Keyring& keys) : x_backup(std::move(backup)), x_keys(keys) {}

    // Errors: those of the store; conflict, if what it was reading has been erased or has expired.
    Job<AuditReport> run(Shared<Cut> newest, std::uint64_t budget);
    // The clusters whose tiered segments this one has adopted in a restore.
    void set_origins(std::set<std::string> ids) { x_origins = std::move(ids); }
    // The next run reads these objects in any case.
    void suspect(const std::set<ObjectId>& objects);
    bool is_within_pass() const { return x_place.has_value(); }
    std::uint64_t pass_bytes() const { return x_sample.pass_bytes; }
    std::size_t object_count() const { return x_present->size(); }

 private:
    Job<> take_inventory(const Cut& newest, std::uint64_t budget);
    void begin_check();
    Job<Findings> check_chain(CutName last);
    Job<> check_newest(const Cut& newest, AuditReport& report);
    std::set<std::ptrdiff_t> chains_due(const std::vector<CutName>& ends) const;
    Job<std::int64_t> find_last_damage(Findings& findings);

    Backup x_backup;
    Keyring& x_keys;
    std::set<std::string> x_origins;
    // What one complete run leaves to the next.
    Shared<Inventory> x_before = std::make_shared<Inventory>();
    std::optional<Inventory::Place> x_place;
    std::int64_t x_damaged_cut = -1;
    std::int64_t x_vanished_cut = -1;
    std::set<std::string, std::less<>> x_suspects;  // the last parts of keys
    // Of the present run.
    Shared<Inventory> x_present = x_before;
    Inventory::Sample x_sample;
    std::shared_ptr<Progress> x_progress = std::make_shared<Progress>();
    std::optional<CutCheck> x_check;  // one for all chains, so that nothing is read twice
    std::vector<CutName> x_cuts;
    std::int64_t x_first = 0;  // of the window
    std::set<kafka::Uuid> x_purged;
};

}  // namespace millrace::broker::archive
