#include "broker/link/model/link_store.h"

#include <fmt/format.h>

#include "broker/metadata/zk_paths.h"

namespace millrace::broker::link {
namespace {

using controller::paths::kLinks;

// Below the default of jute.maxbuffer.
constexpr std::size_t kZnodeBytesMax = 900'000;

std::string made_path(const std::string& link, MadeKind kind) {
    return fmt::format("{}/{}.{}", kLinks, link, kind == MadeKind::acls ? "acls" : "quotas");
}

Result<Bytes> within_limit(Bytes data, std::string_view what) {
    if (data.size() > kZnodeBytesMax) {
        return fail(Errc::too_large, fmt::format("{} would take {} bytes, and a znode holds {}",
                                                 what, data.size(), kZnodeBytesMax));
    }
    return data;
}

}  // namespace

LinkStore::Format links_format() {
    return {std::string(kLinks), "link", decode_links, [](const LinkRecords& links) {
                return within_limit(encode(links), "the settings of all links");
            }};
}

Job<Made> read_made(const Znodes& znodes, const std::string& link, MadeKind kind) {
    const Znodes::Node node = CO_TRY(co_await znodes.get(made_path(link, kind)));
    co_return node ? decode_made(node->data) : Made();
}

Job<> write_made(const Znodes& znodes, const std::string& link, MadeKind kind, const Made& made) {
    const std::string path = made_path(link, kind);
    if (made.empty()) {
        co_return co_await znodes.remove(path);
    }
    const Bytes data = CO_TRY(within_limit(encode(made), "the list of what the link has made"));
    co_return co_await znodes.change(
        path, [&](const Znodes::Node& node) { return server::put(path, node, data); });
}

}  // namespace millrace::broker::link
