#include "broker/link/copy/grant_copy.h"

namespace millrace::broker::link {

GrantPlan plan_grants(const Grants& source, const Grants& own, const Made& made) {
    GrantPlan plan;
    for (const auto& [key, value] : source) {
        const auto present = own.find(key);
        if (present == own.end() || (made.contains(key) && present->second != value)) {
            plan.set.emplace(key, value);
        }
    }
    for (const std::string& key : made) {
        if (!source.contains(key)) {
            plan.removed.insert(key);
        }
    }
    return plan;
}

// A key is noted before its grant is made, and forgotten after that is deleted.
Job<> copy_grants(const LinkContext& link, GrantKind& kind) {
    const Znodes& znodes = link.controls.znodes;
    const Grants source = CO_TRY(co_await kind.list_source());
    Made made = CO_TRY(co_await read_made(znodes, link.name, kind.kind()));
    GrantPlan plan = plan_grants(source, kind.list_own(source, made), made);
    // Producers may lose their rights at the source for the cut-over, and need them here.
    if (link.is_promoting()) {
        std::erase_if(plan.removed, [&](const auto& key) { return kind.is_held(key, true); });
        std::erase_if(plan.set, [&](const auto& one) { return kind.is_held(one.first, false); });
    }
    if (plan.set.empty() && plan.removed.empty()) {
        co_return {};
    }
    for (const auto& [key, value] : plan.set) {
        made.insert(key);
    }
    CO_TRY(co_await write_made(znodes, link.name, kind.kind(), made));
    CO_TRY(co_await kind.apply(plan));
    if (std::erase_if(made, [&](const auto& key) { return plan.removed.contains(key); }) > 0) {
        CO_TRY(co_await write_made(znodes, link.name, kind.kind(), made));
    }
    co_return {};
}

}  // namespace millrace::broker::link
