#pragma once
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <deque>
#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <variant>
#include <vector>

// A build that compiles file by file must find the files that forget to include one of these headers.
#ifndef MILLRACE_FILE_BY_FILE
#include <filesystem>
#include <ranges>

#include "lib/base/bytes.h"
#include "lib/base/check.h"
#include "lib/base/log.h"
#include "lib/base/result.h"
#include "lib/base/shared_bytes.h"
#include "lib/base/time.h"
#include "lib/runtime/disk_pool.h"
#include "lib/runtime/file_system.h"
#include "lib/runtime/life.h"
#include "lib/runtime/loop.h"
#include "lib/runtime/network.h"
#include "lib/runtime/runtime.h"

// Nothing calls these functions. They make the compiler instantiate common templates once, while it precompiles this header.
namespace millrace::precompiled {

template <class T>
void use_value(T value) {
    T copy = value;
    copy = value;
    value = std::move(copy);
    std::optional<T> optional = value;
    optional = std::move(value);
    Result<T> result = std::move(*optional);
    result = fail(Errc::busy, "");
}

template <class T>
void use_vector(std::vector<T> items) {
    items.push_back(items.front());
    items.push_back(T{});
    items.reserve(items.size());
    items.resize(items.size());
    items.insert(items.end(), items.begin(), items.end());
    items.erase(std::ranges::find(items, T{}));
    use_value(std::move(items));
}

template <class Container>
void use_tree(Container items) {
    items.insert(*items.begin());
    items.erase(items.find({}));
    items.erase(typename Container::key_type{});
    if constexpr (requires { items[{}]; }) {
        const typename Container::key_type key{};
        items[key] = items[{}];
    }
    use_value(std::move(items));
}

inline void use_common_templates(std::string text, const std::string& constant,
                                 std::string_view view, int number, std::int64_t offset,
                                 std::size_t size) {
    use_value(text);
    use_value(number);
    use_value(offset);
    use_value(Bytes{});
    use_vector<std::string>({});
    use_vector<std::string_view>({});
    use_vector<int>({});
    use_vector<std::int64_t>({});
    use_tree<std::set<std::string>>({});
    use_tree<std::set<int>>({});
    use_tree<std::map<std::string, std::string>>({});
    text = fmt::format("{}", text) + fmt::format("{}", constant) + fmt::format("{}", view) +
           fmt::format("{}", number) + fmt::format("{}", offset) + fmt::format("{}", size) +
           fmt::format("{}{}", constant, constant) + fmt::format("{}{}", text, text);
}

}  // namespace millrace::precompiled
#endif
