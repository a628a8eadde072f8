// zkSnapShotToolkit.sh and zkSnapshotRecursiveSummaryToolkit.sh: the nodes of a snapshot, and what stands below them.
#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "cli/frame/command.h"
#include "cli/frame/event_runner.h"
#include "cli/zk/connection/stat_block.h"
#include "cli/zk/files/snapshot_tree.h"
#include "lib/base/base64.h"
#include "lib/base/java_values.h"

namespace millrace::cli {
namespace {

using coordinator::tree::Node;

constexpr std::array kSnapshotOptions{
    Option{"d", "", "Also print the data of each znode, in base64."},
    Option{"json", "", "Print names and sizes as JSON, to be viewed with ncdu -f FILE."},
};
constexpr Usage kSnapshotUsage{
    .program = "zkSnapShotToolkit.sh",
    .summary = "Prints the znodes and sessions of a ZooKeeper snapshot.",
    .options = kSnapshotOptions,
    .operands = "file",
    .examples = "  zkSnapShotToolkit.sh -d /data/version-2/snapshot.0\n",
};
constexpr Usage kSummaryUsage{
    .program = "zkSnapshotRecursiveSummaryToolkit.sh",
    .summary =
        "Prints the znode count and data size of each subtree of a snapshot. The "
        "depth limits what is printed, not what is counted; 0 means no limit.",
    .options = {},
    .operands = "file node depth",
    .examples = "  zkSnapshotRecursiveSummaryToolkit.sh /data/version-2/snapshot.0 / 1\n",
};

std::string hex(std::int64_t value) {
    return fmt::format("{:#016x}", static_cast<std::uint64_t>(value));
}

void print_node(const Node& node, bool with_data) {
    const coordinator::tree::NodeStat stat = node.stat();
    fmt::print(
        "----\n{}\n  cZxid = {}\n  ctime = {}\n  mZxid = {}\n  mtime = {}\n  pZxid = {}\n"
        "  cversion = {}\n  dataVersion = {}\n  aclVersion = {}\n  ephemeralOwner = {}\n",
        node.path(), hex(stat.czxid), java_date(stat.ctime), hex(stat.mzxid), java_date(stat.mtime),
        hex(stat.pzxid), stat.cversion, stat.version, stat.aversion, hex(stat.ephemeral_owner));
    if (with_data) {
        fmt::print("  data = {}\n", to_base64(as_text(node.data())));
    } else {
        fmt::print("  dataLength = {}\n", node.data_size());
    }
}

void print_sessions(const coordinator::tree::NodeTree& tree) {
    fmt::print("Session Details (sid, timeout, ephemeralCount):\n");
    std::vector<std::pair<std::int64_t, std::int32_t>> sessions(tree.sessions().begin(),
                                                                tree.sessions().end());
    std::ranges::sort(sessions);
    for (const auto& [session, timeout] : sessions) {
        const auto* const owned = tree.ephemerals(session);
        fmt::print("{}, {}, {}\n", hex(session), timeout, owned == nullptr ? 0 : owned->size());
    }
}

void print_details(const SnapshotTree& snapshot, bool with_data) {
    std::int64_t last = snapshot.zxid();
    // Java's tree holds the root under two names.
    fmt::print("ZNode Details (count={}):\n", snapshot.tree().node_count() + 1);
    for (const SnapshotNode& walked : snapshot.walk("/")) {
        print_node(*walked.node, with_data);
        const coordinator::tree::NodeStat stat = walked.node->stat();
        last = std::max({last, stat.mzxid, stat.pzxid});
    }
    fmt::print("----\n");
    print_sessions(snapshot.tree());
    fmt::print("----\nLast zxid: 0x{:x}\n", static_cast<std::uint64_t>(last));
}

// A name holds no control characters, so that nothing else needs an escape.
std::string quoted(std::string_view name) {
    std::string out;
    for (const char c : name) {
        out += c == '"' || c == '\\' ? std::string{'\\', c} : std::string(1, c);
    }
    return out;
}

// ncdu's format: a node with children is a list that begins with itself.
void print_json(const SnapshotTree& snapshot) {
    constexpr std::size_t kFirstInode = 1001;
    fmt::print(
        "[1,0,{{\"progname\":\"SnapshotFormatter.java\",\"progver\":\"0.01\",\"timestamp\":{}}}",
        EventRunner().loop().wall_now().millis);
    std::size_t inode = kFirstInode;
    std::size_t open = 0;  // lists
    for (const SnapshotNode& walked : snapshot.walk("/")) {
        fmt::print("{:]<{}},{}", "", open - walked.level, walked.below > 0 ? "[" : "");
        open = walked.level + (walked.below > 0 ? 1 : 0);
        const Node& node = *walked.node;
        fmt::print("{{\"name\":\"{}\",\"asize\":{},\"dsize\":{},\"dev\":0,\"ino\":{}}}",
                   node.path() == "/" ? "/" : quoted(node.name()), node.data_size(),
                   node.data_size(), inode++);
    }
    fmt::print("{:]<{}}]", "", open);
}

}  // namespace

int snapshot_toolkit(const Invocation& invocation) {
    const auto options = read_options(kSnapshotUsage, invocation);
    if (!options) {
        return options.error();
    }
    if (options->operands().size() != 1) {
        return usage_error(invocation, "one snapshot is wanted");
    }
    if (options->has("d") && options->has("json")) {
        return usage_error(invocation,
                           "Cannot specify both data dump (-d) and json mode (-json) in same call");
    }
    const std::string& path = options->operands().front();
    SnapshotTree snapshot;
    if (const Status loaded = snapshot.load(path); !loaded) {
        const int code = failure(invocation, loaded.error().message);
        return loaded.error().code == Errc::not_found ? exit_usage : code;
    }
    if (options->has("json")) {
        print_json(snapshot);
    } else {
        print_details(snapshot, options->has("d"));
    }
    return exit_ok;
}

Result<int> snapshot_summary(const Invocation& invocation) {
    const auto options = read_options(kSummaryUsage, invocation);
    if (!options) {
        return options.error();
    }
    const auto& words = options->operands();
    const auto depth = words.size() == 3 ? java::parse_int32(words[2]) : std::nullopt;
    if (!depth) {
        return usage_error(invocation, "a snapshot, a node and a depth are wanted");
    }
    SnapshotTree snapshot;
    TRY(snapshot.load(words[0]));
    const std::vector<SnapshotNode> walk = snapshot.walk(words[1]);
    if (walk.empty()) {
        return failure(invocation, fmt::format("{} has no node {}", words[0], words[1]));
    }
    for (const SnapshotNode& walked : walk) {
        if (walked.below > 0 && (*depth == 0 || std::cmp_less_equal(walked.level, *depth))) {
            const std::string indent(2 * walked.level, '-');
            fmt::print("{0} {1}\n{0}   children: {2}\n{0}   data: {3}\n", indent,
                       walked.node->path(), walked.below, walked.bytes);
        }
    }
    fmt::print("\n");
    return exit_ok;
}

}  // namespace millrace::cli
