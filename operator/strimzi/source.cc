#include "operator/strimzi/source.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

namespace millrace::kube_operator::strimzi {

using nlohmann::json;

Source Source::part(json* value, const std::string& step) const {
    Source inner = *this;
    inner.x_value = value;
    inner.x_path += step;
    return inner;
}

Source Source::operator[](const std::string& name) const {
    const bool is_there = exists() && x_value->is_object() && x_value->contains(name);
    return part(is_there ? &(*x_value)[name] : nullptr, x_path.empty() ? name : "." + name);
}

std::vector<Source> Source::items() const {
    std::vector<Source> all;
    for (std::size_t i = 0; exists() && x_value->is_array() && i < x_value->size(); ++i) {
        all.push_back(part(&(*x_value)[i], fmt::format("[{}]", i)));
    }
    return all;
}

std::vector<std::string> Source::keys() const {
    std::vector<std::string> all;
    if (exists() && x_value->is_object()) {
        for (const auto& [key, value] : x_value->items()) {
            all.push_back(key);
        }
    }
    return all;
}

bool Source::exists() const {
    return x_value != nullptr && !x_value->is_null();
}

std::string Source::text() const {
    if (!exists() || x_value->is_structured()) {
        return "";
    }
    return x_value->is_string() ? x_value->get<std::string>() : x_value->dump();
}

json Source::take() const {
    return exists() ? std::exchange(*x_value, nullptr) : json();
}

std::string Source::take_text() const {
    std::string found = text();
    if (exists() && !x_value->is_structured()) {
        take();
    }
    return found;
}

void Source::move_to(json& object, std::initializer_list<const char*> path) const {
    if (!exists()) {
        return;
    }
    json* place = &object;
    for (const char* step : path) {
        place = &(*place)[step];
    }
    *place = take();
}

void Source::note(std::string_view what) const {
    x_notes->push_back(
        fmt::format("{}: {}{}{}", x_title, x_path, x_path.empty() ? "" : ": ", what));
}

void Source::drop(std::string_view why) const {
    if (exists()) {
        note(fmt::format("left out: {}", why));
        take();
    }
}

namespace {

// Whether something below the value was taken out.
bool is_touched(const json& value) {
    return value.is_null() ||
           (value.is_structured() && std::any_of(value.begin(), value.end(), is_touched));
}

}  // namespace

void Source::note_the_rest() const {
    if (!exists() || x_value->empty()) {
        return;
    }
    if (!is_touched(*x_value)) {
        note("left out");
        return;
    }
    for (const std::string& key : keys()) {
        (*this)[key].note_the_rest();
    }
    for (const Source& item : items()) {
        item.note_the_rest();
    }
}

}  // namespace millrace::kube_operator::strimzi
