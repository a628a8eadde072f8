#include "cli/kafka/records/record_lines.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <list>

#include "cli/frame/terminal_json.h"
#include "lib/base/base64.h"
#include "lib/base/ordered_json.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"

namespace millrace::cli {
namespace {

using OptionalBytes = std::optional<BytesView>;

constexpr std::size_t kRecordJsonBytesMax = 64 << 20;
// A header has the first four. Those from "topic" on are not sent.
constexpr auto kRecordFields = std::to_array<std::string_view>(
    {"key", "key_base64", "value", "value_base64", "payload", "headers", "partition", "timestamp",
     "ts", "topic", "offset", "tstype", "broker", "transaction", "key_decoded", "value_decoded"});

void append_member(std::string& out, std::string_view name, OptionalBytes bytes,
                   std::string_view decoded = "") {
    const std::string_view data = bytes ? as_text(*bytes) : "";
    out += '"';
    out += name;
    if (!bytes) {
        out += "\":null";
    } else if (!data.contains('\0') && unicode::is_utf8(data)) {
        append_json_string(out += "\":", data);
    } else {
        out += "_base64\":\"" + to_base64(data) + '"';
    }
    if (!decoded.empty()) {
        out += fmt::format(R"(,"{}_decoded":{})", name, decoded);
    }
}

void append_record_json(std::string& out, const console::ShownRecord& shown) {
    const kafka::Record& record = shown.record;
    append_json_string(out += R"({"topic":)", shown.topic);
    out += fmt::format(R"(,"partition":{},"offset":{},"timestamp":{},)", shown.partition,
                       record.offset, record.timestamp);
    append_member(out, "key", record.key, shown.meaning.key.json);
    append_member(out += ',', "value", record.value, shown.meaning.value.json);
    out += R"(,"headers":[)";
    for (const kafka::RecordHeader& header : record.headers) {
        append_member(out += out.ends_with('[') ? "{" : ",{", "key", as_bytes(header.key));
        append_member(out += ',', "value", header.value);
        out += '}';
    }
    out += "]}";
}

void append_layout_field(std::string& out, char field, const console::ShownRecord& shown,
                         std::string_view null_text) {
    const kafka::Record& record = shown.record;
    const bool is_key = field == 'k' || field == 'K';
    const OptionalBytes& bytes = is_key ? record.key : record.value;
    if (field == 's' || field == 'v' || field == 'k') {
        const std::string_view decoded = (is_key ? shown.meaning.key : shown.meaning.value).json;
        out += !decoded.empty() ? decoded : bytes ? as_text(*bytes) : null_text;
    } else if (field == 'S' || field == 'V' || field == 'K') {
        out += std::to_string(bytes ? std::ssize(*bytes) : -1);
    } else if (field == 't') {
        out += shown.topic;
    } else if (field == 'h') {
        std::string_view comma;
        for (const auto& [name, value] : record.headers) {
            out += fmt::format("{}{}={}", std::exchange(comma, ","), name,
                               value.transform(as_text).value_or("NULL"));
        }
    } else {
        out += std::to_string(field == 'p'   ? shown.partition
                              : field == 'o' ? record.offset
                                             : record.timestamp);
    }
}

Status check_fields(const OrderedJson& object, std::span<const std::string_view> known) {
    for (const OrderedJson& member : object.children) {
        if (member.is_duplicate || std::ranges::count(known, member.key) == 0) {
            return fail(
                Errc::malformed,
                fmt::format(
                    "the field \"{}\" is {}; a record has key, value, headers, partition and timestamp. "
                    "Without --json, each line is sent as a value",
                    unicode::excerpt(member.key), member.is_duplicate ? "given twice" : "unknown"));
        }
    }
    return {};
}

// The message borrows from this and from the JSON.
class JsonRecord {
 public:
    explicit JsonRecord(const OrderedJson& json) : x_json(json) {}

    Status send_to(const JsonRecordReader::Send& send, std::uint64_t line) {
        if (!x_json.is_object()) {
            return fail(Errc::malformed,
                        R"(a record is an object, such as {"key":"a","value":"b"})");
        }
        TRY(check_fields(x_json, kRecordFields));
        // A tombstone deletes its key, so it is never guessed.
        if (count("value") + count("value_base64") + count("payload") != 1) {
            return fail(
                Errc::malformed,
                R"(a record needs one "value" or "value_base64"; a tombstone has "value":null)");
        }
        if (count("transaction") > 0 && x_json.find("transaction")->text == "aborted") {
            return fail(
                Errc::malformed,
                R"(the record was aborted; remove the line, or its field "transaction" to send it)");
        }
        kafka::Message message{.tag = static_cast<std::int64_t>(line)};
        message.key = TRY(member(x_json, "key"));
        message.value = TRY(member(x_json, count("payload") > 0 ? "payload" : "value"));
        message.timestamp = TRY(integer(count("timestamp") > 0 ? "timestamp" : "ts"));
        if (const auto partition = TRY(integer("partition")); partition >= 0) {
            message.partition = static_cast<std::size_t>(*partition);
        }
        if (const OrderedJson* const headers = given("headers")) {
            TRY(with_context("headers", read_headers(*headers, message.headers)));
        }
        return send(std::move(message), count("offset") > 0);
    }

