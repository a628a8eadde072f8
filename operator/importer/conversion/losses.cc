#include "operator/importer/conversion/losses.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

#include "lib/base/text.h"
#include "lib/base/unicode.h"

namespace millrace::kube_operator::conversion {
namespace {

// In the order of LossKind.
constexpr auto kLossNames =
    std::to_array<std::string_view>({"tiered-storage", "settings", "listeners", "addresses",
                                     "certificates", "authentication", "authorization"});

std::string_view name_of(LossKind kind) {
    return kLossNames.at(static_cast<std::size_t>(kind));
}

}  // namespace

Result<std::set<LossKind>> parse_loss_kinds(const std::vector<std::string>& lists) {
    std::set<LossKind> kinds;
    for (const std::string& list : lists) {
        for (const std::string_view name : split_text(list, ',')) {
            const auto* const found = std::ranges::find(kLossNames, trim_text(name));
            if (found == kLossNames.end()) {
                return fail(Errc::invalid_argument,
                            fmt::format("--accept-loss: \"{}\" is no kind of loss; choose from {}",
                                        unicode::visible(name), fmt::join(kLossNames, ", ")));
            }
            kinds.insert(static_cast<LossKind>(found - kLossNames.begin()));
        }
    }
    return kinds;
}

Verdict judge_losses(const std::vector<Loss>& losses, const std::set<LossKind>& accepted) {
    Verdict verdict;
    std::set<std::string_view> names;
    for (const auto& [kind, text] : losses) {
        names.insert(name_of(kind));
        if (accepted.contains(kind)) {
            verdict.notes.push_back(fmt::format("accepted loss ({}): {}", name_of(kind), text));
        } else {
            verdict.errors.push_back(fmt::format("{} [--accept-loss {}]", text, name_of(kind)));
        }
    }
    if (!verdict.errors.empty()) {
        verdict.option = fmt::format("--accept-loss {}", fmt::join(names, ","));
    }
    return verdict;
}

}  // namespace millrace::kube_operator::conversion
