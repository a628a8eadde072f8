// Collects what the process logs while the object lives.
#pragma once

#include <sys/mman.h>
#include <unistd.h>

#include <string>

#include "lib/base/check.h"

namespace millrace::testing {

class CapturedLog {
 public:
    CapturedLog() { CHECK(::dup2(x_file, STDERR_FILENO) == STDERR_FILENO); }
    ~CapturedLog() {
        ::dup2(x_original, STDERR_FILENO);
        ::close(x_original);
        ::close(x_file);
    }
    CapturedLog(const CapturedLog&) = delete;
    CapturedLog& operator=(const CapturedLog&) = delete;

    std::string text() const {
        std::string all(static_cast<std::size_t>(::lseek(x_file, 0, SEEK_END)), '\0');
        CHECK(::pread(x_file, all.data(), all.size(), 0) == std::ssize(all));
        return all;
    }

 private:
    int x_original = ::dup(STDERR_FILENO);
    int x_file = ::memfd_create("log", MFD_CLOEXEC);
};

}  // namespace millrace::testing
