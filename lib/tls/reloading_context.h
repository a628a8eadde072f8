// The context that new connections get. Open connections keep the one they began with.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "lib/runtime/life.h"
#include "lib/runtime/runtime.h"
#include "lib/tls/context.h"

namespace millrace::tls {

class ReloadingContext {
 public:
    // Says whether a context read from changed files may follow the present one.
    using Check = std::function<Status(const Context& present, const Context& next)>;

    // name says in log lines what the context is for, such as "listener SSL". first may be null when replace() comes
    // before any other use.
    ReloadingContext(std::string name, std::shared_ptr<const Context> first);

    const std::shared_ptr<const Context>& current() const { return x_current; }
    void replace(std::shared_ptr<const Context> next);

    // Reads the files of the stores every period, on the disk pool, and loads them when their content has changed. Files that do not
    // load or fail the check are reported once in the log, and the present context stays. The runtime outlives this object.
    void watch(const runtime::Runtime& runtime, Duration period, Check check = {});

 private:
    struct Watch;
    void look_later();
    void look();

    std::string x_name;
    std::shared_ptr<const Context> x_current;
    std::shared_ptr<Watch> x_watch;
    runtime::Life x_life;
};

}  // namespace millrace::tls
