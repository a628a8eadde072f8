#include "broker/log/files/no_wait.h"

#include <utility>

namespace millrace::broker::log {

namespace {

// Three searches of a full index fit in this. A walk over a whole segment does not.
constexpr int kNoWaitReadsMax = 64;

thread_local NoWaitScope* active_no_wait_scope = nullptr;

}  // namespace

NoWaitScope::NoWaitScope(bool uses_recent_batches)
    : x_outer(std::exchange(active_no_wait_scope, this)),
      x_uses_recent_batches(uses_recent_batches) {}

NoWaitScope::~NoWaitScope() {
    active_no_wait_scope = x_outer;
}

bool NoWaitScope::is_active() {
    return active_no_wait_scope != nullptr;
}

bool NoWaitScope::uses_recent_batches() {
    return is_active() && active_no_wait_scope->x_uses_recent_batches;
}

Status NoWaitScope::count_read() {
    if (++active_no_wait_scope->x_reads > kNoWaitReadsMax) {
        return would_block();
    }
    return {};
}

}  // namespace millrace::broker::log
