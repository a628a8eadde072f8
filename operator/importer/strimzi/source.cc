#include "operator/importer/strimzi/source.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "lib/base/unicode.h"
#include "operator/kube/json_text.h"

namespace millrace::kube_operator::strimzi {

using nlohmann::json;

Source Source::part(const json& value, const std::string& step) const {
    Source inner = *this;
    inner.x_value = &value;
    inner.x_path += step;
    return inner;
}

Source Source::operator[](const std::string& name) const {
    if (x_value->is_object()) {
        x_ledger->opened.insert(x_value);
    }
    return part(kube::value_at(*x_value, {name}), x_path.empty() ? name : "." + name);
}

std::vector<Source> Source::items() const {
    std::vector<Source> all;
    if (x_value->is_array()) {
        x_ledger->opened.insert(x_value);
        for (const json& item : *x_value) {
            all.push_back(part(item, fmt::format("[{}]", all.size())));
        }
    }
    return all;
}

std::vector<std::string> Source::keys() const {
    std::vector<std::string> all;
    if (x_value->is_object()) {
        x_ledger->opened.insert(x_value);
        for (const auto& [key, value] : x_value->items()) {
            all.push_back(key);
        }
    }
    return all;
}

bool Source::exists() const {
    return !x_value->is_null();
}

std::string Source::text() const {
    if (!exists() || x_value->is_structured()) {
        return "";
    }
    return x_value->is_string() ? x_value->get<std::string>() : x_value->dump();
}

std::string Source::take_text() const {
    if (!x_value->is_structured()) {
        x_ledger->accounted.insert(x_value);
    }
    return text();
}

void Source::move_to(json& object, Path path) const {
    x_ledger->accounted.insert(x_value);
    if (!x_value->empty() && *x_value != "") {
        place_at(object, path) = *x_value;
    }
}

void Source::move_fields(Path names, json& object, Path path) const {
    json moved = json::object();
    for (const std::string_view name : names) {
        (*this)[std::string(name)].move_to(moved, {name});
    }
    if (!moved.empty()) {
        place_at(object, path).update(moved);
    }
}

Source Source::parsed_as(json fields) const {
    take_text();
    return part(x_ledger->parsed.emplace_back(std::move(fields)), "");
}

void Source::report(std::string_view text, std::vector<std::string>& lines) const {
    std::string line = unicode::visible(
        fmt::format("{}: {}{}{}", x_title, x_path, x_path.empty() ? "" : ": ", text));
    if (x_ledger->lines.insert(line).second) {
        lines.push_back(std::move(line));
    }
}

void Source::note(std::string_view text) const {
    report(text, x_ledger->notes);
}

void Source::refuse(std::string_view text) const {
    report(text, x_ledger->errors);
    x_ledger->accounted.insert(x_value);
}

void Source::lose(conversion::LossKind kind, std::string_view text) const {
    std::vector<std::string> lines;
    report(text, x_ledger->takes_over ? lines : x_ledger->notes);
    for (std::string& line : lines) {
        x_ledger->losses.push_back({kind, std::move(line)});
    }
}

void Source::change(std::string_view text) const {
    if (exists()) {
        note(text);
        x_ledger->accounted.insert(x_value);
    }
}

void Source::drop(std::string_view why) const {
    if (exists()) {
        change(fmt::format("left out: {}", why));
    }
}

void Source::drop_with_loss(conversion::LossKind kind, std::string_view why) const {
    if (exists()) {
        lose(kind, fmt::format("left out: {}", why));
        x_ledger->accounted.insert(x_value);
    }
}

void Source::drop_if_unused(std::string_view why) const {
    if (!x_ledger->opened.contains(x_value) && !x_ledger->accounted.contains(x_value)) {
        drop(why);
    }
}

void Source::note_the_rest() const {
    if (x_ledger->accounted.contains(x_value)) {
        return;
    }
    if (!x_ledger->opened.contains(x_value)) {
        drop("it has no counterpart in the result");
        return;
    }
    for (const std::string& key : keys()) {
        (*this)[key].note_the_rest();
    }
    for (const Source& item : items()) {
        item.note_the_rest();
    }
}

json& place_at(json& object, Source::Path path) {
    json* place = &object;
    for (const std::string_view step : path) {
        place = &(*place)[std::string(step)];
    }
    return *place;
}

bool starts_with_any(std::string_view text, std::initializer_list<std::string_view> prefixes) {
    return std::ranges::any_of(prefixes, [text](auto prefix) { return text.starts_with(prefix); });
}

}  // namespace millrace::kube_operator::strimzi
