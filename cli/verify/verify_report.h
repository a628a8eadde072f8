// The findings and the progress of `millrace verify`.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "lib/base/result.h"

namespace millrace::cli {

enum class Severity : std::uint8_t {
    note,        // nothing is lost, or the files cannot tell
    damage,      // data is wrong or missing
    unreadable,  // a file could not be checked
};

class VerifyReport {
 public:
    // Receives whole lines, each with its line end.
    using Sink = std::function<void(std::string_view)>;

    VerifyReport(Sink findings, Sink progress)
        : x_findings(std::move(findings)), x_progress(std::move(progress)) {}

    // `what` begins with the path of the file. `advice` says what to do.
    void add(Severity severity, std::string_view what, std::string_view advice);
    void add_unreadable(const Error& error);
    std::uint64_t count(Severity severity) const { return x_counts[std::to_underlying(severity)]; }

    // Adds a file of this size to the work that the progress is measured against.
    void expect_file(std::uint64_t bytes);
    // Announces the expected work.
    void start(std::string_view subject);
    // Counts bytes of an expected file as checked; finish_file() counts the file itself.
    void advance(std::uint64_t bytes);
    void finish_file();

    // The last line of the output.
    std::string summary() const;

 private:
    struct Work {
        std::uint64_t files = 0;
        std::uint64_t bytes = 0;

        // Opening a file takes about as long as reading some kilobytes.
        std::uint64_t cost() const { return bytes + files * (32 << 10); }
    };

    Sink x_findings;
    Sink x_progress;
    std::array<std::uint64_t, 3> x_counts{};  // by severity
    Work x_expected;
    Work x_done;
    std::uint64_t x_cost_shown = 0;  // x_done.cost() at the last line of progress
};

}  // namespace millrace::cli
