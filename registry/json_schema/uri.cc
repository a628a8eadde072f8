#include "registry/json_schema/uri.h"

#include <algorithm>

#include "lib/base/percent.h"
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

// Appends a path to a directory that has no dot segments itself, and so is not read again.
std::string joined(std::string directory, std::string_view path) {
    const std::size_t root = path_start(directory);
    for (const std::string_view segment : split_text(path, '/')) {
        if (segment == "." ||
            (segment == ".." && std::string_view(directory).substr(root) == "/")) {
            continue;
        }
        if (segment == ".." && directory.size() > root + 1 && !directory.ends_with("../")) {
            directory.resize(std::max(root, directory.rfind('/', directory.size() - 2) + 1));
        } else {
            directory.append(segment).append(segment.end() == path.end() ? "" : "/");
        }
    }
    return directory;
}

}  // namespace

std::string_view address_of(std::string_view uri) {
    return uri.substr(0, uri.find('#'));
}

std::string fragment_of(std::string_view uri) {
    const std::size_t start = address_of(uri).size() + 1;
    return start < uri.size() ? percent_unescape(uri.substr(start)) : "";
}

std::string resolve_address(std::string_view base, std::string_view address) {
    if (address.empty()) {
        return std::string(base);
    }
    if (const std::size_t own = path_start(address); own > 0) {
        const std::string_view scheme =
            base.substr(0, address.starts_with("//") ? scheme_length(base) : 0);
        return joined(std::string(scheme).append(address.substr(0, own)), address.substr(own));
    }
    const std::size_t path = path_start(base);
    if (address.starts_with('/')) {
        return joined(std::string(base.substr(0, path)), address);
    }
    if (path == base.size() && path > scheme_length(base)) {
        return joined(std::string(base) + '/', address);
    }
    return joined(std::string(base.substr(0, base.substr(0, base.find('?')).rfind('/') + 1)),
                  address);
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
