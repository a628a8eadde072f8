#include "lib/object_store/object_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "lib/base/text.h"
#include "lib/object_store/keys.h"
#include "lib/runtime/buffer_pool.h"
#include "lib/sasl/crypto.h"
#include "lib/wire/crc32c.h"

namespace millrace::object_store {
namespace {

constexpr std::size_t kPageObjects = 1000;
constexpr std::uint64_t kCopiedAtOnce = 1 << 20;
// Another process may remove a directory as empty just before a file is renamed into it.
constexpr int kRenameAttempts = 16;

// The name of an unfinished file or upload is KEYHASH-MILLIS-RANDOM.
std::string name_start_of(const std::string& key) {
    return to_hex(as_bytes(sasl::digest(sasl::Hash::sha256, key))).substr(0, 32) + "-";
}

Status unless_missing(Status status) {
    return !status && status.error().code == Errc::not_found ? Status() : std::move(status);
}

// An NFS client gives such a name to a file that was removed while it is open.
bool is_removed_on_nfs(std::string_view name) {
    return name.starts_with(".nfs") && name.size() >= 20 &&
           name.find_first_not_of("0123456789abcdef", 4) == std::string_view::npos;
}

// The root of even an empty volume has lost+found, which only root may read.
bool may_have_objects(const runtime::DirectoryEntry& entry) {
    return entry.is_directory && entry.name != "lost+found";
}

Result<SharedBytes> read_exactly(runtime::File& file, Range range) {
    if (range.size == 0) {
        return SharedBytes();
    }
    const SharedBuffer buffer = runtime::pooled_buffer(range.size);
    const std::size_t size = TRY(file.read_at(range.position, {buffer.data(), range.size}));
    if (size < range.size) {
        return fail(short_object(range, size));
    }
    return buffer.share(0, size);
}

struct PartPlace {
    std::string path;
    std::uint64_t position = 0;
};

// Large parts of one size share a file, in which each lies where it would in an object of such parts.
PartPlace place_of(const std::string& directory, const Part& part) {
    if (part.size < kPartBytesMin) {
        return {fmt::format("{}/part-{}", directory, part.number)};
    }
    return {fmt::format("{}/size-{}", directory, part.size), (part.number - 1) * part.size};
}

// Whether the file of the first part lacks at most the last one, so that it can become the object.
bool is_almost_whole(const std::vector<Part>& parts) {
    const std::uint64_t size = parts.front().size;
    return size >= kPartBytesMin && parts.back().number == parts.size() &&
           std::all_of(parts.begin(), parts.end() - 1,
                       [size](const Part& part) { return part.size == size; });
}

// Copies the parts that are not in the object's file yet. Parts are not synced, so all are checked.
Status assemble(runtime::FileSystem& files, const std::string& directory,
                const std::vector<Part>& parts, const std::string& path, runtime::File& object) {
    std::uint64_t size = 0;
    for (const Part& part : parts) {
        const PartPlace place = place_of(directory, part);
        const auto file = TRY(files.open(place.path, runtime::OpenMode::read));
        std::uint32_t crc = 0;
        for (std::uint64_t done = 0; done < part.size; done += kCopiedAtOnce) {
            const SharedBytes piece = TRY(read_exactly(
                *file, {place.position + done, std::min(kCopiedAtOnce, part.size - done)}));
            crc = wire::crc32c(piece.view(), crc);
            if (place.path != path) {
                TRY(object.write_at(size + done, piece.view()));
            }
        }
        if (std::to_string(crc) != part.checksum) {
            return fail(
                Errc::io_error,
                fmt::format("part {} does not match its checksum; check the disk", part.number));
        }
        size += part.size;
    }
    return object.truncate(size);
}

}  // namespace

ObjectFiles::ObjectFiles(runtime::FileSystem& files, std::string root)
    : x_files(files), x_root(std::move(root)), x_unfinished(path_of(kUnfinishedDirectory)) {}

std::string ObjectFiles::path_of(std::string_view key) const {
    key = trim_text(key, "/");
    return key.empty() ? x_root : runtime::join_path(x_root, key);
}

// A cleaner of empty directories may have removed ours, but it leaves those that have objects.
Status ObjectFiles::check_mount() const {
    if (!x_must_be_in_use || TRY(x_files.is_present(x_unfinished))) {
        return {};
    }
    const auto entries = TRY(x_files.list(x_root));
    if (std::ranges::any_of(entries, may_have_objects)) {
        return {};
    }
    return fail(Errc::invalid_argument,
                fmt::format("{} was in use and is empty now, so its mount seems to be gone; mount "
                            "it again, or create the directory {} if it was emptied on purpose",
                            x_root, x_unfinished));
}

Status ObjectFiles::check_root() const {
    if (TRY(is_directory(x_root))) {
        return check_mount();
    }
    const std::string what = TRY(x_files.is_present(x_root))
                                 ? fmt::format("{} is not a directory", x_root)
                                 : fmt::format("the directory {} does not exist", x_root);
    return fail(Errc::invalid_argument,
                what + "; mount or create it, or correct millrace.bucket.url");
}

Error ObjectFiles::explain(Error error) const {
    if (Status root = check_root(); !root) {
        return std::move(root).error();
    }
    if (error.is_denied) {
        return {Errc::invalid_argument,
                fmt::format("{}; let this user read and write {}", error.message, x_root), true};
    }
    return error;
}

// The first call spares a large directory its listing. The file systems of tests need the second.
Result<bool> ObjectFiles::is_directory(const std::string& path) const {
    return TRY(x_files.is_present(path + "/.")) || x_files.list(path).has_value();
}

// A directory is no object, and only a directory can be listed.
Result<bool> ObjectFiles::is_object(const std::string& key) const {
    return TRY(x_files.is_present(path_of(key))) && !x_files.list(path_of(key));
}

Result<std::unique_ptr<runtime::File>> ObjectFiles::open_object(const std::string& key) const {
    if (!TRY(is_object(key))) {
        return fail(Errc::not_found, "the object does not exist");
    }
    return x_files.open(path_of(key), runtime::OpenMode::read);
}

Result<SharedBytes> ObjectFiles::get(const std::string& key, std::uint64_t bytes_max) const {
    const auto file = TRY(open_object(key));
    const std::uint64_t size = TRY(file->size());
    if (size > bytes_max) {
        return fail(Errc::too_large, fmt::format("the object has more than {} bytes", bytes_max));
    }
    return read_exactly(*file, {0, size});
}

Result<SharedBytes> ObjectFiles::get_range(const std::string& key, Range range) const {
    const auto file = TRY(open_object(key));
    const std::uint64_t size = TRY(file->size());
    if (range.position + range.size > size) {
        return fail(short_object(range, size - std::min(size, range.position)));
    }
    return read_exactly(*file, range);
}

Result<std::uint64_t> ObjectFiles::size_of(const std::string& key) const {
    return TRY(open_object(key))->size();
}

Result<std::string> ObjectFiles::unfinished_path(const std::string& key, Stamp stamp) const {
    if (!TRY(x_files.is_present(x_unfinished))) {
        TRY(check_root());
        TRY(x_files.make_directories(x_unfinished));
    }
    return fmt::format("{}/{}{}-{:016x}", x_unfinished, name_start_of(key), stamp.time.millis,
                       stamp.random);
}

Status ObjectFiles::put(const std::string& key, BytesView body, Stamp stamp) const {
    const std::string path = TRY(unfinished_path(key, stamp));
    return write_object(key, path, [body](runtime::File& file) { return file.write_at(0, body); });
}

Status ObjectFiles::write_object(const std::string& key, const std::string& path,
                                 const std::function<Status(runtime::File&)>& write) const {
    const auto write_and_publish = [&]() -> Status {
        {
            const auto file = TRY(x_files.open(path, runtime::OpenMode::create));
            TRY(write(*file));
            TRY(file->sync_data());
        }
        return publish(path, key);
    };
    Status written = write_and_publish();
    if (!written) {
        (void)x_files.remove(path);  // or it is collected later
        if (written.error().code == Errc::not_found ||
            written.error().code == Errc::already_exists) {
            written.error().code = Errc::io_error;
        }
    }
    return written;
}

Status ObjectFiles::publish(const std::string& from, const std::string& key) const {
    const std::string path = path_of(key);
    Status renamed = x_files.rename(from, path);
    for (int attempt = 0; attempt < kRenameAttempts; ++attempt) {
        if (renamed || renamed.error().code != Errc::not_found) {
            break;
        }
        TRY(check_root());
        renamed = x_files.make_directories(runtime::parent_of(path));
        if (renamed) {
            renamed = x_files.rename(from, path);
        }
    }
    TRY(std::move(renamed));
    // Whoever has made a directory on the way may not have synced it yet.
    for (std::string at = path; at.size() > x_root.size();) {
        at = runtime::parent_of(at);
        TRY(x_files.sync_directory(at));
    }
    return {};
}

Result<Listing> ObjectFiles::list(const std::string& prefix, const std::string& token) const {
    Listing listing;
    if (TRY(is_directory(path_of(prefix)))) {
        TRY(visit(prefix, token, listing));
    }
    TRY(check_root());
    return listing;
}

// Visits the directories in the order of their parts, beginning with `from`.
Status ObjectFiles::visit(const std::string& prefix, const std::string& from,
                          Listing& listing) const {
    const bool is_due = words_of(prefix, "/") >= words_of(from, "/");
    if (!listing.next.empty() || (!is_due && !from.starts_with(prefix))) {
        return {};
    }
    if (listing.objects.size() >= kPageObjects) {
        listing.next = prefix;
        return {};
    }
    const auto entries = x_files.list(path_of(prefix));
    if (!entries) {
        return unless_missing(fail(entries.error()));
    }
    for (const runtime::DirectoryEntry& entry : *entries) {
        std::string key = prefix + entry.name;
        if (entry.is_broken_link) {
            return runtime::fail_broken_link(path_of(key));
        }
        if (is_due && !entry.is_directory && !is_removed_on_nfs(entry.name) && check_key(key)) {
            listing.objects.push_back(
                {std::move(key), entry.size, std::to_string(entry.modified_millis)});
        }
    }
    for (const runtime::DirectoryEntry& entry : *entries) {
        if (may_have_objects(entry) && check_key(prefix + entry.name)) {
            TRY(visit(prefix + entry.name + "/", from, listing));
        }
    }
    return {};
}

Status ObjectFiles::remove(const std::vector<std::string>& keys) const {
    TRY(check_root());
    std::set<std::string, std::greater<>> changed;  // a directory comes before its parent
    for (const std::string& key : keys) {
        const std::string directory = runtime::parent_of(path_of(key));
        if (TRY(is_object(key))) {
            TRY(unless_missing(x_files.remove(path_of(key))));
            changed.insert(directory);
        } else if (!changed.contains(directory) && x_files.list(directory)) {
            changed.insert(directory);  // an earlier call may have died before its sync
        }
    }
    while (!changed.empty()) {
        const std::string directory = std::move(changed.extract(changed.begin()).value());
        // With the slash, a symbolic link to a directory is not removed.
        if (directory.size() > x_root.size() &&
            (!TRY(is_directory(directory)) || x_files.remove(directory + "/"))) {
            changed.insert(runtime::parent_of(directory));
        } else {
            TRY(unless_missing(x_files.sync_directory(directory)));
        }
    }
    return {};
}

Result<Upload> ObjectFiles::begin_upload(const std::string& key, Stamp stamp) const {
    const std::string path = TRY(unfinished_path(key, stamp));
    TRY(x_files.make_directories(path));
    const Result<std::uint64_t> size = size_of(key);
    return Upload{key, path.substr(x_unfinished.size() + 1), false,
                  !size && size.error().code == Errc::not_found};
}

Result<std::string> ObjectFiles::upload_path(const Upload& upload) const {
    if (!upload.id.starts_with(name_start_of(upload.key)) || upload.id.contains('/')) {
        return fail(missing_upload());
    }
    return runtime::join_path(x_unfinished, upload.id);
}

Result<Part> ObjectFiles::put_part(const Upload& upload, std::uint32_t number,
                                   BytesView body) const {
    const std::string directory = TRY(upload_path(upload));
    Part part{
        .number = number, .size = body.size(), .checksum = std::to_string(wire::crc32c(body))};
    const PartPlace place = place_of(directory, part);
    auto file = x_files.open(place.path, runtime::OpenMode::create);
    if (!file) {
        return file.error().code == Errc::not_found ? fail(missing_upload()) : fail(file.error());
    }
    TRY((*file)->write_at(place.position, body));
    return part;
}

Status ObjectFiles::complete_upload(const Upload& upload, const std::vector<Part>& parts,
                                    Stamp stamp) const {
    const std::string directory = TRY(upload_path(upload));
    if (!TRY(x_files.is_present(directory))) {
        const Result<std::uint64_t> size = size_of(upload.key);
        return upload.has_new_key && size && *size == total_size(parts) ? Status()
                                                                        : fail(missing_upload());
    }
    const std::string path = is_almost_whole(parts) ? place_of(directory, parts.front()).path
                                                    : TRY(unfinished_path(upload.key, stamp));
    TRY(write_object(upload.key, path, [&](runtime::File& object) {
        return assemble(x_files, directory, parts, path, object);
    }));
    (void)x_files.remove_tree(directory);  // or it is collected later
    return {};
}

Status ObjectFiles::remove_unfinished(
    const std::function<bool(const std::string& name)>& is_due) const {
    TRY(check_root());
    const auto entries = x_files.list(x_unfinished);
    if (!entries) {
        return unless_missing(fail(entries.error()));
    }
    bool has_removed = false;
    for (const runtime::DirectoryEntry& entry : *entries) {
        if (is_due(entry.name)) {
            const std::string path = runtime::join_path(x_unfinished, entry.name);
            TRY(unless_missing(entry.is_directory ? x_files.remove_tree(path)
                                                  : x_files.remove(path)));
            has_removed = true;
        }
    }
    return has_removed ? x_files.sync_directory(x_unfinished) : Status();
}

Status ObjectFiles::abort_uploads(const std::string& key) const {
    return remove_unfinished(
        [start = name_start_of(key)](const std::string& name) { return name.starts_with(start); });
}

Status ObjectFiles::collect(WallTime now) const {
    return remove_unfinished([now](const std::string& name) {
        const std::vector<std::string_view> fields = split_text(name, '-');
        const auto made =
            fields.size() == 3 ? parse_integer<std::int64_t>(fields[1]) : std::nullopt;
        return made && *made < now.millis - to_millis(kUnfinishedAgeMax);
    });
}

}  // namespace millrace::object_store
