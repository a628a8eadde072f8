#include "broker/metadata/feature_records.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "broker/metadata/zk_paths.h"
#include "lib/base/collections.h"
#include "lib/base/java_values.h"
#include "lib/base/json.h"
#include "lib/base/json_path.h"

namespace millrace::broker::controller {
namespace {

using kafka::Dependents;

constexpr std::int64_t kLevelsVersion = 1;
constexpr std::array<std::pair<const char*, Dependents::List Dependents::*>, 4> kDependentLists{{
    {"clients", &Dependents::clients},
    {"state", &Dependents::state},
    {"unknown", &Dependents::unknown},
    {"leftovers", &Dependents::leftovers},
}};

Bytes json_bytes(const nlohmann::json& json) {
    return to_bytes(json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace));
}

// Returns -1 for anything but an integer.
std::int64_t integer_of(const nlohmann::json& json) {
    return json.is_number_integer() ? json.get<std::int64_t>() : -1;
}

nlohmann::json levels_json(const kafka::FeatureLevels& levels) {
    nlohmann::json json = nlohmann::json::object();
    for (const kafka::FeatureInfo& info : kafka::kFeatures) {
        if (levels.of(info.feature) > 0) {
            json[std::string(info.name)] = levels.of(info.feature);
        }
    }
    return json;
}

Result<kafka::FeatureLevels> levels_in(const nlohmann::json& record, std::string_view field) {
    const nlohmann::json& json = value_at(record, {field});
    if (!json.is_object()) {
        return fail(Errc::malformed, fmt::format("\"{}\" is not an object", field));
    }
    kafka::FeatureLevels levels;
    for (const auto& [name, value] : json.items()) {
        const std::int64_t level = integer_of(value);
        const auto feature = kafka::feature_named(name);
        if (level < 0) {
            return fail(Errc::malformed, fmt::format("{} has no level", name));
        }
        if (level > (feature ? kafka::info_of(*feature).max_level : 0)) {
            return fail(Errc::unsupported,
                        fmt::format("this release does not support {}={}", name, level));
        }
        if (feature) {
            levels.set(*feature, static_cast<std::int16_t>(level));
        }
    }
    return levels;
}

std::vector<std::int32_t> partitions_in(const nlohmann::json& json) {
    return to_vector<std::int32_t>(json, [](const nlohmann::json& number) {
        return static_cast<std::int32_t>(integer_of(number));
    });
}

}  // namespace

Bytes encode(const LevelsRecord& record) {
    nlohmann::json json;
    json["version"] = kLevelsVersion;
    json["epoch"] = record.epoch;
    json["levels"] = levels_json(record.levels);
    json["lowered_from"] = levels_json(record.lowered_from);
    return json_bytes(json);
}

Result<LevelsRecord> decode_levels(BytesView bytes) {
    const nlohmann::json json = TRY(read_json(as_text(bytes)));
    const std::int64_t version = integer_of(value_at(json, {"version"}));
    if (version > kLevelsVersion) {
        return fail(Errc::unsupported,
                    fmt::format("this release does not support version {} of the znode", version));
    }
    LevelsRecord record{.epoch = integer_of(value_at(json, {"epoch"}))};
    if (version < 1 || record.epoch < 1 || record.epoch > INT32_MAX) {
        return fail(Errc::malformed, R"("version" and "epoch" must be positive 32-bit integers)");
    }
    record.levels = TRY(levels_in(json, "levels"));
    record.lowered_from = TRY(levels_in(json, "lowered_from"));
    return record;
}

std::vector<zk::MultiOp> create_levels_ops(const LevelsRecord& record) {
    return {zk::CreateOp{std::string(paths::kLevels), encode(record), zk::open_acl(),
                         zk::CreateMode::persistent},
            zk::CreateOp{std::string(paths::kSurvey), encode_survey(0), zk::open_acl(),
                         zk::CreateMode::persistent}};
}

Bytes encode_survey(std::int64_t survey) {
    return to_bytes(std::to_string(survey));
}

std::int64_t decode_survey(BytesView text) {
    return java::parse_int64(as_text(text)).value_or(0);
}

Bytes encode(const FeatureReport& report) {
    nlohmann::json json;
    json["survey"] = report.survey;
    json["group_partitions"] = report.group_partitions;
    json["transaction_partitions"] = report.transaction_partitions;
    for (std::size_t i = 0; i < kafka::kFeatures.size(); ++i) {
        for (const auto& [name, member] : kDependentLists) {
            if (const Dependents::List& list = report.dependents.at(i).*member; list.count > 0) {
                nlohmann::json& entry = json[std::string(kafka::kFeatures.at(i).name)][name];
                entry["count"] = list.count;
                entry["first"] = list.kept;
            }
        }
    }
    return json_bytes(json);
}

Result<FeatureReport> decode_feature_report(BytesView bytes) {
    const nlohmann::json json = TRY(read_json(as_text(bytes)));
    FeatureReport report;
    report.survey = integer_of(value_at(json, {"survey"}));
    report.group_partitions = partitions_in(value_at(json, {"group_partitions"}));
    report.transaction_partitions = partitions_in(value_at(json, {"transaction_partitions"}));
    for (std::size_t i = 0; i < kafka::kFeatures.size(); ++i) {
        for (const auto& [name, member] : kDependentLists) {
            const auto& entry = value_at(value_at(json, {kafka::kFeatures.at(i).name}), {name});
            Dependents::List& list = report.dependents.at(i).*member;
            for (const nlohmann::json& phrase : value_at(entry, {"first"})) {
                list.add(phrase.is_string() ? phrase.get<std::string>() : std::string());
            }
            if (const auto count = integer_of(value_at(entry, {"count"}));
                std::cmp_greater(count, list.count)) {
                list.count = static_cast<std::size_t>(count);
            }
        }
    }
    return report;
}

}  // namespace millrace::broker::controller
