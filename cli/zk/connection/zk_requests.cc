#include "cli/zk/connection/zk_requests.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/java_values.h"
#include "lib/zk/path.h"

namespace millrace::cli {
namespace {

// Why Java's client finds a path illegal that zk::validate_path has refused, and where.
std::string reason_of(std::string_view path) {
    for (std::size_t start = 1; start <= path.size();) {
        const std::size_t end = std::min(path.find('/', start), path.size());
        const std::string_view name = path.substr(start, end - start);
        if (name.empty()) {
            return fmt::format("empty node name specified @{}", start);
        }
        if (name == "." || name == "..") {
            return fmt::format("relative paths not allowed @{}", end - 1);
        }
        start = end + 1;
    }
    const auto first = std::ranges::find_if(path, [](char c) {
        const auto byte = static_cast<unsigned char>(c);
        return byte < 0x20 || byte >= 0x7f;
    });
    return fmt::format("invalid character @{}", first - path.begin());
}

}  // namespace

Status check_path(const std::string& path, bool sequential) {
    if (path.empty()) {
        return fail(Errc::invalid_argument, "Path length must be > 0");
    }
    if (!path.starts_with('/')) {
        return fail(Errc::invalid_argument, "Path must start with / character");
    }
    if (path.size() > 1 && path.ends_with('/') && !sequential) {
        return fail(Errc::invalid_argument, "Path must not end with / character");
    }
    if (!zk::validate_path(path, sequential)) {
        return fail(Errc::invalid_argument,
                    fmt::format("Invalid path string \"{}\" caused by {}", path, reason_of(path)));
    }
    return {};
}

Result<std::string> path_at(const ZkArguments& arguments, std::size_t index, bool sequential) {
    const std::string& path = arguments.operands()[index];
    TRY(check_path(path, sequential));
    return path;
}

void print_stat_if_asked(const ZkArguments& arguments, const zk::Stat& stat) {
    if (arguments.has("s")) {
        fmt::print("{}", stat_block(stat));
    }
}

Result<std::int32_t> number_of(const ZkArguments& arguments, std::string_view option) {
    const auto text = arguments.value(option);
    if (!text) {
        return -1;
    }
    const auto number = java::parse_int32(*text);
    if (!number) {
        return fail(Errc::invalid_argument, fmt::format("For input string: \"{}\"", *text));
    }
    return *number;
}

zk::Answer<zk::NodeChildren> children_of(ZkSession& session, const std::string& path,
                                         zk::Watcher watcher) {
    auto answer =
        session.call<zk::NodeChildren>(&zk::Client::get_children, path, std::move(watcher));
    std::ranges::sort(answer.value.names);
    return answer;
}

Status visit_subtree(ZkSession& session, const std::string& path, bool watch,
                     const std::function<void(const std::string&)>& visit) {
    const auto top =
        session.call<zk::NodeData>(&zk::Client::get_data, path, session.watcher(watch));
    TRY(status_of(top, path));
    visit(path);
    std::vector<std::string> waiting{path};
    while (!waiting.empty()) {
        const std::string parent = std::move(waiting.back());
        waiting.pop_back();
        const auto answer = children_of(session, parent, session.watcher(watch));
        // A node below may have gone meanwhile.
        if (answer.error == zk::ErrorCode::no_node) {
            continue;
        }
        TRY(status_of(answer, parent));
        std::vector<std::string> children;
        for (const std::string& name : answer.value.names) {
            children.push_back(zk::join_path(parent, name));
            visit(children.back());
        }
        waiting.insert(waiting.end(), children.rbegin(), children.rend());
    }
    return {};
}

}  // namespace millrace::cli
