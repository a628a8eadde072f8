#include "broker/tier/format/head.h"

#include <nlohmann/json.hpp>

#include "lib/base/json.h"
#include "lib/base/json_path.h"

namespace millrace::broker::bucket {
namespace {

constexpr std::int64_t kHeadVersion = 1;

// Reads the fields of an object, and remembers whether one was missing or out of range.
class HeadFields {
 public:
    explicit HeadFields(const nlohmann::json& object) : x_object(object) {}

    bool ok() const { return x_is_ok; }
    const nlohmann::json& at(const char* name) const { return value_at(x_object, {name}); }
    std::int64_t number(const nlohmann::json& value, std::int64_t least, std::int64_t most) {
        const std::int64_t read = value.is_number_integer() ? value.get<std::int64_t>() : least - 1;
        x_is_ok &= read >= least && read <= most;
        return read;
    }
    std::int64_t count(const char* name) { return number(at(name), 0, INT64_MAX); }
    std::string text(const char* name) {
        x_is_ok &= at(name).is_string();
        return x_is_ok ? at(name).get<std::string>() : "";
    }
    Stamp stamp(const char* name) {
        const std::string stored = text(name);
        const auto stamp = stored.empty() ? Stamp() : Stamp::parse(stored);
        x_is_ok &= stamp.has_value();
        return stamp.value_or(Stamp());
    }

 private:
    const nlohmann::json& x_object;
    bool x_is_ok = true;
};

std::string text_of(const Stamp& stamp) {
    return stamp == Stamp() ? "" : stamp.to_string();
}

}  // namespace

log::RemoteFigures figures_of(const Lineage& lineage) {
    return {lineage.start, lineage.end(), lineage.epochs.latest(), lineage.bytes(),
            lineage.segment_count()};
}

Bytes encode_head(const Head& head) {
    nlohmann::json stored;
    stored["version"] = kHeadVersion;
    stored["owner"] = text_of(head.owner);
    stored["committed"] = text_of(head.committed);
    stored["has_manifest"] = head.has_manifest;
    stored["url"] = head.url;
    stored["start"] = head.figures.start;
    stored["end"] = head.figures.end;
    stored["last_epoch"] = head.figures.last_epoch;
    stored["bytes"] = head.figures.bytes;
    stored["segments"] = head.figures.segments;
    stored["newest_ms"] = head.newest_millis;
    stored["lost_start"] = head.lost_start;
    stored["lost_end"] = head.lost_end;
    stored["returned"] = head.returned;
    if (head.unchecked.epoch >= 0) {
        stored["unchecked_epoch"] = head.unchecked.epoch;
        stored["unchecked_offset"] = head.unchecked.start_offset;
    }
    return to_bytes(stored.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace));
}

Result<Head> decode_head(BytesView bytes) {
    const nlohmann::json stored =
        TRY(with_context("it is not JSON", read_json(as_text(bytes)), Errc::malformed));
    HeadFields fields(stored);
    if (fields.count("version") > kHeadVersion) {
        return fail(Errc::unsupported, "a later release has written it; run that release");
    }
    Head head{.owner = fields.stamp("owner"),
              .committed = fields.stamp("committed"),
              .has_manifest = fields.at("has_manifest") == true,
              .url = fields.text("url"),
              .figures = {fields.count("start"), fields.count("end"),
                          static_cast<std::int32_t>(
                              fields.number(fields.at("last_epoch"), -1, INT32_MAX)),
                          static_cast<std::uint64_t>(fields.count("bytes")),
                          static_cast<std::uint64_t>(fields.count("segments"))},
              .newest_millis = fields.count("newest_ms"),
              .lost_start = fields.count("lost_start"),
              .lost_end = fields.count("lost_end")};
    for (const nlohmann::json& id : fields.at("returned")) {
        head.returned.insert(static_cast<std::int32_t>(fields.number(id, 0, INT32_MAX)));
    }
    if (const nlohmann::json& epoch = fields.at("unchecked_epoch"); !epoch.is_null()) {
        head.unchecked.epoch = static_cast<std::int32_t>(fields.number(epoch, 0, INT32_MAX));
        head.unchecked.start_offset = fields.count("unchecked_offset");
    }
    if (!fields.ok() || !fields.at("has_manifest").is_boolean() ||
        !fields.at("returned").is_array()) {
        return fail(Errc::malformed, "a field is missing or has a wrong value");
    }
    return head;
}

}  // namespace millrace::broker::bucket
