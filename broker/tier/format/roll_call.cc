#include "broker/tier/format/roll_call.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>
#include <ranges>

#include "broker/tier/format/layout.h"
#include "lib/base/json.h"
#include "lib/base/json_path.h"
#include "lib/base/text.h"

namespace millrace::broker::bucket {
namespace {

constexpr std::size_t kMarkDigits = 10;
constexpr std::size_t kCallNameLength = kMarkDigits + 17;
constexpr std::size_t kCallsKept = 8;

// 0 for a name that no broker has written.
std::int64_t number_of_mark(std::string_view name) {
    const bool has_form = name.size() >= kCallNameLength && name[kMarkDigits] == '-';
    return has_form ? parse_integer<std::int64_t>(name.substr(0, kMarkDigits)).value_or(0) : 0;
}

}  // namespace

std::string writers_prefix(std::string_view cluster_id) {
    return cluster_prefix(cluster_id) + "writers/";
}

std::string mark_name(std::int64_t number, std::uint64_t nonce) {
    return fmt::format("{:010}-{:016x}", number, nonce);
}

void Roll::note(const MarkNames& names, bool is_own) {
    for (const std::string& name : names) {
        calls[name] = is_own;
    }
    while (calls.size() > kCallsMax) {
        calls.erase(calls.begin());
    }
}

Bytes encode_roll(const Roll& roll) {
    nlohmann::json stored;
    stored["calls"] = roll.calls;
    stored["copy"] = roll.is_copy;
    for (const auto& [id, url] : roll.urls) {
        stored["urls"][std::to_string(id)] = url;
    }
    return to_bytes(stored.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace));
}

Roll decode_roll(BytesView bytes) {
    const auto stored = read_json(as_text(bytes));
    if (!stored) {
        return {};
    }
    Roll roll{.is_copy = flag_at(*stored, {"copy"})};
    for (const auto& call : value_at(*stored, {"calls"}).items()) {
        roll.note({call.key()}, call.value() == true);
    }
    for (const auto& url : value_at(*stored, {"urls"}).items()) {
        if (const auto id = parse_integer<std::int32_t>(url.key()); id && url.value().is_string()) {
            roll.urls[*id] = url.value().get<std::string>();
        }
    }
    return roll;
}

RollNews compare_roll(const Roll& roll, const MarkNames& listed) {
    RollNews news;
    for (const std::string& call : roll.calls | std::views::keys) {
        news.next_number = std::max(news.next_number, number_of_mark(call) + 1);
    }
    std::size_t later_calls = 0;
    for (const std::string& name : listed | std::views::reverse) {
        if (number_of_mark(name) <= 0) {
            continue;
        }
        news.next_number = std::max(news.next_number, number_of_mark(name) + 1);
        if (name.ends_with(kCopySuffix)) {
            news.copy_marks.insert(name);
            news.outdated.insert(name);
            continue;
        }
        const auto call = roll.calls.find(name.substr(0, kCallNameLength));
        const bool is_known = call != roll.calls.end() || (roll.calls.size() == Roll::kCallsMax &&
                                                           name < roll.calls.begin()->first);
        if (is_known && later_calls >= kCallsKept) {
            news.outdated.insert(name);
        }
        news.is_answered |=
            name.ends_with(kAnswerSuffix) && call != roll.calls.end() && call->second;
        if (name.size() == kCallNameLength) {
            ++later_calls;
            if (!is_known) {
                news.unknown_calls.insert(name);
            }
        }
    }
    news.has_call = later_calls > 0;
    return news;
}

}  // namespace millrace::broker::bucket
