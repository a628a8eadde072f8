// Quotas of the ZooKeeper shell. A quota is a node below /zookeeper/quota, beside one in which the server counts.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>

#include "cli/zk/connection/zk_requests.h"
#include "cli/zk/shell/zk_commands.h"
#include "lib/base/java_values.h"
#include "lib/base/text.h"
#include "lib/zk/path.h"

namespace millrace::cli {
namespace {

constexpr std::string_view kQuotas = "/zookeeper/quota";
constexpr std::string_view kLimits = "zookeeper_limits";
constexpr std::string_view kStats = "zookeeper_stats";
constexpr std::string_view kCount = "count";
constexpr std::string_view kBytes = "bytes";

struct Limit {
    std::string_view option;
    std::string_view field;
    std::int64_t least;
    std::string_view refusal;
};
constexpr std::string_view kCountRefusal = "the num quota must be greater than zero";
constexpr std::string_view kBytesRefusal = "the bytes quota must be greater than or equal to zero";
constexpr std::array kFields{
    Limit{"n", kCount, 1, kCountRefusal},
    Limit{"b", kBytes, 0, kBytesRefusal},
    Limit{"N", "countHardLimit", 1, kCountRefusal},
    Limit{"B", "byteHardLimit", 0, kBytesRefusal},
};
constexpr std::array kSetQuotaOptions{
    ZkOption{"n", true, "num soft quota"}, ZkOption{"b", true, "bytes soft quota"},
    ZkOption{"N", true, "num hard quota"}, ZkOption{"B", true, "bytes hard quota"}};
constexpr std::array kDeleteQuotaOptions{ZkOption{"n"}, ZkOption{"b"}, ZkOption{"N"},
                                         ZkOption{"B"}};

// Limits or counts by name, -1 where there is none: "count=5,bytes=-1=;byteHardLimit=9".
class QuotaNumbers {
 public:
    static QuotaNumbers parse(std::string_view text) {
        QuotaNumbers numbers;
        for (const std::string_view pair : words_of(text, ",;")) {
            const std::string_view name = pair.substr(0, pair.find('='));
            std::string_view value = pair.substr(std::min(pair.size(), name.size() + 1));
            value = value.substr(0, value.find('='));
            if (!name.empty()) {
                numbers.x_numbers[std::string(name)] = java::parse_int64(value).value_or(-1);
            }
        }
        return numbers;
    }

    std::int64_t get(std::string_view name) const {
        const auto found = x_numbers.find(name);
        return found == x_numbers.end() ? -1 : found->second;
    }
    void set(std::string_view name, std::int64_t number) {
        x_numbers.insert_or_assign(std::string(name), number);
    }
    // A second '=' hides the further limits from servers that do not know them.
    std::string text() const {
        std::string out = fmt::format("{}={},{}={}", kCount, get(kCount), kBytes, get(kBytes));
        std::string further;
        for (const auto& [name, number] : x_numbers) {
            if (name != kCount && name != kBytes) {
                further += fmt::format(";{}={}", name, number);
            }
        }
        return further.empty() ? out : out + "=" + further;
    }

