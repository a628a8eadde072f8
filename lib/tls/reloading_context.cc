#include "lib/tls/reloading_context.h"

#include "lib/base/log.h"
#include "lib/tls/openssl_context.h"

namespace millrace::tls {

// While a look is under way, the disk pool alone touches seen, found and refused.
struct ReloadingContext::Watch {
    runtime::Runtime runtime;
    Duration period;
    Check check;
    runtime::DiskLane lane;
    std::string seen;  // the fingerprint of the files at the last look, or why they were unreadable
    std::optional<Result<std::shared_ptr<const Context>>> found;  // nothing: no change
    // What the files hold, if it has failed the check. It may pass later: a new certificate may be ahead of this machine's clock.
    std::shared_ptr<const Context> refused;

    void read(const Context& present) {
        const auto files = StoreFiles::read(runtime.files, present.settings());
        const std::string now = files ? files->fingerprint() : files.error().message;
        if (std::exchange(seen, now) == now) {
            return;
        }
        refused = nullptr;
        if (now != OpensslContext::of(present).fingerprint()) {
            found = files ? OpensslContext::make(present.settings(), *files) : fail(files.error());
        }
    }
};

ReloadingContext::ReloadingContext(std::string name, std::shared_ptr<const Context> first)
    : x_name(std::move(name)), x_current(std::move(first)) {}

void ReloadingContext::replace(std::shared_ptr<const Context> next) {
    x_current = std::move(next);
    const auto& own = x_current->certificates();
    log_info("tls", "{}: stores loaded{}", x_name,
             own.empty() ? ""
                         : fmt::format("; the certificate '{}' is valid until {}",
                                       own.front().subject, to_iso8601(own.front().not_after)));
}

void ReloadingContext::watch(const runtime::Runtime& runtime, Duration period, Check check) {
    x_watch = std::make_shared<Watch>(runtime, period, std::move(check), runtime.disk.new_lane());
    look_later();
}

void ReloadingContext::look_later() {
    x_watch->runtime.loop.run_after(x_watch->period, x_life.guard([this] { look(); }));
}

void ReloadingContext::look() {
    x_watch->runtime.disk.submit(
        x_watch->lane, [watch = x_watch, present = x_current] { watch->read(*present); },
        x_life.guard([this, present = x_current] {
            look_later();
            auto found = std::exchange(x_watch->found, std::nullopt);
            if (present != x_current) {  // replaced meanwhile, perhaps with other files
                x_watch->seen.clear();
                return;
            }
            if (!found) {
                if (x_watch->refused && x_watch->refused->settings() == present->settings() &&
                    x_watch->check(*present, *x_watch->refused)) {
                    replace(std::exchange(x_watch->refused, nullptr));
                }
                return;
            }
            const Status usable = !*found          ? fail(found->error())
                                  : x_watch->check ? x_watch->check(*present, ***found)
                                                   : Status();
            if (usable) {
                replace(std::move(**found));
            } else {
                x_watch->refused = found->value_or(nullptr);
                log_warning("tls", "{}: the changed stores are not used, the earlier ones stay: {}",
                            x_name, usable.error().message);
            }
        }));
}

}  // namespace millrace::tls
