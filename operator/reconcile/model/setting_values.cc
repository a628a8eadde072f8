#include "operator/reconcile/model/setting_values.h"

#include "lib/base/java_values.h"

namespace millrace::kube_operator::reconcile {

bool is_same_value(SettingType type, std::string_view one, std::string_view other) {
    if (java::trim(one) == java::trim(other)) {
        return true;
    }
    const auto agree = [&](auto parse) { return parse(one) && parse(one) == parse(other); };
    switch (type) {
        case SettingType::boolean:
            return agree(java::parse_boolean);
        case SettingType::int16:
        case SettingType::int32:
        case SettingType::int64:
            return agree(java::parse_int64);
        case SettingType::real:
            return agree(java::parse_double);
        case SettingType::list:
            return java::parse_list(one) == java::parse_list(other);
        case SettingType::unknown:
        case SettingType::text:
        case SettingType::class_name:
        case SettingType::password:
            break;
    }
    return false;
}

}  // namespace millrace::kube_operator::reconcile
