#include "broker/acl/nodes.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "lib/base/json.h"
#include "lib/zk/path.h"

namespace millrace::broker::acl {
namespace {

using Json = nlohmann::ordered_json;
using kafka::AclOperation;
using kafka::AclPermission;
using kafka::PatternType;
using kafka::ResourcePattern;
using kafka::ResourceType;

constexpr std::string_view kLiteralRoot = "/kafka-acl";
constexpr std::string_view kExtendedRoot = "/kafka-acl-extended";
constexpr std::string_view kPrefixedRoot = "/kafka-acl-extended/prefixed";
// Below ZooKeeper's default jute.maxbuffer, with room for paths and the notice. A server closes the connection of a larger request.
constexpr std::size_t kNodeBytesMax = 900'000;

Bytes dump(const Json& json) {
    return to_bytes(json.dump(-1, ' ', false, Json::error_handler_t::replace));
}

Result<std::string> text_of(const nlohmann::json& object, const char* field) {
    const auto found = object.find(field);
    if (found == object.end() || !found->is_string()) {
        return fail(Errc::malformed, fmt::format("the text \"{}\" is missing", field));
    }
    return found->get<std::string>();
}

Result<kafka::AclEntry> decode_entry(const nlohmann::json& json) {
    kafka::AclEntry entry;
    entry.principal = TRY(text_of(json, "principal"));
    entry.host = TRY(text_of(json, "host"));
    entry.operation = kafka::acl_word<AclOperation>(TRY(text_of(json, "operation")));
    entry.permission = kafka::acl_word<AclPermission>(TRY(text_of(json, "permissionType")));
    if (!kafka::parse_principal(entry.principal)) {
        return fail(Errc::malformed, "a principal is not of the form type:name");
    }
    if (entry.operation == AclOperation::any || entry.permission == AclPermission::any) {
        return fail(Errc::malformed, "an operation or a permission type is Any");
    }
    return entry;
}

}  // namespace

std::string folder_of(ResourceType type, PatternType pattern_type) {
    return zk::join_path(pattern_type == PatternType::literal ? kLiteralRoot : kPrefixedRoot,
                         kafka::pascal_name(type));
}

std::string path_of(const ResourcePattern& pattern) {
    return folder_of(pattern.type, pattern.pattern_type) + "/" + pattern.name;
}

std::string notice_folder(PatternType pattern_type) {
    return fmt::format("{}-changes",
                       pattern_type == PatternType::literal ? kLiteralRoot : kExtendedRoot);
}

std::vector<std::string> all_folders() {
    std::vector<std::string> folders{std::string(kLiteralRoot), std::string(kExtendedRoot),
                                     std::string(kPrefixedRoot)};
    for (const PatternType pattern_type : kPatternTypes) {
        folders.push_back(notice_folder(pattern_type));
        for (const ResourceType type : kResourceTypes) {
            folders.push_back(folder_of(type, pattern_type));
        }
    }
    return folders;
}

Status check_pattern(const ResourcePattern& pattern) {
    if (std::ranges::count(kResourceTypes, pattern.type) == 0 ||
        std::ranges::count(kPatternTypes, pattern.pattern_type) == 0) {
        return fail(Errc::invalid_argument,
                    "An ACL needs one resource type, and the pattern type LITERAL or PREFIXED");
    }
    if (pattern.name.empty()) {
        return fail(Errc::invalid_argument, "Invalid empty resource name");
    }
    if (pattern.name.contains('/') || !zk::validate_path(path_of(pattern))) {
        return fail(Errc::invalid_argument,
                    "Failed to create ACL: the resource name has a '/', or cannot be the name of a "
                    "znode for another reason");
    }
    return {};
}

Status check_binding(const kafka::AclBinding& binding) {
    const auto& [pattern, entry] = binding;
    if (pattern.type == ResourceType::cluster && pattern.name != kafka::kClusterResource) {
        return fail(Errc::invalid_argument,
                    fmt::format("The only valid name for the CLUSTER resource is {}",
                                kafka::kClusterResource));
    }
    TRY(check_pattern(pattern));
    if (entry.operation <= AclOperation::any || entry.permission <= AclPermission::any) {
        return fail(Errc::invalid_argument,
                    "An ACL needs one operation, or ALL, and the permission type ALLOW or DENY");
    }
    if (!kafka::parse_principal(entry.principal)) {
        return fail(Errc::invalid_argument,
                    "A principal has the form type:name, for example User:alice");
    }
    if (entry.host.contains('/') && !host_range(entry.host)) {
        return fail(Errc::invalid_argument, "Invalid CIDR notation: write 10.0.0.0/8 or fd00::/8");
    }
    return {};
}

Bytes encode_entries(const Entries& entries) {
    Json acls = Json::array();
    for (const kafka::AclEntry& entry : entries) {
        acls.push_back({{"principal", entry.principal},
                        {"permissionType", kafka::pascal_name(entry.permission)},
                        {"operation", kafka::pascal_name(entry.operation)},
                        {"host", entry.host}});
    }
    return dump({{"version", 1}, {"acls", std::move(acls)}});
}

Result<Entries> decode_entries(BytesView data) {
    const Result<nlohmann::json> read = read_leading_json(as_text(data));
    Entries entries;
    if (!read) {
        // As in Kafka, data that is not JSON has no ACLs. JSON above a limit may have some.
        if (read.error().code == Errc::too_large) {
            return fail(Errc::malformed, read.error().message);
        }
        return entries;
    }
    const nlohmann::json& json = *read;
    const auto version = json.find("version");
    const auto acls = json.find("acls");
    if (version == json.end() || *version != 1 || acls == json.end() || !acls->is_array()) {
        return fail(Errc::malformed, R"(the data is not {"version":1,"acls":[...]})");
    }
    for (const nlohmann::json& entry : *acls) {
        entries.insert(TRY(decode_entry(entry)));
    }
    return entries;
}

Bytes encode_notice(const ResourcePattern& pattern) {
    const std::string type = kafka::constant_name(pattern.type);
    if (pattern.pattern_type == PatternType::literal) {
        return to_bytes(type + ":" + pattern.name);
    }
    return dump({{"version", 1},
                 {"resourceType", type},
                 {"name", pattern.name},
                 {"patternType", kafka::constant_name(pattern.pattern_type)}});
}

Result<ResourcePattern> decode_notice(PatternType folder, BytesView data) {
    ResourcePattern pattern;
    if (folder == PatternType::literal) {
        const std::string_view text = as_text(data);
        if (const std::size_t colon = text.find(':'); colon != std::string_view::npos) {
            pattern.type = kafka::acl_word<ResourceType>(text.substr(0, colon));
            pattern.name = text.substr(colon + 1);
        }
    } else {
        const nlohmann::json json = TRY(read_leading_json(as_text(data)));
        pattern.type = kafka::acl_word<ResourceType>(TRY(text_of(json, "resourceType")));
        pattern.pattern_type = kafka::acl_word<PatternType>(TRY(text_of(json, "patternType")));
        pattern.name = TRY(text_of(json, "name"));
    }
    if (!check_pattern(pattern)) {
        return fail(Errc::malformed, "it names no resource pattern");
    }
    return pattern;
}

std::vector<ResourcePattern> patterns_named_by(const kafka::AclFilter& filter) {
    std::vector<ResourcePattern> patterns;
    for (const PatternType pattern_type : kPatternTypes) {
        ResourcePattern pattern{filter.type, pattern_type, filter.name.value_or("")};
        if (check_pattern(pattern) && filter.matches(pattern)) {
            patterns.push_back(std::move(pattern));
        }
    }
    return patterns;
}

Result<Write> plan_write(const Edit& edit, const std::optional<zk::NodeData>& stored) {
    const BytesView present = stored ? BytesView(stored->data) : BytesView();
    Write write;
    const Entries before = TRY(decode_entries(present));
    for (const kafka::AclEntry& entry : before) {
        const bool goes = std::ranges::any_of(
            edit.removed, [&](const kafka::AclFilter& filter) { return filter.matches(entry); });
        (goes ? write.removed : write.entries).insert(entry);
    }
    write.entries.insert(edit.added.begin(), edit.added.end());
    const std::string path = path_of(edit.pattern);
    if (write.entries == before) {
        if (stored) {  // the server that was read may lag behind
            write.ops.emplace_back(zk::CheckOp{path, stored->stat.version});
        }
        return write;
    }
    Bytes data = encode_entries(write.entries);
    if (data.size() > std::max(kNodeBytesMax, present.size())) {
        return fail(Errc::too_large,
                    fmt::format("its {} ACLs would take {} bytes, and a znode holds {}",
                                write.entries.size(), data.size(), kNodeBytesMax));
    }
    if (!stored) {
        write.ops.emplace_back(zk::CreateOp{path, std::move(data), zk::open_acl()});
    } else if (write.entries.empty()) {
        write.ops.emplace_back(zk::DeleteOp{path, stored->stat.version});
    } else {
        write.ops.emplace_back(zk::SetDataOp{path, std::move(data), stored->stat.version});
    }
    write.ops.emplace_back(zk::CreateOp{
        zk::join_path(notice_folder(edit.pattern.pattern_type), kNoticePrefix),
        encode_notice(edit.pattern), zk::open_acl(), zk::CreateMode::persistent_sequential});
    return write;
}

}  // namespace millrace::broker::acl
