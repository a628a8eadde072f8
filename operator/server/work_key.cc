#include "operator/server/work_key.h"

#include <fmt/format.h>
#include <algorithm>
#include <array>

#include "lib/base/text.h"

namespace millrace::kube_operator::server {

// In the order of Subject.
constexpr std::array<std::string_view, 9> kSubjectNames{
    "ensemble", "cluster", "topic", "user", "link", "schema", "rebalance", "load", "drift"};
static_assert(kSubjectNames.size() == static_cast<std::size_t>(Subject::drift) + 1);

std::string_view name_of(Subject subject) {
    return kSubjectNames.at(static_cast<std::size_t>(subject));
}

std::string WorkKey::to_string() const {
    return fmt::format("{}/{}/{}", name_of(subject), name.name_space, name.name);
}

std::optional<WorkKey> WorkKey::parse(std::string_view text) {
    const std::vector<std::string_view> parts = split_text(text, '/', 3);
    const auto found = std::ranges::find(kSubjectNames, parts.front());
    if (parts.size() < 3 || found == kSubjectNames.end()) {
        return std::nullopt;
    }
    return WorkKey{static_cast<Subject>(found - kSubjectNames.begin()),
                   {std::string(parts[1]), std::string(parts[2])}};
}

}  // namespace millrace::kube_operator::server
