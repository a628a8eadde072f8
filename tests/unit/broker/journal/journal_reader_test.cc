#include "broker/journal/journal_reader.h"

#include <sys/resource.h>

#include <catch2/catch.hpp>

#include "broker/journal/format.h"
#include "lib/runtime/posix/posix_file_system.h"

namespace journal_reader_test {

using namespace millrace;
using namespace millrace::broker::journal;

namespace {

std::int64_t bytes_read_from_disks() {
    rusage usage{};
    ::getrusage(RUSAGE_SELF, &usage);
    return usage.ru_inblock * 512;
}

}  // namespace

// The file is in the working directory, because a temporary one may be in memory only.
TEST_CASE("A replay does not read pages that were cached before it") {
    constexpr std::int64_t kFileBytes = 1 << 20;
    const auto system = runtime::make_posix_file_system();
    runtime::FileSystem& files = *system;
    const std::string directory = "journal-reader-test";
    const std::string folder = runtime::join_path(directory, kFolderName);
    REQUIRE(files.make_directories(folder));
    const auto file =
        files.open(runtime::join_path(folder, file_name(0)), runtime::OpenMode::truncate).value();
    REQUIRE(file->write_at(0, Bytes(kFileBytes, std::byte{1})));
    REQUIRE(file->sync_data());
    const std::int64_t before = bytes_read_from_disks();

    (void)JournalReader::open(files, directory, {.has_folder = true, .has_journal = true});

    REQUIRE(bytes_read_from_disks() - before >= kFileBytes);
    REQUIRE(files.remove_tree(directory));
}

}  // namespace journal_reader_test
