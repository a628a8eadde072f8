#include "broker/log/no_wait.h"

#include <utility>

namespace millrace::broker::log {

namespace {

// Three searches of a full index fit in this. A walk over a whole segment does not.
constexpr int kNoWaitReadsMax = 64;

thread_local NoWaitScope* active_no_wait_scope = nullptr;

}  // namespace

NoWaitScope::NoWaitScope() : x_outer(std::exchange(active_no_wait_scope, this)) {}

NoWaitScope::~NoWaitScope() {
    active_no_wait_scope = x_outer;
}

bool NoWaitScope::is_active() {
    return active_no_wait_scope != nullptr;
}

Status NoWaitScope::count_read() {
    if (++active_no_wait_scope->x_reads > kNoWaitReadsMax) {
        return would_block();
    }
    return {};
}

}  // namespace millrace::broker::log
