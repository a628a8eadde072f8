// Where the value of a setting goes: a field of BrokerSettings or of what it is made of.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "broker/settings/broker_settings.h"
#include "lib/base/java_values.h"

namespace millrace::broker::settings {

// Takes a value that has passed the checks, in its usual spelling. One of both for a setting that is read, none for others.
struct Into {
    void (*broker)(BrokerSettings&, std::string_view) = nullptr;
    void (*topic)(TopicSettings&, std::string_view) = nullptr;
};

template <class Field>
Field field_from(std::string_view text, std::int64_t unit_ms) {
    if constexpr (std::is_same_v<Field, std::string>) {
        return std::string(text);
    } else if constexpr (std::is_same_v<Field, std::vector<std::string>>) {
        return java::list_elements(text);
    } else if constexpr (std::is_same_v<Field, bool>) {
        return text == "true";
    } else if constexpr (std::is_same_v<Field, double>) {
        return java::parse_double(text).value_or(0);
    } else {
        const std::int64_t number = java::parse_int64(text).value_or(0);
        if constexpr (std::is_same_v<Field, Duration>) {
            return std::chrono::milliseconds(
                std::clamp<std::int64_t>(number, 0, kCenturyMs / unit_ms) * unit_ms);
        } else if constexpr (std::is_unsigned_v<Field>) {
            return static_cast<Field>(std::max<std::int64_t>(number, 0));
        } else {
            return static_cast<Field>(unit_ms == 0 ? number : std::min(number, kCenturyMs));
        }
    }
}

template <class>
struct MemberOf;
template <class Owner, class Field>
struct MemberOf<Field Owner::*> {
    using OwnerType = Owner;
    using FieldType = Field;
};
template <class Field>
struct Plain {
    using Type = Field;
};
template <class Field>
struct Plain<std::optional<Field>> {
    using Type = Field;
};

template <class Owner>
Owner& part_of(BrokerSettings& settings) {
    if constexpr (std::is_same_v<Owner, BrokerSettings>) {
        return settings;
    } else if constexpr (std::is_same_v<Owner, group::CoordinatorConfig>) {
        return settings.groups;
    } else if constexpr (std::is_same_v<Owner, log::CleanerConfig>) {
        return settings.cleaner;
    } else if constexpr (std::is_same_v<Owner, TierSettings>) {
        return settings.tier;
    } else if constexpr (std::is_same_v<Owner, BackupSettings>) {
        return settings.backup;
    } else if constexpr (std::is_same_v<Owner, journal::Options>) {
        return settings.journal;
    } else {
        static_assert(std::is_same_v<Owner, group::MembershipConfig>);
        return settings.groups.membership;
    }
}

// unit_ms: 0 for what is no time, else the milliseconds in one unit of the setting.
template <auto Member, std::int64_t UnitMs>
constexpr Into into_field() {
    using Owner = MemberOf<decltype(Member)>::OwnerType;
    using Field = Plain<typename MemberOf<decltype(Member)>::FieldType>::Type;
    if constexpr (std::is_same_v<Owner, TopicSettings>) {
        return {.topic = [](TopicSettings& topic, std::string_view text) {
            topic.*Member = field_from<Field>(text, UnitMs);
        }};
    } else if constexpr (std::is_same_v<Owner, log::LogConfig>) {
        return {.topic = [](TopicSettings& topic, std::string_view text) {
            topic.log.*Member = field_from<Field>(text, UnitMs);
        }};
    } else {
        return {.broker = [](BrokerSettings& broker, std::string_view text) {
            part_of<Owner>(broker).*Member = field_from<Field>(text, UnitMs);
        }};
    }
}

template <auto Member>
inline constexpr Into into = into_field<Member, 0>();
// Times that are added to a clock.
template <auto Member>
inline constexpr Into into_millis = into_field<Member, 1>();
template <auto Member>
inline constexpr Into into_seconds = into_field<Member, 1'000>();
template <auto Member>
inline constexpr Into into_minutes = into_field<Member, 60'000>();

}  // namespace millrace::broker::settings
