#include "broker/link/model/log_comparison.h"

#include <catch2/catch.hpp>

namespace millrace::broker::link::log_comparison_test {
namespace {

// A letter is a batch of one record, '.' is compacted away, and '_' lies before the log's start.
jobs::Job<FoundBatch> batch_in(const std::string& letters, std::int64_t offset) {
    const std::size_t at = letters.find_first_not_of('.', static_cast<std::size_t>(offset));
    if (at == std::string::npos || letters[at] == '_') {
        co_return fail(Errc::not_found, "out of range");
    }
    co_return FoundBatch(log::BatchHeader{.base_offset = static_cast<std::int64_t>(at),
                                          .leader_epoch = 3,
                                          .crc = static_cast<std::uint32_t>(letters[at]),
                                          .record_count = 1});
}

struct TwoLogs {
    ComparedLog log_of(const std::string& letters) {
        return {std::ranges::count(letters, '_'), std::ssize(letters),
                [this, &letters](std::int64_t offset) {
                    ++reads;
                    return batch_in(letters, offset);
                },
                [this] { return reads < cheap_reads; }};
    }
    // The common end and the size of the tail.
    std::string compare(const std::string& own, const std::string& source,
                        const std::optional<mirror::CutOver>& cut_over = std::nullopt) {
        std::string text;
        jobs::Jobs running;
        running.start(compare_logs(log_of(own), log_of(source), cut_over, samples),
                      [&](const Result<Comparison>& found) {
                          sampled_from = found.value_or(Comparison()).sampled_from;
                          text = found ? std::to_string(found->common_end) + " " +
                                             std::to_string(found->tail)
                                       : found.error().message;
                      });
        return text;
    }

    int samples = 0;
    int reads = 0;
    int cheap_reads = 0;
    std::int64_t sampled_from = 0;
};

TEST_CASE_METHOD(TwoLogs, "Two logs part behind their last equal batch") {
    REQUIRE(compare("abc", "abcde") == "3 0");
    REQUIRE(compare("abcde", "abc") == "3 2");
    REQUIRE(compare("abcxyz", "abcdefg") == "3 3");
    REQUIRE(compare("xyz", "abcde") == "0 3");
    REQUIRE(compare("", "__cde") == "0 0");
    REQUIRE(compare("abcdexy", "___defg") == "5 2");
    REQUIRE(compare("a.c.exy", ".b..efg") == "5 2");
}

TEST_CASE_METHOD(TwoLogs, "What the source has removed is common only before a known cut-over") {
    REQUIRE(compare("abcx", "____e") == "0 4");
    REQUIRE(compare("abcx", "a...e") == "1 3");
    REQUIRE(compare("abcx", "____e", mirror::CutOver{3, 3}) == "3 1");
    REQUIRE(compare("abcx", "a...e", mirror::CutOver{3, 3}) == "3 1");
    REQUIRE(compare("abcx", "a...e", mirror::CutOver{3, 2}) == "1 3");
    REQUIRE(compare("abyx", "abcde", mirror::CutOver{3, 3}) == "2 2");
}

TEST_CASE_METHOD(TwoLogs, "A cut-over proves nothing once the source has gone back behind it") {
    const mirror::CutOver cut_over{4, 3};
    REQUIRE(compare("abcd", "ab.yz", cut_over) == "2 2");
    REQUIRE(compare("abcd", "abx.z", cut_over) == "2 2");
    REQUIRE(compare("abcd", "___yz", cut_over) == "0 4");
    REQUIRE(compare("abcd", "___", cut_over) == "0 4");
}

TEST_CASE_METHOD(TwoLogs, "An equal batch does not hide a sample that differs") {
    samples = 8;
    REQUIRE(compare("abxde", "abcdef") == "2 3");
    REQUIRE(compare("axcdefgh", "abcdefgz", mirror::CutOver{8, 3}) == "1 7");
    REQUIRE(compare("a.c.e", ".b..ef") == "5 0");
    const std::string same(500, 'a');
    REQUIRE(compare(same + std::string(200, 'x') + same, same + std::string(200, 'y') + same) ==
            "500 700");
}

TEST_CASE_METHOD(TwoLogs, "Every batch is compared while that is cheap, and the rest is named") {
    samples = 1;
    cheap_reads = 100;
    REQUIRE(compare("ab..efxhij", "a.c.efghij") == "6 4");
    REQUIRE(sampled_from == INT64_MAX);
    cheap_reads = reads + 6;
    REQUIRE(compare("abcdefghij", "abcdefghij") == "10 0");
    REQUIRE(sampled_from == 3);
}

TEST_CASE_METHOD(TwoLogs, "An unrelated log does not hide the source's first records") {
    REQUIRE(compare("__xy", "abcde") == "0 2");
    REQUIRE(compare("___", "___de") == "3 0");
    REQUIRE(compare("___", "abcde", mirror::CutOver{3, 3}) == "0 0");
    REQUIRE(compare("__xy", "abcde", mirror::CutOver{3, 2}) == "0 2");
    REQUIRE(compare("___", "____e", mirror::CutOver{3, 3}) == "3 0");
}

TEST_CASE_METHOD(TwoLogs, "A comparison reads few batches of long logs") {
    const std::string common(70'001, 'a');
    REQUIRE(compare(common + std::string(30'000, 'x'), common + std::string(40'000, 'y')) ==
            "70001 30000");
    REQUIRE(reads < 50);
}

}  // namespace
}  // namespace millrace::broker::link::log_comparison_test
