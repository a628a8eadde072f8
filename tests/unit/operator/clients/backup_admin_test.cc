// What the operator asks about backups, and how it reads the answers.
#include "operator/clients/backup_admin.h"

#include <catch2/catch.hpp>
#include <nlohmann/json.hpp>

#include "operator/clients/bucket_access.h"

namespace millrace::kube_operator::server::backup_admin_test {

TEST_CASE("the latest restore of the whole cluster counts, and unknown figures stay unknown") {
    kafka::DescribeBackupResponse response;
    response.restores = {{.id = 2, .state = "copying", .done_bytes = 0},
                         {.id = 1, .state = "failed"},
                         {.id = 3, .topic = "orders", .state = "done"}};
    const reconcile::BackupView view = backup_view_of(response);
    REQUIRE((!view.complete_until && !view.last_cut));
    REQUIRE((view.restore->id == 2 && view.restore->done_bytes == 0));
    REQUIRE((!view.restore->total_bytes && !view.restore->millis_left));
}

TEST_CASE("the order of a restore has the time of the spec, or none") {
    api::RestoreFrom from{.source = "old", .allows_partial = true};
    REQUIRE((restore_request(from).time_ms == -1 && restore_request(from).cut == -1));
    from.time = "1970-01-01T00:01:00Z";
    REQUIRE((restore_request(from).time_ms == 60'000 && restore_request(from).allows_partial));
}

TEST_CASE("the member that uploads or reads a backup speaks for its ensemble") {
    std::optional<reconcile::BackupView> view;
    for (const char* answer : {R"({"enabled":true,"uploads":true,"whole_at_ms":5,"problem":"slow",
              "restore":{"state":"failed","problem":"no snapshot","snapshot_ms":null}})",
                               R"({"enabled":true,"uploads":false,"whole_at_ms":null,"problem":null,
              "restore":{"state":"waiting","problem":null,"snapshot_ms":null}})"}) {
        add_member_backup(nlohmann::json::parse(answer), view);
    }
    REQUIRE((view->complete_until->millis == 5 && view->problem == "slow"));
    REQUIRE((view->restore->problem == "no snapshot" && !view->restore->time));
}

TEST_CASE("the key of a backup is trimmed, or is refused without being shown") {
    Secrets secrets;
    std::string& key = secrets["backup"].entries["key"] = "sixteen letters+\n";
    REQUIRE(*backup_key_in({.secret = "backup"}, secrets) == "sixteen letters+");
    REQUIRE(!backup_key_in({.secret = "backup", .entry = "other"}, secrets));
    for (const char* bad : {"hidden", "hidden and\\long enough", "hidden and ${long} enough",
                            "hidden and\nlong enough"}) {
        key = bad;
        const auto refused = backup_key_in({.secret = "backup"}, secrets);
        REQUIRE((!refused && !refused.error().message.contains("hidden")));
    }
}

}  // namespace millrace::kube_operator::server::backup_admin_test
