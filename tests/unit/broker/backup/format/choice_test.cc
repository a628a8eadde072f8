#include "broker/backup/format/choice.h"

#include <catch2/catch.hpp>

namespace choice_test {

using namespace millrace;
using namespace millrace::broker::archive;

std::vector<CutName> cuts_at(std::initializer_list<std::int64_t> times) {
    std::vector<CutName> cuts;
    for (const std::int64_t time_ms : times) {
        cuts.push_back({std::ssize(cuts) + 1, time_ms, true});
    }
    return cuts;
}

Cut cut_with_ends(std::initializer_list<std::int64_t> ends) {
    Topic topic{"t"};
    for (const std::int64_t end : ends) {
        topic.partitions.push_back(std::make_shared<const Image>(Image{.end_offset = end}));
    }
    return {.topics = {{kafka::Uuid(), std::make_shared<const Topic>(topic)}}};
}

TEST_CASE("The choice is the last whole cut up to a time") {
    auto cuts = cuts_at({100, 200, 300, 400, 500});
    cuts[2].is_whole = cuts[4].is_whole = false;
    REQUIRE(choose_cut(cuts, {})->number == 4);
    REQUIRE(choose_cut(cuts, {.allows_partial = true})->number == 5);
    REQUIRE(choose_cut(cuts, {.time_ms = 399})->number == 2);
    REQUIRE(choose_cut(cuts, {.time_ms = 400})->number == 4);
    REQUIRE(choose_cut(cuts, {.time_ms = 900, .current_until_ms = 900})->number == 4);
    REQUIRE(choose_cut(cuts, {.time_ms = 99}).error().message.contains("outside the window"));
    REQUIRE(choose_cut(cuts, {.time_ms = 501}).error().message.contains("outside the window"));
    REQUIRE(choose_cut(cuts, {.number = 3}).error().message.contains("newest whole one is cut 4"));
    REQUIRE(!choose_cut({}, {}));
}

TEST_CASE("A time never chooses a cut from a clock that was behind") {
    const auto cuts = cuts_at({100, 200, 10, 20, 500});
    REQUIRE(choose_cut(cuts, {.time_ms = 150})->number == 1);
    REQUIRE(choose_cut(cuts, {.time_ms = 250})->number == 2);
    REQUIRE(choose_cut(cuts, {.time_ms = 500})->number == 5);
    REQUIRE(choose_cut(cuts, {.time_ms = 50}).error().message.contains("gone back before cut 4"));
    REQUIRE(choose_cut(cuts, {.number = 4})->number == 4);
}

TEST_CASE("A time that the clock has passed twice is refused with both cuts") {
    const auto chosen = choose_cut(cuts_at({100, 200, 900, 300, 400, 1000}), {.time_ms = 350});
    REQUIRE(!chosen);
    REQUIRE(chosen.error().message.contains("cut 4"));
    REQUIRE(chosen.error().message.contains("cut 2"));
}

TEST_CASE("A cut from a clock that was far ahead does not hide the later ones") {
    const auto cuts = cuts_at({100, 365 * kImplausibleLeadMs, 300, 400});
    REQUIRE(choose_cut(cuts, {.time_ms = 350})->number == 3);
    REQUIRE(choose_cut(cuts, {.time_ms = 150})->number == 1);
}

TEST_CASE("The restorable time begins at a cut that is kept, and never after its end") {
    auto checked = cuts_at({100, 200, 500});
    checked[2].number = 9;  // partial cuts precede it
    const CutName newest{10, 600, true};
    REQUIRE(restorable_start(checked, newest, -1, 600) == 100);
    REQUIRE(restorable_start(checked, newest, 150, 600) == 100);
    REQUIRE(restorable_start(checked, newest, 300, 600) == 500);
    REQUIRE(restorable_start(checked, newest, 550, 600) == 600);
    REQUIRE(!restorable_start({}, newest, -1, 600));
    REQUIRE(!restorable_start(checked, {10, 50, true}, -1, 50));
    REQUIRE(!restorable_start(checked, {10, 400, true}, 300, 400));
}

TEST_CASE("A later cut has more if it has a further record, partition or topic") {
    const Cut cut = cut_with_ends({3, 5});
    REQUIRE(!has_more(cut_with_ends({3, 5}), cut, {}));
    REQUIRE(has_more(cut_with_ends({3, 6}), cut, {}));
    REQUIRE(has_more(cut_with_ends({3, 5, 0}), cut, {}));
    REQUIRE(has_more(cut, Cut(), {}));
    REQUIRE(!has_more(Cut(), cut, {}));
}

}  // namespace choice_test
