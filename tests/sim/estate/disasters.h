// What happens to a whole site or to the bucket, and what people do at a source that stops its link.
// None of these repairs the link, so the next commands meet what they have left.
#pragma once

#include "tests/sim/accidents/accidents.h"
#include "tests/sim/backup/harm.h"
#include "tests/sim/estate/consumers.h"
#include "tests/sim/estate/link_operator.h"

namespace millrace::sim::estate {

inline constexpr std::string_view kRestoredPrimary = "restore:primary";
inline constexpr std::string_view kRestoredStandby = "restore:standby";

class Disasters final : public BucketAccidents {
 public:
    // All three outlive it.
    Disasters(Estate& estate, LinkOperator& person, Consumers& consumers)
        : x_estate(estate), x_operator(person), x_consumers(consumers) {}

    // Does what the status of the backup asks for, until a whole cut has all that is committed.
    Status await_cut(Location& site);
    static void note_cut(Location& site);

    // A site is lost, and a new cluster gets one of its cuts.
    Status restore_from_backup();
    // Only the standby's coordinator goes back, to the time before a topic was detached.
    Status restore_coordinator();
    Status delete_records();
    Status create_topic_again();
    Status replace_mirror();
    Status expire_tombstone();

    Status restore_all_volumes() override;
    Status run_clone() override;
    Status remove_objects() override { return damage_objects(&backup::Harm::remove_objects); }
    Status change_objects() override { return damage_objects(&backup::Harm::change_objects); }
    Status jump_clocks() override;
    Status mistype_secret() override;

 private:
    // Its cuts so far are no longer restored.
    Location& hit_any_site(std::string_view what);
    Status damage_objects(void (backup::Harm::*harm)(const backup::Harm::Damage&));
    // The copy is down.
    Cluster& copy_volumes(Location& site);
    // Destroys the site's cluster. Its successor has the state of the given time.
    void replace(Location& site, Cluster& successor, Instant time, bool keeps_address);
    Status take_into_service(Location& site);
    void work_for(Duration length);
    Status delete_topic(Location& site, const std::string& topic);
    Status order(LinkAction action);  // at the standby
    Status await_standstill(std::string_view mark);

    Estate& x_estate;
    LinkOperator& x_operator;
    Consumers& x_consumers;
    World& x_world = x_estate.world;
    Random& x_random = x_estate.random;
    backup::Harm x_harm{x_estate.shared};
};

}  // namespace millrace::sim::estate
