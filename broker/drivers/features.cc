#include "broker/drivers/features.h"

#include <utility>

namespace millrace::broker::api {

void Features::add(FeatureUser user) {
    x_users.push_back(std::move(user));
}

void Features::set(const kafka::FeatureLevels& levels, const kafka::FeatureLevels& lowered_from,
                   std::int64_t epoch) {
    const kafka::FeatureLevels before = std::exchange(x_levels, levels);
    x_lowered_from = lowered_from;
    x_epoch = epoch;
    for (const FeatureUser& user : x_users) {
        if (user.on_level && before.of(user.feature) != levels.of(user.feature)) {
            user.on_level();
        }
    }
}

kafka::Dependents Features::survey(kafka::Feature feature) const {
    kafka::Dependents dependents;
    for (const FeatureUser& user : x_users) {
        if (user.feature != feature) {
            continue;
        }
        if (user.clean_up && is_being_lowered(feature)) {
            user.clean_up();
        }
        if (user.report) {
            user.report(dependents);
        }
    }
    return dependents;
}

}  // namespace millrace::broker::api
