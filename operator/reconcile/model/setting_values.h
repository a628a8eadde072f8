// Compares values of settings as Kafka reads them.
#pragma once

#include <cstdint>
#include <string_view>

namespace millrace::kube_operator::reconcile {

// The types of settings, with the numbers that DescribeConfigs gives them.
enum class SettingType : std::int8_t {
    unknown,
    boolean,
    text,
    int32,
    int16,
    int64,
    real,
    list,
    class_name,
    password
};

// Whether brokers keep the values of this type out of DescribeConfigs.
inline bool is_hidden(SettingType type) {
    return type == SettingType::unknown || type == SettingType::password;
}

// Whether both texts are the same value, such as "compact, delete" and "compact,delete", or "1"
// and "1.0". A text that is not valid for the type equals only itself.
bool is_same_value(SettingType type, std::string_view one, std::string_view other);

}  // namespace millrace::kube_operator::reconcile
