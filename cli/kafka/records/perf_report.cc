#include "cli/kafka/records/perf_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <ctime>

namespace millrace::cli {
namespace {

double mebibytes(std::uint64_t bytes) {
    return static_cast<double>(bytes) / (1024 * 1024);
}

// What `width` times the letter stand for.
Result<std::string> date_field(char letter, std::size_t width, const std::tm& local, int millis) {
    struct Field {
        char letter;
        int number;
        const char* word = nullptr;  // a format of strftime, which is shown instead of the number
    };
    const char* const month = width == 3 ? "%b" : "%B";
    const std::array fields{
        Field{'y', width == 2 ? local.tm_year % 100 : local.tm_year + 1900},
        Field{'M', local.tm_mon + 1, width < 3 ? nullptr : month},
        Field{'d', local.tm_mday},
        Field{'D', local.tm_yday + 1},
        Field{'E', 0, width < 4 ? "%a" : "%A"},
        Field{'a', 0, "%p"},
        Field{'H', local.tm_hour},
        Field{'h', (local.tm_hour + 11) % 12 + 1},
        Field{'m', local.tm_min},
        Field{'s', local.tm_sec},
        Field{'S', millis},
        Field{'z', 0, "%Z"},
        Field{'Z', 0, "%z"},
    };
    const auto field = std::ranges::find(fields, letter, &Field::letter);
    if (field == fields.end()) {
        return fail(Errc::unsupported, fmt::format("the date format has the letter '{}'; offered "
                                                   "are y M d D E a H h m s S z Z",
                                                   letter));
    }
    if (field->word == nullptr) {
        return fmt::format("{:0{}}", field->number, width);
    }
    std::array<char, 64> text{};
    return std::string(text.data(), std::strftime(text.data(), text.size(), field->word, &local));
}

}  // namespace

void Latencies::add(Duration latency) {
    ++x_counts[to_millis(latency)];
    ++x_count;
    x_sum_millis += std::chrono::duration<double, std::milli>(latency).count();
}

double Latencies::mean_millis() const {
    return x_count == 0 ? 0 : x_sum_millis / static_cast<double>(x_count);
}

std::int64_t Latencies::percentile(double share) const {
    std::int64_t rank =
        std::min(static_cast<std::int64_t>(share * static_cast<double>(x_count)), x_count - 1);
    for (const auto& [millis, count] : x_counts) {
        rank -= count;
        if (rank < 0) {
            return millis;
        }
    }
    return 0;
}

double per_second(double amount, Duration elapsed) {
    return elapsed > Duration{} ? amount / std::chrono::duration<double>(elapsed).count() : 0;
}

std::string produced_window_line(const Produced& produced, Duration elapsed) {
    const Latencies& all = produced.latencies;
    return fmt::format(
        "{} records sent, {:.1f} records/sec ({:.2f} MB/sec), {:.1f} ms avg latency, {}.0 ms max latency.\n",
        all.count(), per_second(static_cast<double>(all.count()), elapsed),
        per_second(mebibytes(produced.bytes), elapsed), all.mean_millis(), all.percentile(1));
}

std::string produced_total_line(const Produced& produced, Duration elapsed, bool is_steady_state) {
    const Latencies& all = produced.latencies;
    return fmt::format(
        "{}{} records sent, {:f} records/sec ({:.2f} MB/sec), {:.2f} ms avg latency, {}.00 ms max latency, {} ms 50th, {} ms 95th, {} ms 99th, {} ms 99.9th.\n",
        all.count(), is_steady_state ? " steady state" : "",
        per_second(static_cast<double>(all.count()), elapsed),
        per_second(mebibytes(produced.bytes), elapsed), all.mean_millis(), all.percentile(1),
        all.percentile(0.5), all.percentile(0.95), all.percentile(0.99), all.percentile(0.999));
}

std::string consumed_columns(const Consumed& now, const Consumed& before) {
    const double size = mebibytes(now.bytes - before.bytes);
    const auto messages = static_cast<double>(now.messages - before.messages);
    const Duration elapsed = now.elapsed - before.elapsed;
    const Duration rebalancing = now.rebalancing - before.rebalancing;
    const Duration fetching = elapsed - rebalancing;
    return fmt::format("{:.4f}, {:.4f}, {}, {:.4f}, {}, {}, {:.4f}, {:.4f}", mebibytes(now.bytes),
                       per_second(size, elapsed), now.messages, per_second(messages, elapsed),
                       to_millis(rebalancing), to_millis(fetching), per_second(size, fetching),
                       per_second(messages, fetching));
}

std::string metrics_table(std::string_view group, std::string_view client_id,
                          std::initializer_list<std::pair<std::string_view, double>> metrics) {
    const auto full_name = [&](std::string_view name) {
        return fmt::format("{}:{}:{{client-id={}}}", group, name, client_id);
    };
    std::size_t width = 0;
    for (const auto& [name, value] : metrics) {
        width = std::max(width, full_name(name).size());
    }
    std::string out = fmt::format("\n{:<{}}   Value\n", "Metric Name", width);
    for (const auto& [name, value] : metrics) {
        out += fmt::format("{:<{}} : {:.3f}\n", full_name(name), width, value);
    }
    return out;
}

Result<std::string> format_java_date(std::string_view pattern, WallTime time) {
    const std::time_t seconds = time.millis / 1000;
    std::tm local{};
    ::localtime_r(&seconds, &local);
    std::string out;
    bool quoted = false;
    while (!pattern.empty()) {
        const char first = pattern.front();
        const std::size_t run = std::min(pattern.find_first_not_of(first), pattern.size());
        pattern.remove_prefix(run);
        if (first == '\'') {
            out.append(run / 2, first);
            quoted = quoted != (run % 2 == 1);
        } else if (quoted || std::isalpha(static_cast<unsigned char>(first)) == 0) {
            out.append(run, first);
        } else {
            out += TRY(date_field(first, run, local, static_cast<int>(time.millis % 1000)));
        }
    }
    if (quoted) {
        return fail(Errc::invalid_argument, "Unterminated quote in the date format");
    }
    return out;
}

}  // namespace millrace::cli
