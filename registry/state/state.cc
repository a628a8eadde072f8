#include "registry/state/state.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/check.h"
#include "lib/base/collections.h"
#include "registry/state/subject.h"

namespace millrace::registry {
namespace {

std::pair<std::string, std::int32_t> target_of(std::string_view subject,
                                               const Reference& reference) {
    return {qualified(context_of(subject), reference.subject), reference.version};
}

}  // namespace

Status State::apply(std::string_view key, std::optional<std::string_view> value) {
    const Key read = TRY(Key::read(key));
    if (read.type == KeyType::other) {
        return {};
    }
    if (read.type != KeyType::context && read.type != KeyType::noop) {
        note_spelling(read, key, !value);
    }
    return read.type == KeyType::schema ? apply_schema(read, value) : apply_other(read, value);
}

void State::take_aborted(std::string_view key, std::optional<std::string_view> value) {
    const auto read = Key::read(key);
    if (read && read->type == KeyType::schema && value) {
        if (const auto schema = SchemaValue::read(*value)) {
            x_marks.take_id(context_of(read->subject), schema->id);
        }
    }
}

void State::note_spelling(const Key& key, std::string_view text, bool is_tombstone) {
    const std::string ours = key.to_string();
    if (ours == text) {
        return;
    }
    auto& spellings = x_foreign_keys[ours];
    if (!is_tombstone) {
        spellings.emplace(text);
        return;
    }
    spellings.erase(std::string(text));
    if (spellings.empty()) {
        x_foreign_keys.erase(ours);
    }
}

Status State::apply_schema(const Key& key, std::optional<std::string_view> text) {
    if (auto* const cleared = find_value(x_cleared, key.subject)) {
        cleared->erase(key.version);
    }
    if (!text) {
        remove_version(key.subject, key.version);
        return {};
    }
    const std::string_view context = context_of(key.subject);
    // A record of ours with the same key would let compaction destroy this one.
    const auto ignore = [&](const Error& error) {
        std::int32_t& last = x_last_ignored[key.subject];
        last = std::max(last, key.version);
        return fail(error);
    };
    auto read = SchemaValue::read(*text);
    if (!read) {
        x_marks.take_id(context, SchemaValue::scan_for_id(*text));
        return ignore(read.error());
    }
    SchemaValue value = *std::move(read);
    x_marks.take_id(context, value.id);
    const Identified* const known = by_id(context, value.id);
    if (known != nullptr && known->content->text != value.content.text) {
        return ignore(
            {Errc::conflict, fmt::format("the id {} already has another schema", value.id)});
    }
    remove_version(key.subject, key.version);
    add_version(key, std::move(value));
    return {};
}

Status State::apply_other(const Key& key, std::optional<std::string_view> text) {
    auto& settings = key.type == KeyType::config ? x_configs : x_modes;
    const bool is_setting = key.type == KeyType::config || key.type == KeyType::mode;
    if (!text && is_setting) {
        settings.erase(key.subject);
    }
    if (text && key.type == KeyType::noop && key.subject.starts_with(kDeletedSubject)) {
        x_marks.take_fingerprint(key.subject, *text);
    }
    if (!text || (key.type == KeyType::noop && !key.subject.starts_with(kMarkSubject))) {
        return {};
    }
    OrderedJson value = TRY(with_context("the value", read_object(*text)));
    if (is_setting) {
        settings[key.subject] = std::move(value);
    } else if (key.type == KeyType::noop) {
        x_marks.take_mark(std::string_view(key.subject).substr(kMarkSubject.size()),
                          number_in(value, "highestId").value_or(0));
    } else if (key.type == KeyType::clear_subject) {
        clear_deleted(key.subject);
    } else if (key.type == KeyType::context) {
        if (const std::string* const name = text_in(value, "context")) {
            x_contexts.try_emplace(name->starts_with('.') ? *name : "." + *name);
        }
    } else if (Versions* const versions = find_value(x_subjects, key.subject)) {
        const std::int32_t last = number_in(value, "version").value_or(0);
        for (Version& version : *versions) {
            if (version.number <= last) {
                version.is_deleted = true;
                x_marks.take_deleted(context_of(key.subject), version.id, *version.content);
            }
        }
    }
    return {};
}

void State::add_version(const Key& key, SchemaValue value) {
    auto& [subject, versions] = *x_subjects.try_emplace(key.subject).first;
    auto& [context, ids] = *x_contexts.try_emplace(std::string(context_of(subject))).first;
    Identified& identified = ids[value.id];
    if (!identified.content) {
        auto content = std::make_shared<StoredContent>();
        static_cast<Content&>(*content) = std::move(value.content);
        const Guid digest = content->digest();
        content->guid = value.guid.value_or(digest);
        x_guids.emplace(digest, &identified);
        if (content->guid != digest) {
            x_guids.emplace(content->guid, &identified);
        }
        identified = {.context = context, .id = value.id, .content = std::move(content)};
    }
    if (value.is_deleted) {
        x_marks.take_deleted(context, value.id, *identified.content);
    }
    const VersionName name{subject, key.version};
    identified.uses.push_back(name);
    for (const Reference& reference : identified.content->references) {
        x_referrers[target_of(subject, reference)].insert(name);
    }
    value.others.shrink_to_fit();
    versions.insert(
        std::ranges::lower_bound(versions, key.version, {}, &Version::number),
        {key.version, value.id, value.is_deleted, identified.content, std::move(value.others)});
}

void State::remove_version(const std::string& subject, std::int32_t number) {
    const Version* const old = version(subject, number);
    if (old == nullptr) {
        return;
    }
    const VersionName name{subject, number};
    for (const Reference& reference : old->content->references) {
        const auto found = x_referrers.find(target_of(subject, reference));
        if (found != x_referrers.end() && found->second.erase(name) > 0 && found->second.empty()) {
            x_referrers.erase(found);
        }
    }
    Ids& ids = x_contexts.find(context_of(subject))->second;
    Identified& identified = ids.at(old->id);
    std::erase(identified.uses, name);
    if (identified.uses.empty()) {
        for (const Guid& guid : {old->content->guid, old->content->digest()}) {
            for (auto [at, end] = x_guids.equal_range(guid); at != end;) {
                at = at->second == &identified ? x_guids.erase(at) : std::next(at);
            }
        }
        ids.erase(old->id);
    }
    Versions& versions = x_subjects.at(subject);
    versions.erase(versions.begin() + (old - versions.data()));
    if (versions.empty()) {
        x_subjects.erase(subject);
    }
}

void State::clear_deleted(const std::string& subject) {
    const bool is_context = name_in_context(subject).empty();
    std::vector<std::pair<std::string, std::int32_t>> doomed;
    for (auto at = x_subjects.lower_bound(subject); at != x_subjects.end(); ++at) {
        if (is_context ? !at->first.starts_with(subject) : at->first != subject) {
            break;
        }
        for (const Version& version : at->second) {
            if (version.is_deleted && context_of(at->first) == context_of(subject)) {
                doomed.emplace_back(at->first, version.number);
            }
        }
    }
    for (const auto& [name, number] : doomed) {
        remove_version(name, number);
        x_cleared[name].insert(number);
    }
}

const Versions* State::versions(std::string_view subject) const {
    return find_value(x_subjects, subject);
}

const Version* State::version(std::string_view subject, std::int32_t number) const {
    const Versions* const all = versions(subject);
    if (all == nullptr) {
        return nullptr;
    }
    const auto found = std::ranges::lower_bound(*all, number, {}, &Version::number);
    return found != all->end() && found->number == number ? &*found : nullptr;
}

const Identified* State::by_id(std::string_view context, std::int32_t id) const {
    const Ids* const ids = find_value(x_contexts, context);
    return ids == nullptr ? nullptr : find_value(*ids, id);
}

const Identified* State::by_content(std::string_view context, const Content& content) const {
    for (auto [at, end] = x_guids.equal_range(content.digest()); at != end; ++at) {
        const Content& stored = *at->second->content;
        if (at->second->context == context && stored == content) {
            return at->second;
        }
    }
    return nullptr;
}

std::vector<const Identified*> State::by_guid(const Guid& guid) const {
    std::vector<const Identified*> found;
    for (auto [at, end] = x_guids.equal_range(guid); at != end; ++at) {
        found.push_back(at->second);
    }
    return found;
}

// Another registry may have stored the version -1, which stands for the latest one.
std::vector<VersionName> State::referrers(const std::string& subject, std::int32_t number) const {
    auto names = value_or(x_referrers, std::pair(subject, number), {});
    const auto* const floating = find_value(x_referrers, std::pair(subject, -1));
    if (const Versions* const all = floating == nullptr ? nullptr : versions(subject)) {
        auto live = std::ranges::find(all->rbegin(), all->rend(), false, &Version::is_deleted);
        if (number == (live == all->rend() ? all->back() : *live).number) {
            names.insert(floating->begin(), floating->end());
        }
    }
    return to_vector<VersionName>(names);
}

const OrderedJson* State::setting(KeyType type, std::string_view subject) const {
    return find_value(type == KeyType::config ? x_configs : x_modes, subject);
}

void State::add_tombstones(const Key& key, std::vector<Record>& records) const {
    const std::string ours = key.to_string();
    for (const std::string& spelling : value_or(x_foreign_keys, ours, {})) {
        records.push_back({spelling, std::nullopt});
    }
    records.push_back({ours, std::nullopt});
}

void State::add_cleared(const std::string& subject, std::vector<Record>& records) const {
    for (const std::int32_t number : value_or(x_cleared, subject, {})) {
        add_tombstones({KeyType::schema, subject, number}, records);
    }
}

void State::check_invariants() const {
    std::size_t count = 0;
    for (const auto& [subject, all] : x_subjects) {
        CHECK(!all.empty() && std::ranges::is_sorted(all, {}, &Version::number));
        count += all.size();
    }
    for (const auto& [context, ids] : x_contexts) {
        const auto next = x_marks.next(context);
        for (const auto& [id, identified] : ids) {
            CHECK(!identified.uses.empty() && (!next || id < *next));
            CHECK(by_content(context, *identified.content) != nullptr);
            for (const VersionName& use : identified.uses) {
                const Version* const user = version(use.subject, use.number);
                CHECK(user != nullptr && user->id == id && user->content == identified.content);
                --count;
            }
        }
    }
    CHECK(count == 0);
    for (const auto& [guid, identified] : x_guids) {
        CHECK(by_id(identified->context, identified->id) == identified);
    }
    for (const auto& [target, names] : x_referrers) {
        for (const VersionName& name : names) {
            CHECK(version(name.subject, name.number) != nullptr);
        }
    }
}

}  // namespace millrace::registry