 private:
    std::map<std::string, std::int64_t, std::less<>> x_numbers;
};

std::string quota_path(std::string_view path, std::string_view node = "") {
    return fmt::format("{}{}{}{}", kQuotas, path, node.empty() ? "" : "/", node);
}

Result<zk::Answer<zk::NodeData>> data_of(ZkSession& session, const std::string& path) {
    TRY(check_path(path));
    return session.call<zk::NodeData>(&zk::Client::get_data, path, zk::Watcher());
}

Result<QuotaNumbers> numbers_of(ZkSession& session, const std::string& path) {
    const auto answer = TRY(data_of(session, path));
    TRY(status_of(answer, path));
    return QuotaNumbers::parse(as_text(answer.value.data));
}

Result<bool> exists(ZkSession& session, const std::string& path) {
    TRY(check_path(path));
    const auto answer = session.call<zk::Stat>(&zk::Client::exists, path, zk::Watcher());
    if (answer.error == zk::ErrorCode::no_node) {
        return false;
    }
    TRY(status_of(answer, path));
    return true;
}

Status create_node(ZkSession& session, const std::string& path, const QuotaNumbers* numbers) {
    const auto answer = session.ask<zk::Created>([&](zk::Client& client, auto then) {
        constexpr auto kMode = zk::CreateMode::persistent;
        if (numbers == nullptr) {
            client.create_without_data(path, zk::open_acl(), kMode, std::move(then));
        } else {
            client.create(path, to_bytes(numbers->text()), zk::open_acl(), kMode, std::move(then));
        }
    });
    return answer.error == zk::ErrorCode::node_exists ? Status{} : status_of(answer, path);
}

Status write_numbers(ZkSession& session, const std::string& path, const QuotaNumbers& numbers) {
    const auto answer = session.call<zk::Stat>(&zk::Client::set_data, path,
                                               to_bytes(numbers.text()), zk::kAnyVersion);
    return status_of(answer, path);
}

Status list_quota(ZkSession& session, const ZkArguments& arguments) {
    const std::string& path = arguments.operands()[0];
    fmt::print(stderr, "absolute path is {}\n", quota_path(path, kLimits));
    const auto limits = TRY(data_of(session, quota_path(path, kLimits)));
    const auto counts = TRY(data_of(session, quota_path(path, kStats)));
    if (limits.error == zk::ErrorCode::no_node || counts.error == zk::ErrorCode::no_node) {
        fmt::print(stderr, "quota for {} does not exist.\n", path);
        return {};
    }
    TRY(status_of(limits, quota_path(path, kLimits)));
    TRY(status_of(counts, quota_path(path, kStats)));
    fmt::print("Output quota for {} {}\nOutput stat for {} {}\n", path,
               QuotaNumbers::parse(as_text(limits.value.data)).text(), path,
               QuotaNumbers::parse(as_text(counts.value.data)).text());
    return {};
}

// Quotas do not nest. Errors: invalid_argument, with the node that has one.
Status check_other_quotas(ZkSession& session, const std::string& path) {
    std::string below;
    if (TRY(exists(session, quota_path(path)))) {
        TRY(visit_subtree(session, quota_path(path), false, [&](const std::string& node) {
            const std::string name = node.substr(kQuotas.size());
            if (below.empty() && name != path && node.ends_with(kLimits) &&
                zk::parent_of(name) != path) {
                below = zk::parent_of(name);
            }
        }));
    }
    if (!below.empty()) {
        return fail(Errc::invalid_argument,
                    fmt::format("{} has a child {} which has a quota", path, below));
    }
    for (std::string_view above = zk::parent_of(path); above.size() > 1;
         above = zk::parent_of(above)) {
        if (std::ranges::count(children_of(session, quota_path(above)).value.names, kLimits) > 0) {
            return fail(Errc::invalid_argument,
                        fmt::format("{} has a parent {} which has a quota", path, above));
        }
    }
    return {};
}

void warn_of_excess(const QuotaNumbers& limits, const QuotaNumbers& counts) {
    const auto exceeded = [&](std::string_view soft, std::string_view hard) {
        const std::int64_t count = counts.get(soft);
        return (limits.get(soft) > -1 && limits.get(soft) < count) ||
               (limits.get(hard) > -1 && limits.get(hard) < count);
    };
    if (exceeded(kCount, "countHardLimit")) {
        fmt::print("[Warning]: the count quota you create is less than the existing count:{}\n",
                   counts.get(kCount));
    }
    if (exceeded(kBytes, "byteHardLimit")) {
        fmt::print("[Warning]: the bytes quota you create is less than the existing bytes:{}\n",
                   counts.get(kBytes));
    }
}

Status write_quota(ZkSession& session, const std::string& path, std::string_view field,
                   std::int64_t number) {
    if (!TRY(exists(session, path))) {
        return fail(Errc::not_found, fmt::format("{} does not exist.", path));
    }
    TRY(check_other_quotas(session, path));
    const std::string limits_path = quota_path(path, kLimits);
    const std::string stats_path = quota_path(path, kStats);
    QuotaNumbers limits;
    if (TRY(exists(session, limits_path))) {
        limits = TRY(numbers_of(session, limits_path));
        limits.set(field, number);
        warn_of_excess(limits, TRY(numbers_of(session, stats_path)));
        return write_numbers(session, limits_path, limits);
    }
    for (std::size_t end = 0; end != std::string::npos;) {
        end = path.find('/', end + 1);
        TRY(create_node(session, quota_path(path.substr(0, end)), nullptr));
    }
    for (const Limit& limit : kFields) {
        limits.set(limit.field, limit.field == field ? number : -1);
    }
    QuotaNumbers counts;
    counts.set(kCount, 0);
    counts.set(kBytes, 0);
    TRY(create_node(session, limits_path, &limits));
    TRY(create_node(session, stats_path, &counts));
    // The server has counted when it saw the limits.
    warn_of_excess(limits, TRY(numbers_of(session, stats_path)));
    return {};
}

Status set_quota(ZkSession& session, const ZkArguments& arguments) {
    const std::string& path = arguments.operands()[0];
    if (path.starts_with(kQuotas)) {
        fmt::print(stderr, "cannot set a quota under the path: {}\n", kQuotas);
        return {};
    }
    const auto limit =
        std::ranges::find_if(kFields, [&](const Limit& row) { return arguments.has(row.option); });
    const std::string text = arguments.value(limit->option).value_or("");
    const auto number = java::parse_int64(text);
    // Counts are ints, bytes are longs.
    const bool is_count = limit->refusal == kCountRefusal;
    if (!number || (is_count && !java::parse_int32(text))) {
        fmt::print(stderr, "NumberFormatException happens when parsing the option value\n");
        return {};
    }
    if (*number < limit->least) {
        fmt::print(stderr, "{}\n", limit->refusal);
        return {};
    }
    return write_quota(session, path, limit->field, *number);
}

// Deletes the nodes of a quota, and those above that have no other child.
Status delete_nodes(ZkSession& session, const std::string& path) {
    const auto remove = [&session](const std::string& node) {
        return status_of(session.call<zk::Nothing>(&zk::Client::remove, node, zk::kAnyVersion),
                         node);
    };
    const auto children = children_of(session, path);
    TRY(status_of(children, path));
    for (const std::string& name : children.value.names) {
        TRY(remove(zk::join_path(path, name)));
    }
    for (std::string node = path; node != kQuotas; node = zk::parent_of(node)) {
        const auto left = children_of(session, node);
        TRY(status_of(left, node));
        if (!left.value.names.empty()) {
            break;
        }
        TRY(remove(node));
    }
    return {};
}

Status delete_quota(ZkSession& session, const ZkArguments& arguments) {
    const std::string& path = arguments.operands()[0];
    const std::string limits_path = quota_path(path, kLimits);
    if (!TRY(exists(session, limits_path))) {
        fmt::print("Quota does not exist for {}\n", path);
        return {};
    }
    const auto limit =
        std::ranges::find_if(kFields, [&](const Limit& row) { return arguments.has(row.option); });
    if (limit == kFields.end()) {
        return delete_nodes(session, quota_path(path));
    }
    QuotaNumbers limits = TRY(numbers_of(session, limits_path));
    limits.set(limit->field, -1);
    return write_numbers(session, limits_path, limits);
}

constexpr std::array kQuotaCommands{
    ZkCommand{.name = "delquota",
              .arguments = "[-n|-b|-N|-B] path",
              .options = {kDeleteQuotaOptions, true},
              .operands_min = 1,
              .run = delete_quota},
    ZkCommand{.name = "listquota", .arguments = "path", .operands_min = 1, .run = list_quota},
    ZkCommand{.name = "setquota",
              .arguments = "-n|-b|-N|-B val path",
              .options = {kSetQuotaOptions, true, true},
              .operands_min = 1,
              .run = set_quota},
};

}  // namespace

std::span<const ZkCommand> quota_commands() {
    return kQuotaCommands;
}

}  // namespace millrace::cli
