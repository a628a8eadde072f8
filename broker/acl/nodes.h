// The znodes in which Kafka's AclAuthorizer keeps ACLs, and the notices by which brokers learn of changes.
#pragma once

#include <array>
#include <string>
#include <string_view>
#include <vector>

#include <optional>
#include "broker/acl/authorizer.h"
#include "lib/base/bytes.h"
#include "lib/base/result.h"
#include "lib/zk/client.h"

namespace millrace::broker::acl {

// Each has folders and notices of its own.
inline constexpr std::array kPatternTypes{kafka::PatternType::literal,
                                          kafka::PatternType::prefixed};
inline constexpr std::array kResourceTypes{kafka::ResourceType::topic,
                                           kafka::ResourceType::group,
                                           kafka::ResourceType::cluster,
                                           kafka::ResourceType::transactional_id,
                                           kafka::ResourceType::delegation_token,
                                           kafka::ResourceType::user};

// The name of a notice is this and a sequence number.
inline constexpr std::string_view kNoticePrefix = "acl_changes_";

// "/kafka-acl/Topic", "/kafka-acl-extended/prefixed/Topic": the children are the names of patterns.
std::string folder_of(kafka::ResourceType type, kafka::PatternType pattern_type);
std::string path_of(const kafka::ResourcePattern& pattern);
// "/kafka-acl-changes", "/kafka-acl-extended-changes".
std::string notice_folder(kafka::PatternType pattern_type);
// All folders, each after its parent.
std::vector<std::string> all_folders();

// Whether a pattern can have a znode. Error: invalid_argument.
Status check_pattern(const kafka::ResourcePattern& pattern);
// Whether an ACL can be stored. Error: invalid_argument.
Status check_binding(const kafka::AclBinding& binding);

Bytes encode_entries(const Entries& entries);
// As in Kafka, data that is not JSON at all has no entries, and an operation or permission with another name is unknown.
// Error: malformed.
Result<Entries> decode_entries(BytesView data);

Bytes encode_notice(const kafka::ResourcePattern& pattern);
// Of a notice in the folder of this pattern type. Error: malformed.
Result<kafka::ResourcePattern> decode_notice(kafka::PatternType folder, BytesView data);

// A change of the ACLs of one pattern.
struct Edit {
    kafka::ResourcePattern pattern;
    Entries added = {};
    std::vector<kafka::AclFilter> removed = {};  // entries that one of them matches go
};

// The patterns that a filter names exactly. They may have znodes that this broker has not heard of yet.
std::vector<kafka::ResourcePattern> patterns_named_by(const kafka::AclFilter& filter);

// What an edit does to a znode as it was read.
struct Write {
    Entries entries;  // afterwards
    Entries removed;
    // For one multi: the change, which fails if the znode has changed since, and its notice. Empty: there is no znode, and none is needed.
    std::vector<zk::MultiOp> ops;
};
// Errors: malformed; too_large for more than a znode holds.
Result<Write> plan_write(const Edit& edit, const std::optional<zk::NodeData>& stored);

}  // namespace millrace::broker::acl
