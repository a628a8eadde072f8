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

void GrantCopy::run(const Done& then) {
    x_kind->list_source([this, then](const Result<Grants>& source) {
        if (!source) {
            then(fail(source.error()));
            return;
        }
        x_link.controls.store.read_made(
            x_link.name, x_kind->kind(),
            x_life.guard([this, source = *source, then](const Result<Made>& made) {
                made ? change(source, *made, then) : then(fail(made.error()));
            }));
    });
}

// A key is noted before its grant is made, and forgotten after that is deleted.
void GrantCopy::change(const Grants& source, Made made, const Done& then) {
    GrantPlan plan = plan_grants(source, x_kind->list_own(source, made), made);
    // Producers may lose their rights at the source for the cut-over, and need them here.
    if (x_link.is_promoting()) {
        std::erase_if(plan.removed, [this](const auto& key) { return x_kind->is_held(key, true); });
        std::erase_if(plan.set,
                      [this](const auto& one) { return x_kind->is_held(one.first, false); });
    }
    if (plan.set.empty() && plan.removed.empty()) {
        then({});
        return;
    }
    for (const auto& [key, value] : plan.set) {
        made.insert(key);
    }
    LinkStore& store = x_link.controls.store;
    const Done forget =
        x_life.guard([this, &store, made, plan, then](const Status& applied) mutable {
            if (!applied || plan.removed.empty()) {
                then(applied);
                return;
            }
            std::erase_if(made, [&](const std::string& key) { return plan.removed.contains(key); });
            store.write_made(x_link.name, x_kind->kind(), made, then);
        });
    store.write_made(x_link.name, x_kind->kind(), made,
                     x_life.guard([this, plan, forget, then](const Status& noted) {
                         noted ? x_kind->apply(plan, forget) : then(noted);
                     }));
}

}  // namespace millrace::broker::link