 private:
    int count(std::string_view name) const { return x_json.find(name) != nullptr ? 1 : 0; }
    const OrderedJson* given(std::string_view name) const {
        const OrderedJson* const found = x_json.find(name);
        return found != nullptr && found->kind != OrderedJson::Kind::null ? found : nullptr;
    }

    Result<std::optional<std::int64_t>> integer(std::string_view name) const {
        const OrderedJson* const json = given(name);
        const auto number = parse_integer<std::int64_t>(json != nullptr ? json->text : "");
        if (json != nullptr && number.value_or(-2) < -1) {
            return fail(Errc::malformed,
                        fmt::format("\"{}\" must be an integer that is not negative", name));
        }
        return number;
    }

    Result<OptionalBytes> decoded(const OrderedJson& json) {
        auto bytes = json.is_string() ? from_base64(json.text) : std::nullopt;
        if (!bytes) {
            return fail(Errc::malformed, fmt::format("\"{}\" is not valid Base64", json.key));
        }
        return as_bytes(x_texts.emplace_back(std::move(*bytes)));
    }

    // The console's export wraps all bytes, also those of the key, in such an object.
    bool is_exported(const OrderedJson& part) const {
        constexpr auto kLabels = std::to_array<std::string_view>(
            {"text", "base64", "format", "type", "schema_id", "problem", "decoded"});
        const bool has_shape = count("offset") + count("key") + count("headers") == 3 &&
                               !x_json.find("key")->is_string();
        return has_shape && (part.find("text") != nullptr || part.find("base64") != nullptr) &&
               (part.find("type") == nullptr || part.find("schema_id") != nullptr) &&
               check_fields(part, kLabels);
    }

    Result<OptionalBytes> bytes_of(const OrderedJson& json) {
        if (json.kind == OrderedJson::Kind::null) {
            return std::nullopt;
        }
        if (json.is_string()) {
            return as_bytes(json.text);
        }
        if (is_exported(json)) {
            const OrderedJson* const text = json.find("text");
            return text != nullptr ? bytes_of(*text) : decoded(*json.find("base64"));
        }
        append_json(x_texts.emplace_back(), json);
        return as_bytes(x_texts.back());
    }

    Result<OptionalBytes> member(const OrderedJson& object, const std::string& name) {
        const OrderedJson* const plain = object.find(name);
        const OrderedJson* const encoded = object.find(name + "_base64");
        if (plain != nullptr && encoded != nullptr) {
            return fail(Errc::malformed, fmt::format(R"(give either "{0}" or "{0}_base64")", name));
        }
        return encoded != nullptr ? decoded(*encoded)
               : plain != nullptr ? bytes_of(*plain)
                                  : std::nullopt;
    }

    Status read_headers(const OrderedJson& list, std::vector<kafka::RecordHeader>& headers) {
        bool is_valid = list.is_object() || list.is_array();
        for (auto at = list.children.begin(); is_valid && at != list.children.end(); ++at) {
            if (list.is_object()) {
                is_valid = !at->is_duplicate;
                headers.push_back({at->key, TRY(bytes_of(*at))});
            } else if (at->is_string() && at + 1 != list.children.end()) {
                const std::string& name = (at++)->text;  // kcat alternates names and values
                headers.push_back({name, TRY(bytes_of(*at))});
            } else {
                const OptionalBytes name = TRY(member(*at, "key"));
                is_valid = name && check_fields(*at, std::span(kRecordFields).first(4));
                headers.push_back({as_text(name.value_or(BytesView())), TRY(member(*at, "value"))});
            }
        }
        return is_valid ? Status()
                        : fail(Errc::malformed, R"(write them as [{"key":"a","value":"b"}])");
    }

