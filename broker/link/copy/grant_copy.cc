#include "broker/link/copy/grant_copy.h"

#include "lib/base/collections.h"

namespace millrace::broker::link {
namespace {

std::string shared_entry(const std::string& key, const std::string& value) {
    return value.empty() ? key : key + "=" + value;
}

// The link in the other direction knows what both clusters had when they parted. A right that was
// taken away here for a promotion comes back.
Job<Made> inherit_shared(const LinkContext& link, const Grants& own) {
    const auto links = CO_TRY(co_await link.ask_opposite_links(true)).links;
    const Made here = plan_grants(own, own, {}).shared;
    Made shared;
    for (const auto& other : links) {
        const bool is_planned = kafka::link_state_of(other.state) != kafka::LinkState::failed_over;
        for (const std::string& entry : other.shared_grants) {
            if (!is_planned || here.contains(entry)) {
                shared.insert(entry);
            }
        }
    }
    co_return shared;
}

}  // namespace

// Earlier releases noted a quota without its value.
GrantPlan plan_grants(const Grants& source, const Grants& own, const Made& shared) {
    GrantPlan plan;
    for (const auto& [key, value] : own) {
        const auto theirs = optional_value(source, key);
        if (theirs != value && !shared.contains(shared_entry(key, value)) &&
            !shared.contains(key)) {
            plan.differences[key] = theirs ? "has another value here" : "exists only here";
            continue;
        }
        plan.shared.insert(shared_entry(key, value));
        if (theirs != value) {
            plan.changes[key] = theirs;
        }
    }
    for (const auto& [key, value] : source) {
        if (!own.contains(key) && shared.contains(shared_entry(key, value))) {
            plan.differences[key] = "was removed here, but not at the source";
            plan.shared.insert(shared_entry(key, value));
        } else if (!own.contains(key)) {
            plan.changes[key] = value;
        }
    }
    return plan;
}

// A grant is noted after it is made. If that is cut short, the next round finds it on both sides.
Job<> copy_grants(LinkContext& link, MadeKind stored, const Grants& source, GrantKind& kind) {
    const Made noted = CO_TRY(co_await read_made(link.controls.znodes, link.name, stored));
    Made shared = noted;
    if (noted.empty() && link.settings.is_reverse) {
        shared = CO_TRY(co_await inherit_shared(link, kind.list_own()));
    }
    GrantPlan plan = plan_grants(source, kind.list_own(), shared);
    std::erase_if(plan.changes, [&](const auto& change) {
        const std::string_view why = kind.hold(change.first, !change.second);
        return !why.empty() && plan.differences.emplace(change.first, why).second;
    });
    link.differences[stored == MadeKind::acls ? "acls" : "quotas"] = to_vector<std::string>(
        plan.differences,
        [&](const auto& one) { return kind.describe(one.first).append(" ").append(one.second); });
    Status applied;
    if (!plan.changes.empty()) {
        applied = co_await kind.apply(plan.changes);
        plan = plan_grants(source, kind.list_own(), plan.shared);
    }
    plan.shared.insert("compared");  // so the list is inherited only once
    if (plan.shared != noted) {
        CO_TRY(co_await write_made(link.controls.znodes, link.name, stored, plan.shared));
    }
    co_return applied;
}

}  // namespace millrace::broker::link
