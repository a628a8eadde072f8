// What the console says about the backup and about restores.
#include <catch2/catch.hpp>
#include <nlohmann/json.hpp>

#include "console/backup_views.h"
#include "console/verdict.h"
#include "console/views.h"

namespace millrace::console::backup_test {

using nlohmann::json;
using Sentences = std::vector<std::string>;

// The cluster has been idle since its last cut, and the controller has checked that 4 s ago.
struct BackedUp {
    static constexpr std::int64_t kWallMillis = 1'000'000;

    ClusterBackup::Described described{.is_enabled = true,
                                       .interval_ms = 10'000,
                                       .last_cut = {7, 1000, true},
                                       .last_whole_cut = {7, 1000, true},
                                       .whole_at_ms = kWallMillis - 4000};
    ClusterState state;
    Instant now;

    BackedUp() {
        state.take(kafka::MetadataResponse{.brokers = {{.node_id = 1}}, .controller_id = 1});
    }

    void sample() { state.backup.take(described, now, WallTime{kWallMillis}); }

    json page() const {
        json answer;
        Call call({}, [&answer](const std::string& body) { answer = json::parse(body); });
        show_backup(call, state);
        return answer;
    }

    json overview() const {
        json answer;
        Call call({}, [&answer](const std::string& body) { answer = json::parse(body); });
        show_overview(call, state, problems_of(state));
        return answer;
    }

    Sentences problems() {
        sample();
        Sentences found;
        for (const Problem& problem : problems_of(state)) {
            found.push_back(problem.message);
        }
        return found;
    }
};

TEST_CASE_METHOD(BackedUp, "The backup of an idle cluster is young, although its cut is old") {
    REQUIRE(problems().empty());
    REQUIRE(page()["backup"]["age_ms"] == 4000);
    REQUIRE(page()["backup"]["last_whole_cut"]["time"] == 1000);
    REQUIRE(overview()["backup"] == page()["backup"]);
    described.whole_at_ms = kWallMillis + 1;
    sample();
    REQUIRE(page()["backup"]["age_ms"] == 0);
}

TEST_CASE_METHOD(BackedUp, "A backup is too old five minutes after its interval") {
    described.whole_at_ms = kWallMillis - 310'000;
    REQUIRE(problems().empty());
    --described.whole_at_ms;
    REQUIRE(problems() == Sentences{"The last whole cut of the backup is 5 minutes old."});
    REQUIRE(page()["backup"]["too_old"] == true);
}

TEST_CASE_METHOD(BackedUp, "A backup without a cut has no figures, and is a problem") {
    described = {.is_enabled = true};
    REQUIRE(problems() == Sentences{"The controller knows of no whole cut of the backup."});
    for (const char* name : {"age_ms", "last_cut", "last_whole_cut", "missed_count"}) {
        REQUIRE(page()["backup"].at(name).is_null());
    }
}

TEST_CASE_METHOD(BackedUp, "The page says what can be restored, once that is known") {
    sample();
    REQUIRE(page()["backup"].at("restorable_from").is_null());
    described.restorable_from_ms = 5;
    described.warnings = {"cut 3 has vanished"};
    sample();
    REQUIRE(page()["backup"]["restorable_from"] == 5);
    REQUIRE(page()["backup"]["warnings"][0] == "cut 3 has vanished");
    REQUIRE(problems() == Sentences{"The backup has a warning."});
}

TEST_CASE_METHOD(BackedUp, "The overview names the worst trouble of the backup") {
    described.missed_count = 2;
    described.missed = {"t-0 has no leader"};
    REQUIRE(problems() == Sentences{"The last cut of the backup has missed 2 partitions."});
    described.problem = "The store says \xff.";
    REQUIRE(problems() == Sentences{"The backup has a problem."});
    described.has_conflict = true;
    REQUIRE(problems() ==
            Sentences{"The backup has stopped, because another cluster has written to it."});
    REQUIRE(page()["problem"] == "The store says \uFFFD.");
    REQUIRE(page()["backup"]["missed"] == json::array({"t-0 has no leader"}));
    described = {.has_conflict = true};
    REQUIRE(problems().size() == 1);
    REQUIRE(page()["exists"] == true);
}

TEST_CASE_METHOD(BackedUp, "A cluster without a backup shows none, and is seldom asked for it") {
    REQUIRE(page()["error"]["kind"] == "busy");
    REQUIRE(state.backup.is_due(now));
    sample();
    REQUIRE(state.backup.is_due(now));
    described = {};
    REQUIRE(problems().empty());
    REQUIRE(page()["exists"] == false);
    REQUIRE(overview().at("backup").is_null());
    REQUIRE_FALSE(state.backup.is_due(now + 1s));
    REQUIRE(state.backup.is_due(now + ClusterBackup::kPauseWithoutBackup));
}

TEST_CASE_METHOD(BackedUp, "A backup that the login may not see is refused on its page alone") {
    described.has_conflict = true;
    sample();
    state.backup.take(Trouble{Trouble::denied, "No right."}, now);
    REQUIRE(page()["error"]["kind"] == "denied");
    REQUIRE(overview().at("backup").is_null());
    REQUIRE(overview()["warnings"].empty());
    REQUIRE(overview()["health"] == "ok");
}

TEST_CASE_METHOD(BackedUp, "The age and the progress are forgotten without a controller") {
    described.restores = {{.state = "copying", .done_bytes = 5, .total_bytes = 9}};
    sample();
    state.backup.expire(now);
    REQUIRE(page()["restores"]["items"][0]["done_bytes"] == 5);
    if (GENERATE(true, false)) {
        state.backup.take(Trouble{Trouble::unreachable, "No answer."}, now);
    } else {
        state.backup.expire(now + 1s);
    }
    const json answer = page();
    REQUIRE(answer["backup"]["age_ms"].is_null());
    REQUIRE(answer["restores"]["items"][0]["done_bytes"].is_null());
    REQUIRE(answer["warnings"].size() == 1);
    REQUIRE(overview()["warnings"] == answer["warnings"]);
    REQUIRE(overview()["problems"].empty());
    sample();
    REQUIRE(page()["warnings"].empty());
}

TEST_CASE_METHOD(BackedUp, "Unfinished restores come first, also where the backup is off") {
    described = {.restores = {{.id = 1, .state = "done", .report = {"It is back."}},
                              {.id = 9'007'199'254'740'993, .state = "copying"},
                              {.id = 3, .state = "failed"}}};
    REQUIRE(problems().empty());
    const json answer = page();
    REQUIRE(answer["exists"] == true);
    REQUIRE(answer["backup"].is_null());
    const json& listed = answer["restores"]["items"];
    REQUIRE(listed[0]["id"] == "9007199254740993");
    REQUIRE(listed[1]["id"] == "3");
    REQUIRE(listed[2]["report"] == json::array({"It is back."}));
}

TEST_CASE_METHOD(BackedUp, "A restored cluster is critical, and then waits for one confirmation") {
    described = {.is_enabled = GENERATE(true, false), .is_closed = true};
    REQUIRE(problems() == Sentences{"Clients wait for a restore of the whole cluster."});
    REQUIRE(overview()["health"] == "critical");
    described.is_closed = false;
    described.whole_at_ms = kWallMillis;
    described.restores = {{.state = "unconfirmed"}};
    state.brokers.at(1).holds_retention = true;
    REQUIRE(problems().size() == 1);
    REQUIRE(problems()[0].starts_with("The restore is not confirmed"));
    described.restores[0].state = "done";
    REQUIRE(problems().at(0).starts_with("Retention and compaction are on hold"));
}

}  // namespace millrace::console::backup_test
