#include "cli/verify/verify_report.h"

#include <fmt/format.h>

#include <algorithm>

namespace millrace::cli {
namespace {

// A line of progress is printed for each tenth of the work, within these bounds.
constexpr std::uint64_t kProgressStepMin = 8 << 20;
constexpr std::uint64_t kProgressStepMax = 256 << 20;

std::string counted(std::uint64_t count, std::string_view noun) {
    return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

std::string mebibytes(std::uint64_t bytes) {
    return fmt::format("{:.1f} MiB", static_cast<double>(bytes) / (1 << 20));
}

// File names may contain line ends.
std::string without_controls(std::string_view text) {
    std::string line(text);
    std::ranges::replace_if(line, [](unsigned char c) { return c < ' ' || c == 0x7f; }, '?');
    return line;
}

}  // namespace

void VerifyReport::add(Severity severity, std::string_view what, std::string_view advice) {
    constexpr std::array kLabels{"note", "DAMAGE", "UNREADABLE"};
    const std::string_view label = kLabels[std::to_underlying(severity)];
    ++x_counts[std::to_underlying(severity)];
    x_findings(
        fmt::format("{}: {}\n  {}\n", label, without_controls(what), without_controls(advice)));
}

void VerifyReport::add_unreadable(const Error& error) {
    add(Severity::unreadable, error.message,
        "This was not checked. Run the command as the user of the server; after an input/output "
        "error, check the disk.");
}

void VerifyReport::expect_file(std::uint64_t bytes) {
    x_expected.files += 1;
    x_expected.bytes += bytes;
}

void VerifyReport::start(std::string_view subject) {
    x_progress(fmt::format("Checking {}: {}, {}\n", without_controls(subject),
                           counted(x_expected.files - x_done.files, "data file"),
                           mebibytes(x_expected.bytes - std::min(x_done.bytes, x_expected.bytes))));
}

void VerifyReport::advance(std::uint64_t bytes) {
    x_done.bytes += bytes;
    const std::uint64_t total = std::max(x_expected.cost(), x_done.cost());
    if (x_done.cost() - x_cost_shown < std::clamp(total / 10, kProgressStepMin, kProgressStepMax)) {
        return;
    }
    x_cost_shown = x_done.cost();
    x_progress(fmt::format("{:3}%: {} of {}, {} of {}\n", x_done.cost() * 100 / total, x_done.files,
                           counted(x_expected.files, "data file"), mebibytes(x_done.bytes),
                           mebibytes(x_expected.bytes)));
}

void VerifyReport::finish_file() {
    x_done.files += 1;
    advance(0);
}

std::string VerifyReport::summary() const {
    const auto [notes, damages, unreadable] = x_counts;
    return fmt::format("Checked {}, {}: {}{}{}.\n", counted(x_done.files, "data file"),
                       mebibytes(x_done.bytes),
                       damages == 0 ? "no damage found" : "damage in " + counted(damages, "place"),
                       unreadable == 0 ? "" : ", " + counted(unreadable, "unreadable file"),
                       notes == 0 ? "" : ", " + counted(notes, "note"));
}

}  // namespace millrace::cli
