// The figures of the performance tools, in the lines of Kafka's ProducerPerformance and ConsumerPerformance. Their MB is 2^20 bytes.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "lib/base/result.h"
#include "lib/base/time.h"

namespace millrace::cli {

// A histogram of latencies with one entry for each whole millisecond that occurred. All figures are 0 while it is empty.
class Latencies {
 public:
    void add(Duration latency);

    std::int64_t count() const { return x_count; }
    double mean_millis() const;
    // Whole milliseconds at rank floor(share * count), counted from 0. share: 0 to 1; 1 gives the maximum.
    std::int64_t percentile(double share) const;

 private:
    std::map<std::int64_t, std::int64_t> x_counts;
    std::int64_t x_count = 0;
    double x_sum_millis = 0;
};

// Acknowledged messages of a span of time.
struct Produced {
    Latencies latencies;
    std::uint64_t bytes = 0;
};
std::string produced_window_line(const Produced& produced, Duration elapsed);
std::string produced_total_line(const Produced& produced, Duration elapsed,
                                bool is_steady_state = false);

// What a consumer has done since its start.
struct Consumed {
    std::uint64_t messages = 0;
    std::uint64_t bytes = 0;  // of keys and values
    Duration elapsed{};
    Duration rebalancing{};  // a part of elapsed
};
// The columns from data.consumed.in.MB on: totals of `now`, rates and times of the span since `before`.
std::string consumed_columns(const Consumed& now, const Consumed& before);

// 0 when no time has passed.
double per_second(double amount, Duration elapsed);

// The table of --print-metrics, from names and values.
std::string metrics_table(std::string_view group, std::string_view client_id,
                          std::initializer_list<std::pair<std::string_view, double>> metrics);

// Local time by a pattern of java.text.SimpleDateFormat with the letters y M d D E a H h m s S z Z. Errors: unsupported for another
// letter, invalid_argument for an open quote.
Result<std::string> format_java_date(std::string_view pattern, WallTime time);

}  // namespace millrace::cli
