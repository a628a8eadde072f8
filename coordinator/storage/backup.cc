#include "coordinator/storage/backup.h"

#include <algorithm>
#include <array>
#include <vector>

#include "coordinator/storage/epochs.h"
#include "coordinator/storage/snapshot_reader.h"
#include "coordinator/storage/unfinished_snapshot.h"

namespace millrace::coordinator::storage {

namespace {

constexpr std::size_t kSliceBytes = 1 << 20;
constexpr std::uint64_t kNodeOverheadBytes =
    76;  // in a snapshot: two lengths, the ACL's id, the stat

// By the first byte, since the name says nothing.
Result<SnapshotCompression> compression_of(runtime::FileSystem& files, const std::string& path) {
    const std::unique_ptr<runtime::File> file = TRY(files.open(path, runtime::OpenMode::read));
    std::array<std::byte, 1> first{};
    TRY(file->read_at(0, first));
    return first[0] == std::byte{0x1f}   ? SnapshotCompression::gzip
           : first[0] == std::byte{0x82} ? SnapshotCompression::snappy
                                         : SnapshotCompression::none;
}

Status write_all(UnfinishedSnapshot& file, SnapshotEncoder& encoder) {
    while (const std::optional<Bytes> slice = encoder.next(kSliceBytes)) {
        TRY(file.append(*slice));
    }
    return file.sync();
}

Status end_sessions(tree::NodeTree& tree) {
    std::vector<std::int64_t> sessions = tree.ephemeral_owners();
    for (const auto& [session, timeout] : tree.sessions()) {
        sessions.push_back(session);
    }
    std::ranges::sort(sessions);
    const std::int64_t zxid = tree.last_zxid() + 1;
    tree::Outcome outcome;
    for (const std::int64_t session : sessions) {
        TRY(tree.apply({.client_id = session, .zxid = zxid, .type = tree::TxnType::close_session},
                       {}, outcome));
    }
    return {};
}

}  // namespace

Result<std::unique_ptr<tree::NodeTree>> load_backup(runtime::FileSystem& files,
                                                    const std::string& path, bool extended_types) {
    SnapshotFile file;
    file.path = path;
    file.compression = TRY(compression_of(files, path));
    auto tree = std::make_unique<tree::NodeTree>();
    tree->set_extended_types(extended_types);
    const LoadedSnapshot loaded = TRY(load_snapshot(files, file, *tree));
    if (!loaded.last_zxid) {
        return fail(Errc::malformed,
                    "the snapshot does not say its zxid, as those from ZooKeeper 3.9 on do; copy "
                    "the file under its own name into the data folder of a stopped server");
    }
    tree->raise_zxid(*loaded.last_zxid);
    TRY(end_sessions(*tree));
    // A server that cannot write the tree later has ended its sessions already, and must exit.
    const std::uint64_t needed = tree->data_size() + tree->node_count() * kNodeOverheadBytes;
    if (const std::uint64_t free = TRY(files.free_bytes(runtime::parent_of(path))); free < needed) {
        return fail(
            Errc::disk_full,
            fmt::format("the restored snapshot needs {} bytes beside the upload, and {} are "
                        "free; enlarge the volume or purge old snapshots",
                        needed, free));
    }
    return tree;
}

Status write_backup(runtime::FileSystem& files, const std::string& directory,
                    SnapshotSections sections, tree::NodeTree& tree) {
    SnapshotEncoder encoder(tree, sections);
    UnfinishedSnapshot file(files, directory, "restored", encoder.zxid(),
                            SnapshotCompression::none);
    if (Status written = write_all(file, encoder); !written) {
        file.remove();
        return written;
    }
    return reach_epoch(files, directory, zab::epoch_of(encoder.zxid()),
                       [&file] { return file.publish(); });
}

}  // namespace millrace::coordinator::storage
