#include "coordinator/storage/view_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "lib/base/log.h"
#include "lib/base/properties.h"
#include "lib/runtime/file_rights.h"

namespace millrace::coordinator::storage {
namespace {

constexpr std::string_view kDynamicFile = "dynamicConfigFile";
// Beginnings of the keys that a dynamic file takes out of zoo.cfg, as in Java.
constexpr std::array<std::string_view, 5> kOfMembers{"server.", "group", "weight", kDynamicFile,
                                                     "peerType"};
// Also clientPortAddress.
constexpr std::string_view kClientPort = "clientPort";
constexpr std::string_view kClientBacklog = "clientPortListenBacklog";

Result<std::vector<Property>> read_settings(runtime::FileSystem& files, const std::string& path) {
    const Bytes bytes = TRY(files.read_file(path, kPropertiesBytesMax));
    return parse_properties(as_text(bytes));
}

// Names the file of the view in zoo.cfg, and takes out what stands in that file now. has_client: also where clients connect.
Status name_in_config(runtime::FileSystem& files, const std::string& config_file,
                      const std::string& path, bool has_client) {
    const std::vector<Property> settings = TRY(read_settings(files, config_file));
    std::string text;
    for (const Property& setting : settings) {
        const std::string_view key = setting.key;
        const bool is_client = key.starts_with(kClientPort) && key != kClientBacklog;
        const bool is_of_members = std::ranges::any_of(
            kOfMembers, [key](std::string_view prefix) { return key.starts_with(prefix); });
        if (key == kDynamicFile && setting.value == path) {
            return {};
        }
        if (!is_of_members && !(is_client && has_client)) {
            text += config_line(key, setting.value);
        }
    }
    text += config_line(kDynamicFile, path);
    return files.replace_file(config_file, as_bytes(text));
}

// A zoo.cfg that is a mount of its own cannot be replaced, even if its directory is writable.
Status rewrite(runtime::FileSystem& files, const std::string& config_file) {
    const Bytes text = TRY(files.read_file(config_file, kPropertiesBytesMax));
    return files.replace_file(config_file, text);
}

}  // namespace

std::string config_line(std::string_view key, std::string_view value) {
    std::string text = fmt::format("{}=", key);
    for (const char c : value) {
        text += c == '\\' ? "\\\\" : c == '\n' ? "\\n" : std::string(1, c);
    }
    return text + "\n";
}

Status keep_original(runtime::FileSystem& files, const ViewFiles& where) {
    if (!where.has_config_file) {
        return {};
    }
    const std::vector<Property> settings = TRY(read_settings(files, where.config_file));
    if (std::ranges::find(settings, kDynamicFile, &Property::key) != settings.end()) {
        return {};
    }
    const Bytes original = TRY(files.read_file(where.config_file, kPropertiesBytesMax));
    // zoo.cfg may hold passwords. A file keeps its rights when it is replaced.
    const std::string copy = where.config_file + ".bak";
    if (!TRY(files.is_present(copy))) {
        const auto empty = TRY(files.open(copy, runtime::OpenMode::create));
        TRY(runtime::copy_rights(where.config_file, *empty));
    }
    return files.replace_file(copy, original);
}

Result<bool> prepare_view_files(runtime::FileSystem& files, const ViewFiles& where) {
    if (const Status kept = keep_original(files, where); !kept) {
        const Error& error = kept.error();
        if (error.code == Errc::disk_full || (error.code == Errc::io_error && !error.is_denied)) {
            return fail(error);
        }
        return fail(Errc::invalid_argument,
                    fmt::format("reconfigEnabled=true needs a zoo.cfg that this server may change, "
                                "or reconfigDir: {}",
                                error.message));
    }
    const Status written = where.has_config_file ? rewrite(files, where.config_file) : Status();
    if (!written && written.error().is_denied) {
        log_error(
            "storage",
            "changes of the members are not kept: {}. After a restart this server begins with "
            "those of {}; set reconfigDir to a writable directory",
            written.error().message, where.config_file);
        (void)files.remove(where.config_file + ".tmp");  // a failed rename leaves it behind
        return false;
    }
    if (!written) {
        // A full or failing disk may recover, so it is no reason to stop storing the membership.
        log_warning(
            "storage",
            "{}. Check the disk; the server exits if it cannot store a change of the members",
            written.error().message);
    }
    return true;
}

Status store_views(runtime::FileSystem& files, const ViewFiles& where,
                   const zab::QuorumViews& views) {
    if (where.config_file.empty()) {
        return {};
    }
    const zab::QuorumView& view = *views.committed;
    if (!where.has_config_file) {
        TRY(files.make_durable_directories(runtime::parent_of(where.config_file)));
    }
    if (view.version() > 0 && !where.has_config_file) {
        TRY(files.replace_file(where.config_file + ".dynamic", as_bytes(view.to_string())));
    } else if (view.version() > 0) {
        const std::string path = fmt::format("{}.dynamic.{:x}", where.config_file, view.version());
        // The name of the file tells the version, and Java refuses one inside.
        const std::string text = view.to_string();
        TRY(files.replace_file(path, as_bytes(text.substr(0, text.rfind("\nversion=")))));
        const bool has_client = view.servers().at(where.me).client.has_value();
        TRY(name_in_config(files, where.config_file, path, has_client));
    }
    const std::string next_path = where.config_file + ".dynamic.next";
    if (views.proposed != nullptr) {
        return files.replace_file(next_path, as_bytes(views.proposed->to_string()));
    }
    if (!TRY(files.is_present(next_path))) {
        return {};
    }
    TRY(files.remove(next_path));
    return files.sync_directory(runtime::parent_of(next_path));
}

}  // namespace millrace::coordinator::storage
