#include "registry/json_schema/uri.h"

#include <algorithm>
#include <cstdint>

#include "lib/base/text.h"

namespace millrace::registry::json_schema {
namespace {

// With the colon, and 0 without a scheme.
std::size_t scheme_length(std::string_view uri) {
    const std::size_t end = uri.find_first_of(":/?");
    return end != std::string_view::npos && uri[end] == ':' ? end + 1 : 0;
}

std::size_t path_start(std::string_view uri) {
    const std::size_t scheme = scheme_length(uri);
    return uri.substr(scheme).starts_with("//") ? std::min(uri.find('/', scheme + 2), uri.size())
                                                : scheme;
}

std::string without_dots(std::string_view uri) {
    const std::size_t start = path_start(uri);
    std::vector<std::string_view> kept;
    for (const std::string_view segment : split_text(uri.substr(start), '/')) {
        if (segment == ".." && !kept.empty() && kept.back() != "..") {
            // An absolute path keeps its root, which is an empty first segment.
            kept.resize(kept.size() == 1 && kept[0].empty() ? 1 : kept.size() - 1);
        } else if (segment != ".") {
            kept.push_back(segment);
        }
    }
    std::string result(uri.substr(0, start));
    for (std::size_t at = 0; at < kept.size(); ++at) {
        result.append(at == 0 ? "" : "/").append(kept[at]);
    }
    return result;
}

}  // namespace

std::string_view address_of(std::string_view uri) {
    return uri.substr(0, uri.find('#'));
}

std::string fragment_of(std::string_view uri) {
    std::string fragment;
    for (std::size_t at = address_of(uri).size() + 1; at < uri.size(); ++at) {
        const auto byte = uri[at] == '%' && at + 2 < uri.size()
                              ? parse_integer<std::uint8_t>(uri.substr(at + 1, 2), 16)
                              : std::nullopt;
        fragment += byte ? static_cast<char>(*byte) : uri[at];
        at += byte ? 2U : 0U;
    }
    return fragment;
}

std::string resolve_address(std::string_view base, std::string_view address) {
    if (address.empty()) {
        return std::string(base);
    }
    const std::size_t path = path_start(base);
    std::string prefix;
    if (scheme_length(address) > 0) {
        prefix = "";
    } else if (address.starts_with("//")) {
        prefix = base.substr(0, scheme_length(base));
    } else if (address.starts_with('/')) {
        prefix = base.substr(0, path);
    } else if (path == base.size() && path > scheme_length(base)) {
        prefix = std::string(base) + '/';
    } else {
        prefix = base.substr(0, base.substr(0, base.find('?')).rfind('/') + 1);
    }
    return without_dots(prefix.append(address));
}

std::vector<std::string> keys_of_pointer(std::string_view pointer) {
    std::vector<std::string> keys;
    for (std::size_t at = 0; at < pointer.size(); ++at) {
        const std::string_view pair = pointer.substr(at, 2);
        if (pointer[at] == '/') {
            keys.emplace_back();
        } else if (pair == "~0" || pair == "~1") {
            keys.back() += pair == "~0" ? '~' : '/';
            ++at;
        } else {
            keys.back() += pointer[at];
        }
    }
    return keys;
}

}  // namespace millrace::registry::json_schema
