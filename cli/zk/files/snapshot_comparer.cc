// zkSnapshotComparer.sh: where two snapshots differ by more than a few nodes or bytes, layer by layer.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>

#include "cli/frame/command.h"
#include "cli/frame/event_runner.h"
#include "cli/frame/progress.h"
#include "cli/zk/files/snapshot_tree.h"
#include "lib/base/java_values.h"

namespace millrace::cli {
namespace {

constexpr std::array kComparerOptions{
    Option{.name = "left", .value = "file", .doc = "The first snapshot.", .letter = 'l'},
    Option{.name = "right", .value = "file", .doc = "The second snapshot.", .letter = 'r'},
    Option{.name = "bytes",
           .value = "number",
           .doc = "Print subtrees whose data size differs by more than this.",
           .letter = 'b'},
    Option{.name = "nodes",
           .value = "number",
           .doc = "Print subtrees whose znode count differs by more than this.",
           .letter = 'n'},
    Option{.name = "debug", .value = "", .doc = "Print every comparison.", .letter = 'd'},
    Option{.name = "interactive",
           .value = "",
           .doc = "Prompt for the subtree or depth to compare next.",
           .letter = 'i'},
};
constexpr Usage kComparerUsage{
    .program = "zkSnapshotComparer.sh",
    .summary = "Compares the znodes of two ZooKeeper snapshots.",
    .options = kComparerOptions,
    .operands = "",
    .examples = "  zkSnapshotComparer.sh -l snapshot.1 -r snapshot.2 -b 1000 -n 10\n",
};

struct Subtree {
    std::string_view path;  // "" for the root
    std::int64_t bytes = 0;
    std::int64_t below = 0;
};
using Layer = std::vector<Subtree>;

// The nodes of a snapshot by their depth, those of one depth by their paths.
class Layers {
 public:
    Status load(EventRunner& runner, const std::string& path) {
        const Instant began = runner.loop().now();
        TRY(x_snapshot.load(path));
        fmt::print("Deserialized snapshot in {} in {:f} seconds\n",
                   path.substr(path.rfind('/') + 1), seconds_of(runner.loop().now() - began));
        const Instant loaded = runner.loop().now();
        for (const SnapshotNode& walked : x_snapshot.walk("/")) {
            x_layers.resize(std::max(x_layers.size(), walked.level + 1));
            x_layers[walked.level].push_back(
                {.path = walked.level == 0 ? std::string_view() : walked.node->path(),
                 .bytes = static_cast<std::int64_t>(walked.bytes),
                 .below = static_cast<std::int64_t>(walked.below)});
        }
        for (Layer& layer : x_layers) {
            std::ranges::sort(layer, {}, &Subtree::path);
        }
        fmt::print("Processed data tree in {:f} seconds\n",
                   seconds_of(runner.loop().now() - loaded));
        return {};
    }

    std::size_t depth() const { return x_layers.size(); }
    Layer at(std::size_t depth) const {
        return depth < x_layers.size() ? x_layers[depth] : Layer();
    }

    bool contains(std::string_view path) const {
        return path != "/" && x_snapshot.tree().find(path) != nullptr;
    }
    Layer children_of(std::string_view path) const {
        Layer children = at(static_cast<std::size_t>(std::ranges::count(path, '/')) + 1);
        std::erase_if(children, [path](const Subtree& node) {
            return coordinator::tree::parent_of(node.path) != path;
        });
        return children;
    }

    void print() const {
        std::size_t count = 0;
        for (const Layer& layer : x_layers) {
            count += layer.size();
        }
        fmt::print("Node count: {}\nTotal size: {}\nMax depth: {}\n", count,
                   x_layers.front().front().bytes, depth());
        for (std::size_t i = 0; i < depth(); ++i) {
            fmt::print("Count of nodes at depth {}: {}\n", i, x_layers[i].size());
        }
        fmt::print("\n");
    }

 private:
    SnapshotTree x_snapshot;
    std::vector<Layer> x_layers;
};

class Comparer {
 public:
    Comparer(const Layers& left, const Layers& right, std::int32_t bytes, std::int32_t nodes,
             const Options& options)
        : x_left(left),
          x_right(right),
          x_bytes(bytes),
          x_nodes(nodes),
          x_filtered(options.has("debug") || options.has("interactive")),
          x_steps(options.has("debug")) {}

    void run() const {
        print_thresholds();
        for (std::size_t i = 0; i < depth(); ++i) {
            compare_layer(i);
        }
    }

