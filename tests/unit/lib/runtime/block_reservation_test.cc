#include "lib/runtime/block_reservation.h"

#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <cstdlib>

#include "lib/runtime/posix/owned_descriptor.h"
#include "lib/runtime/posix/posix_file_system.h"

namespace millrace::runtime::block_reservation_test {

TEST_CASE("only a large file gets blocks ahead of its end, and its size stays the same") {
    constexpr std::uint64_t kMiB = std::uint64_t{1} << 20;
    std::string path = "/tmp/millrace-blocks-XXXXXX";
    const OwnedDescriptor created(::mkstemp(path.data()));
    const auto file = *make_posix_file_system()->open(path, OpenMode::truncate);
    ::unlink(path.c_str());
    struct statfs volume{};
    REQUIRE(::fstatfs(created.get(), &volume) == 0);
    const auto reserved_mebibytes = [&](std::uint64_t size) {
        REQUIRE(file->truncate(size));
        reserve_blocks_ahead(*file, size, 2);
        struct stat status{};
        REQUIRE(::fstat(created.get(), &status) == 0);
        REQUIRE(static_cast<std::uint64_t>(status.st_size) == size);
        return static_cast<std::uint64_t>(status.st_blocks) * 512 / kMiB;
    };
    REQUIRE(reserved_mebibytes(8 * kMiB - 1) == 0);
    REQUIRE(reserved_mebibytes(500 * kMiB + 1) == 0);
    REQUIRE(reserved_mebibytes(512 * kMiB - 1) == (volume.f_type == EXT4_SUPER_MAGIC ? 4U : 0U));
}

}  // namespace millrace::runtime::block_reservation_test