    const OrderedJson& x_json;
    std::list<std::string> x_texts;
};

}  // namespace

std::string without_escapes(std::string_view text) {
    std::string out;
    for (std::size_t at = 0; at < text.size(); ++at) {
        const char next = text[at] == '\\' && at + 1 < text.size() ? text[at + 1] : ' ';
        if (const auto known = std::string_view("nrt\\").find(next);
            known != std::string_view::npos) {
            out += "\n\r\t\\"[known];
            ++at;
        } else if (const auto code =
                       parse_integer<std::uint8_t>(next == 'x' ? text.substr(at + 2, 2) : "", 16)) {
            out += static_cast<char>(*code);
            at += 3;
        } else {
            out += text[at];
        }
    }
    return out;
}

Result<std::vector<RecordLayout::Piece>> RecordLayout::parse(std::string_view format) {
    if (format.find_first_of("%\\\n") == std::string_view::npos) {
        return fail(Errc::invalid_argument, R"(--format takes json, or fields as in '%k %s\n')");
    }
    std::vector<Piece> pieces(1);
    for (std::size_t at = format.find('%'); at != std::string_view::npos; at = format.find('%')) {
        pieces.back().text += without_escapes(format.substr(0, at));
        format.remove_prefix(at + 1);
        if (format.find_first_of("%{}") == 0) {
            pieces.back().text += format[0];
        } else if (format.find_first_of("svkSVKthpoTd") == 0 && format.find('{') != 1) {
            pieces.push_back({.field = format[0]});
        } else {
            return fail(
                Errc::invalid_argument,
                fmt::format("--format: the field at '%{}' is unknown", unicode::excerpt(format)));
        }
        format.remove_prefix(1);
    }
    pieces.back().text += without_escapes(format);
    return pieces;
}

void RecordLayout::append(std::string& out, const console::ShownRecord& shown) const {
    std::string unsafe;
    std::string& target = is_for_terminal ? unsafe : out;
    if (pieces.empty()) {
        append_record_json(target, shown);
        out += json_for_terminal(unsafe) + '\n';
    }
    for (const Piece& piece : pieces) {
        if (piece.field != 0) {
            append_layout_field(target, piece.field, shown, null_text);
        }
        if (is_for_terminal) {
            out += unicode::visible(std::exchange(unsafe, {}));
        }
        out += piece.text;
    }
}

Status JsonRecordReader::take(std::string_view line, std::uint64_t number) {
    const std::string_view trimmed = unicode::trim_spaces(line);
    if (x_open.empty()) {
        x_first_line = number;
        x_is_in_array = trimmed == "[" || (x_is_in_array && trimmed != "]");
        if (trimmed != "{") {
            return trimmed.empty() || trimmed == "[" || trimmed == "]" ? Status() : read(trimmed);
        }
        x_closing = std::string(line.substr(0, line.find_first_not_of(" \t"))) + '}';
        x_open = "{";
        return {};
    }
    x_open.append("\n").append(line);
    const bool is_last = line.starts_with(x_closing) || x_open.size() > kRecordJsonBytesMax;
    return is_last ? read(unicode::trim_spaces(std::exchange(x_open, {}))) : Status();
}

Status JsonRecordReader::finish() const {
    if (x_is_in_array && x_open.empty()) {
        return fail(Errc::malformed,
                    fmt::format("line {}: the input ends inside an array", x_first_line));
    }
    return x_open.empty()
               ? Status()
               : fail(Errc::malformed,
                      fmt::format("line {}: no line with the same indentation closes this record",
                                  x_first_line));
}

Status JsonRecordReader::read(std::string_view text) const {
    text.remove_suffix(text.ends_with(',') ? 1 : 0);
    const auto json = read_ordered_json(text, Fractions::as_given);
    if (!json) {
        // The message begins with "line L,", which counts from the start of the record.
        const auto parts = split_text(json.error().message, ',', 2);
        const auto within = parse_integer<std::uint64_t>(trim_text(parts[0], "line ")).value_or(1);
        const bool is_utf8 = unicode::is_utf8(text) && !text.contains('\0');
        return fail(Errc::malformed,
                    fmt::format("line {},{}{}", x_first_line + within - 1, parts.back(),
                                is_utf8 ? "" : "; save the file as UTF-8"));
    }
    // The parser takes a zero byte for the end of the text.
    Status sent =
        text.contains('\0') ? fail(Errc::malformed, "a zero byte follows the record") : Status();
    for (const OrderedJson& one : json->is_array() ? json->children : std::span(&*json, 1)) {
        sent = sent ? JsonRecord(one).send_to(x_send, x_first_line) : sent;
    }
    return sent ? sent : with_context(fmt::format("line {}", x_first_line), sent);
}

}  // namespace millrace::cli