    // Errors: io_error at the end of the input.
    Status ask() const {
        for (std::size_t next = 0; next < depth();) {
            print_flushed(
                "Current depth is {}\n- Press enter to move to print current depth layer;\n- Type a number to jump to and print all "
                "nodes at a given depth;\n- Enter an ABSOLUTE path to print the immediate subtree of a node. Path must start with '/'.\n",
                next);
            const std::string line = TRY(read_line());
            print_thresholds();
            if (line.empty()) {
                compare_layer(next++);
            } else if (line.starts_with('/')) {
                compare_below(line);
            } else if (const auto wanted = java::parse_int32(line); !wanted) {
                fmt::print(
                    "Input {} is not valid. Depth must be in range [0, {}]. Path must be an absolute path which starts with '/'.\n",
                    line, depth() - 1);
            } else if (*wanted < 0 || std::cmp_greater_equal(*wanted, depth())) {
                fmt::print("Depth must be in range [0, {}]\n", depth() - 1);
                continue;
            } else {
                next = static_cast<std::size_t>(*wanted);
                compare_layer(next);
            }
            fmt::print("\n");
        }
        return {};
    }

 private:
    std::size_t depth() const { return std::max(x_left.depth(), x_right.depth()); }

    static Result<std::string> read_line() {
        std::string line;
        int letter = std::getchar();
        for (; letter != EOF && letter != '\n'; letter = std::getchar()) {
            line += static_cast<char>(letter);
        }
        return letter == EOF && line.empty() ? fail(Errc::io_error, "No line found")
                                             : Result<std::string>(line);
    }

    void print_thresholds() const {
        fmt::print(
            "Printing analysis for nodes difference larger than {} bytes or node count difference larger than {}.\n",
            x_bytes, x_nodes);
    }

    void compare_layer(std::size_t depth) const {
        fmt::print("Analysis for depth {}\n", depth);
        compare(x_left.at(depth), x_right.at(depth));
    }

    void compare_below(const std::string& path) const {
        fmt::print("Analysis for node {}\n", path);
        if (!x_left.contains(path) && !x_right.contains(path)) {
            fmt::print("Path {} is neither found in left tree nor right tree.\n", path);
            return;
        }
        compare(x_left.children_of(path), x_right.children_of(path));
    }

    void compare(const Layer& left, const Layer& right) const {
        auto l = left.begin();
        auto r = right.begin();
        while (l != left.end() || r != right.end()) {
            int order = l == left.end() ? 1 : -1;
            if (l != left.end() && r != right.end()) {
                order = l->path.compare(r->path);
                tell_step(*l, *r, order);
            }
            if (order < 0) {
                tell_one(*l++, "left");
            } else if (order > 0) {
                tell_one(*r++, "right");
            } else {
                tell_both(*l++, *r++);
            }
        }
    }

    void tell_step(const Subtree& left, const Subtree& right, int order) const {
        if (x_steps) {
            fmt::print("Comparing {} to {}\n{}\n", left.path, right.path,
                       order < 0   ? "left is less"
                       : order > 0 ? "right is less"
                                   : "same");
        }
    }

    void tell_one(const Subtree& node, std::string_view side) const {
        if (node.bytes > x_bytes || node.below > x_nodes) {
            fmt::print("Node {} found only in {} tree. Descendant size: {}. Descendant count: {}\n",
                       node.path, side, node.bytes, node.below);
        } else if (x_filtered) {
            fmt::print("Filtered {} node {} of size {}\n", side, node.path, node.bytes);
        }
    }

    void tell_both(const Subtree& left, const Subtree& right) const {
        const std::int64_t bytes = right.bytes - left.bytes;
        const std::int64_t nodes = right.below - left.below;
        if (std::abs(bytes) > x_bytes || std::abs(nodes) > x_nodes) {
            fmt::print("Node {} found in both trees. Delta: {} bytes, {} descendants\n", left.path,
                       bytes, nodes);
        } else if (x_filtered) {
            fmt::print("Filtered node {} of left size {}, right size {}\n", left.path, left.bytes,
                       right.bytes);
        }
    }

    const Layers& x_left;
    const Layers& x_right;
    std::int64_t x_bytes;
    std::int64_t x_nodes;
    bool x_filtered;  // tell of nodes below the thresholds too
    bool x_steps;     // and of each comparison
};

}  // namespace

Result<int> snapshot_comparer(const Invocation& invocation) {
    const auto options = read_options(kComparerUsage, invocation);
    if (!options) {
        return options.error();
    }
    for (const std::string_view name : {"left", "right", "bytes", "nodes"}) {
        if (!options->has(name)) {
            return usage_error(invocation, fmt::format("--{} is missing", name));
        }
    }
    const auto bytes = java::parse_int32(options->text_or("bytes", ""));
    const auto nodes = java::parse_int32(options->text_or("nodes", ""));
    if (!bytes || !nodes) {
        return misuse_error(invocation, "--bytes and --nodes are numbers");
    }
    fmt::print("Successfully parsed options!\n");
    EventRunner runner;
    Layers left;
    Layers right;
    TRY(left.load(runner, options->text_or("left", "")));
    TRY(right.load(runner, options->text_or("right", "")));
    left.print();
    right.print();
    const Comparer comparer(left, right, *bytes, *nodes, *options);
    if (options->has("interactive")) {
        TRY(comparer.ask());
    } else {
        comparer.run();
    }
    fmt::print("All layers compared.\n");
    return exit_ok;
}

}  // namespace millrace::cli
