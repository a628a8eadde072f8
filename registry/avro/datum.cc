#include "registry/avro/datum.h"

#include <utility>

#include "lib/base/text.h"
#include "registry/avro/parser.h"
#include "registry/schema/value_text.h"

namespace millrace::registry {
namespace {

// How an integer stands for a time.
struct TimeType {
    enum class Form : std::uint8_t { date, time, local, instant };

    std::string_view logical_type;
    std::string_view connect_name;  // Debezium marks its times only with this property
    Form form;
    std::int64_t per_second;
};

constexpr std::int64_t kDay = 86'400;
constexpr TimeType kTimeTypes[] = {
    {"date", "io.debezium.time.Date", TimeType::Form::date, 1},
    {"time-millis", "io.debezium.time.Time", TimeType::Form::time, 1'000},
    {"time-micros", "io.debezium.time.MicroTime", TimeType::Form::time, 1'000'000},
    {"timestamp-millis", "", TimeType::Form::instant, 1'000},
    {"timestamp-micros", "", TimeType::Form::instant, 1'000'000},
    {"timestamp-nanos", "", TimeType::Form::instant, kNanosPerSecond},
    {"local-timestamp-millis", "io.debezium.time.Timestamp", TimeType::Form::local, 1'000},
    {"local-timestamp-micros", "io.debezium.time.MicroTimestamp", TimeType::Form::local, 1'000'000},
    {"local-timestamp-nanos", "io.debezium.time.NanoTimestamp", TimeType::Form::local,
     kNanosPerSecond},
};

std::optional<std::string> time_text(const TimeType& type, std::int64_t number) {
    using enum TimeType::Form;
    constexpr std::size_t kDateLength = 10;
    if (type.form == date) {
        const auto text =
            std::in_range<std::int32_t>(number) ? date_time_text(number * kDay, 0) : std::nullopt;
        return text ? std::optional(text->substr(0, kDateLength)) : std::nullopt;
    }
    const std::int64_t rest = number % type.per_second;
    const std::int64_t seconds = number / type.per_second - (rest < 0 ? 1 : 0);
    const std::int64_t fraction = rest < 0 ? rest + type.per_second : rest;
    const auto text = date_time_text(seconds, fraction * (kNanosPerSecond / type.per_second));
    if (!text || (type.form == time && (seconds < 0 || seconds >= kDay))) {
        return std::nullopt;
    }
    return type.form == time ? text->substr(kDateLength + 1)
                             : *text + (type.form == instant ? "Z" : "");
}

const TimeType* time_type_of(const avro::Type& type) {
    const std::string_view logical = property_text(type, "logicalType");
    const std::string_view connect = property_text(type, "connect.name");
    for (const TimeType& known : kTimeTypes) {
        if (logical == known.logical_type || (!connect.empty() && connect == known.connect_name)) {
            return &known;
        }
    }
    return nullptr;
}

class AvroCodec final : public Codec {
 public:
    explicit AvroCodec(avro::Model model) : x_model(std::move(model)) {}

    Result<std::string> decode(std::string_view payload, const MessageIndexes&,
                               const DecodeOptions& options) const override {
        return avro::read_datum(*x_model.root, payload, options);
    }
    Result<std::string> encode(std::string_view json, const EncodeOptions& options) const override {
        return avro::write_datum(*x_model.root, json, options);
    }
    std::string type_name(const MessageIndexes&, std::string_view) const override {
        return x_model.root->is_named() ? x_model.root->name.full() : "";
    }

 private:
    avro::Model x_model;
};

}  // namespace

std::string_view avro::property_text(const Type& type, std::string_view name) {
    const OrderedJson* const value = type.json == nullptr ? nullptr : type.json->find(name);
    return value == nullptr ? std::string_view() : value->text;
}

std::string avro::readable_integer(const Type& type, std::int64_t number) {
    const TimeType* const known = time_type_of(type);
    const auto text = known != nullptr ? time_text(*known, number) : std::nullopt;
    return text ? '"' + *text + '"' : std::to_string(number);
}

std::optional<std::int64_t> avro::time_in(const Type& type, const std::string& text) {
    // By the form: what makes its text an instant.
    constexpr std::pair<const char*, const char*> kAround[] = {
        {"", "T00:00:00Z"}, {"1970-01-01T", "Z"}, {"", "Z"}, {"", ""}};
    const TimeType* const known = time_type_of(type);
    if (known == nullptr) {
        return std::nullopt;
    }
    const auto [before, after] = kAround[std::to_underlying(known->form)];
    const auto time = instant_in(before + text + after);
    const std::int64_t unit = kNanosPerSecond / known->per_second;
    std::int64_t number = 0;
    if (!time || time->nanos % unit != 0 ||
        __builtin_add_overflow(__int128_t{time->seconds} * known->per_second, time->nanos / unit,
                               &number)) {
        return std::nullopt;
    }
    return known->form == TimeType::Form::date ? number / kDay : number;
}

std::optional<std::int32_t> avro::decimal_scale(const Type& type) {
    const std::string_view given = property_text(type, "scale").substr(0, 16);
    const auto scale = parse_integer<std::int32_t>(given.empty() ? "0" : given);
    return property_text(type, "logicalType") == "decimal" ? scale : std::nullopt;
}

std::string avro::branch_name(const Type& type) {
    return type.is_named() ? type.name.full() : std::string(word_of(type.kind));
}

Result<std::shared_ptr<const Codec>> make_avro_codec(std::string_view text,
                                                     std::span<const Referenced> references) {
    return std::make_shared<const AvroCodec>(
        TRY(avro::parse_model(text, references, avro::Origin::stored)));
}

}  // namespace millrace::registry
