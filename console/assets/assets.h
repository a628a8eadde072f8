#pragma once

#include <span>
#include <string_view>

namespace millrace::console {

// A file of the web page, compiled into the program.
struct Asset {
    std::string_view path;  // as in a URL, such as "/index.html"
    std::string_view content_type;
    std::string_view bytes;
    bool is_gzip = false;
};

std::span<const Asset> assets();

}  // namespace millrace::console
