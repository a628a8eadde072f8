#include "broker/metadata/history_records.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "lib/base/json.h"

namespace millrace::broker::controller {
namespace {

constexpr std::int64_t kHistoryVersion = 1;
// Numbers are raised by large steps, which must not overflow.
constexpr std::int64_t kStoredEpochMax = INT32_MAX - 1'000'000;
constexpr std::int64_t kStoredNumberMax = INT64_MAX / 4 * 3;

Result<std::int64_t> bounded(const nlohmann::json& json, std::string_view name, std::int64_t most) {
    if (!json.is_number_unsigned() ||
        json.get<std::uint64_t>() > static_cast<std::uint64_t>(most)) {
        return fail(Errc::malformed, fmt::format("{} is not a number from 0 to {}", name, most));
    }
    return json.get<std::int64_t>();
}

Result<std::int64_t> number_at(const nlohmann::json& json, const char* name,
                               std::int64_t most = kStoredNumberMax) {
    const auto found = json.find(name);
    return bounded(found == json.end() ? nlohmann::json() : *found, name, most);
}

Result<std::int32_t> epoch_at(const nlohmann::json& json, const char* name) {
    return static_cast<std::int32_t>(TRY(number_at(json, name, kStoredEpochMax)));
}

Result<nlohmann::json> read_versioned(BytesView bytes) {
    nlohmann::json json = TRY(read_json(as_text(bytes)));
    if (const std::int64_t version = TRY(number_at(json, "version")); version != kHistoryVersion) {
        return fail(version == 0 ? Errc::malformed : Errc::unsupported,
                    fmt::format("this release does not support version {}", version));
    }
    return json;
}

}  // namespace

Bytes encode(const HistoryRecord& record) {
    nlohmann::json json;
    json["version"] = kHistoryVersion;
    json["restores"] = record.restores;
    json["leader_epoch_floor"] = record.floors.leader_epoch;
    json["waiting_epoch"] = record.floors.waiting_epoch;
    json["controller_epoch"] = record.floors.controller_epoch;
    json["forgotten"] = record.forgotten;
    json["writes"] = nlohmann::json::array();
    for (const auto& [broker_id, write] : record.writes) {
        json["writes"].push_back({{"broker", broker_id}, {"write", write}});
        if (const auto stored = record.stored.find(broker_id); stored != record.stored.end()) {
            json["writes"].back()["stored"] = stored->second;
        }
    }
    return to_bytes(json.dump());
}

Result<HistoryRecord> decode_history(BytesView bytes) {
    const nlohmann::json json = TRY(read_versioned(bytes));
    HistoryRecord record;
    record.restores = TRY(number_at(json, "restores"));
    record.floors.leader_epoch = TRY(epoch_at(json, "leader_epoch_floor"));
    record.floors.waiting_epoch = TRY(epoch_at(json, "waiting_epoch"));
    record.floors.controller_epoch = TRY(epoch_at(json, "controller_epoch"));
    record.forgotten = TRY(number_at(json, "forgotten"));
    const auto writes = json.find("writes");
    if (writes == json.end() || !writes->is_array()) {
        return fail(Errc::malformed, "writes is not a list");
    }
    for (const nlohmann::json& entry : *writes) {
        const auto broker_id =
            static_cast<std::int32_t>(TRY(number_at(entry, "broker", INT32_MAX)));
        record.writes[broker_id] = TRY(number_at(entry, "write"));
        if (const auto stored = entry.find("stored"); stored != entry.end()) {
            for (const nlohmann::json& write : *stored) {
                record.stored[broker_id].push_back(TRY(bounded(write, "stored", kStoredNumberMax)));
            }
        }
    }
    return record;
}

Bytes encode(const BrokerMemory& memory) {
    nlohmann::json json;
    json["version"] = kHistoryVersion;
    json["cluster_id"] = memory.cluster_id;
    json["broker"] = memory.broker_id;
    json["write"] = memory.write;
    json["restores"] = memory.restores;
    json["controller_epoch"] = memory.highest.controller_epoch;
    json["leader_epoch"] = memory.highest.leader_epoch;
    json["next_producer_id"] = memory.highest.next_producer_id;
    if (memory.levels.epoch > 0) {
        json["features"] = json_or_null(as_text(encode(memory.levels)));
    }
    return to_bytes(json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n");
}

Result<BrokerMemory> decode_memory(BytesView bytes) {
    const nlohmann::json json = TRY(read_versioned(bytes));
    const auto cluster_id = json.find("cluster_id");
    if (cluster_id == json.end() || !cluster_id->is_string()) {
        return fail(Errc::malformed, "cluster_id is not a string");
    }
    BrokerMemory memory{.cluster_id = cluster_id->get<std::string>()};
    memory.broker_id = static_cast<std::int32_t>(TRY(number_at(json, "broker", INT32_MAX)));
    memory.write = TRY(number_at(json, "write"));
    memory.restores = TRY(number_at(json, "restores"));
    memory.highest.controller_epoch = TRY(epoch_at(json, "controller_epoch"));
    memory.highest.leader_epoch = TRY(epoch_at(json, "leader_epoch"));
    memory.highest.next_producer_id = TRY(number_at(json, "next_producer_id"));
    if (const auto levels = json.find("features"); levels != json.end()) {
        memory.levels = TRY(decode_levels(to_bytes(levels->dump())));
    }
    return memory;
}

}  // namespace millrace::broker::controller
