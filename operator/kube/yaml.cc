#include "operator/kube/yaml.h"

#include <fmt/format.h>
#include <yaml-cpp/eventhandler.h>
#include <yaml-cpp/yaml.h>

#include <algorithm>
#include <istream>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <ranges>

#include "lib/base/json.h"
#include "lib/base/saved_text.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"
#include "operator/kube/json_text.h"
#include "operator/kube/yaml_scalar.h"

namespace millrace::kube_operator::kube {
namespace {

using Json = nlohmann::json;

constexpr std::size_t kNodesMax = 4'000'000;
// Anchors and aliases may copy this much in a whole stream. A node counts as its text and a fixed
// amount, which is about the memory that it takes.
constexpr std::size_t kCopiedBytesMax = 32 << 20;
constexpr std::size_t kBytesPerNode = 64;
// The library holds a whole scalar or flow collection before it reports any of it, with about 250
// bytes for each bracket or comma. 3 MiB is the largest request that Kubernetes accepts.
constexpr std::size_t kReadAheadBytesMax = 3 << 20;
constexpr std::size_t kReadAheadSignsMax = 500'000;

constexpr std::string_view kTemplateAdvice =
    "; if this is a template with {{ }} in it, render it first, such as with helm template";

// Gives the text to the library in small pieces. The library cannot be told to stop, so the input
// ends early after an error, or when the library has read too far without reporting a node.
class Input final : public std::streambuf {
 public:
    explicit Input(std::string& text) : x_end(text.data() + text.size()) {
        setg(text.data(), text.data(), text.data());
    }

    void note_progress() {
        x_bytes_ahead = 0;
        x_signs_ahead = 0;
    }
    void close() { x_end = egptr(); }
    bool has_read_too_far() const { return x_has_read_too_far; }

 private:
    int_type underflow() override {
        constexpr std::size_t kPiece = 4096;
        const std::size_t size = std::min(kPiece, static_cast<std::size_t>(x_end - egptr()));
        if (size > 0 &&
            (x_bytes_ahead > kReadAheadBytesMax || x_signs_ahead > kReadAheadSignsMax)) {
            x_has_read_too_far = true;
        }
        if (size == 0 || x_has_read_too_far) {
            return traits_type::eof();
        }
        x_bytes_ahead += size;
        x_signs_ahead += static_cast<std::size_t>(std::count_if(
            egptr(), egptr() + size, [](char c) { return c == '[' || c == '{' || c == ','; }));
        setg(eback(), egptr(), egptr() + size);
        return traits_type::to_int_type(*gptr());
    }

    char* x_end;
    std::size_t x_bytes_ahead = 0;
    std::size_t x_signs_ahead = 0;
    bool x_has_read_too_far = false;
};

// Builds JSON values from the events of the library, and enforces the limits while it does.
class Builder final : public YAML::EventHandler {
 public:
    explicit Builder(Input& input) : x_input(input) {}

    struct Failure {
        std::size_t document = 1;
        int line = 0;  // from 0, as the library counts
        std::string cause;
    };

    const std::optional<Failure>& failure() const { return x_failure; }
    int last_line() const { return x_line; }
    std::vector<Json> take_documents() { return std::move(x_documents); }

    // Keeps the first failure. Later events are ignored.
    void refuse(int line, std::string cause) {
        if (!x_failure) {
            x_failure = Failure{x_documents_ended + 1, line, std::move(cause)};
            x_input.close();
        }
    }

    // Fails if the input was cut off. Syntax errors that follow from the cut would mislead.
    void check_input() {
        if (x_input.has_read_too_far()) {
            refuse(
                x_line,
                fmt::format(
                    "a value or a flow collection is longer than {} MiB, or has more than {} brackets and commas",
                    kReadAheadBytesMax >> 20, kReadAheadSignsMax));
        }
    }

    void OnDocumentStart(const YAML::Mark& mark) override {
        // The library reports empty documents without end at a token that can begin none.
        if (std::exchange(x_document_start, mark.pos) == mark.pos) {
            refuse(mark.line, "a document cannot begin with this character");
        }
        x_anchors.clear();
    }
    void OnDocumentEnd() override {
        check_input();
        ++x_documents_ended;
    }

    void OnNull(const YAML::Mark& mark, YAML::anchor_t anchor) override {
        if (admit(mark)) {
            add({.value = Json(), .anchor = anchor});
        }
    }

    void OnScalar(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor,
                  const std::string& text) override {
        if (!admit(mark)) {
            return;
        }
        const bool is_string = tag == "!" || tag == "tag:yaml.org,2002:str";
        // YAML takes indentation with no-break spaces for a part of the key, at the wrong level.
        if (!is_string && expects_key() && unicode::trim_spaces(text).size() != text.size()) {
            refuse(mark.line,
                   fmt::format("the key '{}' has an invisible character; use ordinary spaces",
                               unicode::excerpt(text)));
            return;
        }
        const bool is_merge_key = !is_string && expects_key() && text == "<<";
        Result<Json> value = resolve_scalar(tag, text);
        if (!value) {
            refuse(mark.line, value.error().message);
            return;
        }
        add({.value = std::move(*value), .anchor = anchor, .bytes = kBytesPerNode + text.size()});
        if (is_merge_key) {
            x_open.back().is_merging = true;
        }
    }

    void OnAlias(const YAML::Mark& mark, YAML::anchor_t anchor) override {
        const auto found = x_anchors.find(anchor);
        if (found == x_anchors.end()) {
            refuse(mark.line, "an alias refers to a value that contains it");
        } else if (admit(mark) && admit_depth(found->second.depth) && admit_copy(found->second)) {
            add(found->second);
        }
    }

    void OnSequenceStart(const YAML::Mark& mark, const std::string&, YAML::anchor_t anchor,
                         YAML::EmitterStyle::value) override {
        open(mark, Json::array(), anchor);
    }
    void OnMapStart(const YAML::Mark& mark, const std::string&, YAML::anchor_t anchor,
                    YAML::EmitterStyle::value) override {
        open(mark, Json::object(), anchor);
    }
    void OnSequenceEnd() override { close(); }
    void OnMapEnd() override { close(); }

 private:
    struct Node {
        Json value;
        YAML::anchor_t anchor = YAML::NullAnchor;
        std::size_t bytes = kBytesPerNode;  // with all that it contains
        std::size_t depth = 0;              // levels of collections
    };
    struct OpenCollection {
        Node node;
        std::optional<std::string> key;  // of the value that comes next
        bool is_merging = false;         // the key is "<<"
    };

    bool expects_key() const {
        return !x_open.empty() && x_open.back().node.value.is_object() && !x_open.back().key;
    }

    bool admit(const YAML::Mark& mark) {
        x_input.note_progress();
        x_line = mark.line;
        if (++x_nodes > kNodesMax) {
            refuse(x_line, fmt::format("there are more than {} keys and values", kNodesMax));
        }
        return !x_failure;
    }

    bool admit_depth(std::size_t depth) {
        if (x_open.size() + depth > kJsonDepthMax) {
            refuse(x_line, fmt::format("it is nested too deeply; at most {} levels are allowed",
                                       kJsonDepthMax));
        }
        return !x_failure;
    }

    bool admit_copy(const Node& node) {
        x_copied_bytes += node.bytes;
        if (x_copied_bytes > kCopiedBytesMax) {
            refuse(x_line, fmt::format("anchors and aliases expand to more than {} MiB",
                                       kCopiedBytesMax >> 20));
        }
        return !x_failure;
    }

    void open(const YAML::Mark& mark, Json empty, YAML::anchor_t anchor) {
        if (admit(mark) && admit_depth(1)) {
            x_open.push_back({.node = {.value = std::move(empty), .anchor = anchor, .depth = 1}});
        }
    }

    void close() {
        if (!x_failure) {
            Node node = std::move(x_open.back().node);
            x_open.pop_back();
            add(std::move(node));
        }
    }

    void add(Node node) {
        const YAML::anchor_t anchor = std::exchange(node.anchor, YAML::NullAnchor);
        if (anchor != YAML::NullAnchor && admit_copy(node)) {
            x_anchors.insert_or_assign(anchor, node);
        }
        if (x_open.empty()) {
            if (!node.value.is_null()) {
                x_documents.push_back(std::move(node.value));
            }
            return;
        }
        OpenCollection& parent = x_open.back();
        parent.node.bytes += node.bytes;
        parent.node.depth = std::max(parent.node.depth, node.depth + 1);
        if (parent.node.value.is_array()) {
            parent.node.value.push_back(std::move(node.value));
        } else if (parent.key) {
            add_member(parent, std::move(node.value));
        } else if (node.value.is_structured()) {
            refuse(x_line, fmt::format("a key must be a scalar{}", kTemplateAdvice));
        } else if (Result<std::string> key = key_of_scalar(node.value)) {
            parent.key = std::move(*key);
        } else {
            refuse(x_line, key.error().message);
        }
    }

    // As in kubectl, the entries that "<<" adds replace those above it, and those below it replace
    // them. Within a list of mappings, the first one wins.
    void add_member(OpenCollection& parent, Json value) {
        const std::string key = *std::exchange(parent.key, std::nullopt);
        if (!std::exchange(parent.is_merging, false)) {
            parent.node.value[key] = std::move(value);
            return;
        }
        Json mappings = value.is_array() ? std::move(value) : Json::array({std::move(value)});
        for (const Json& mapping : mappings.get_ref<Json::array_t&>() | std::views::reverse) {
            if (!mapping.is_object()) {
                refuse(x_line, "the key << needs a mapping, or a list of mappings");
                return;
            }
            parent.node.value.update(mapping);
        }
    }

    Input& x_input;
    std::vector<Json> x_documents;
    std::vector<OpenCollection> x_open;
    std::map<YAML::anchor_t, Node> x_anchors;
    std::optional<Failure> x_failure;
    std::size_t x_documents_ended = 0;
    std::size_t x_nodes = 0;
    std::size_t x_copied_bytes = 0;
    int x_document_start = -1;
    int x_line = 0;  // of the last node
};

// The library does not take CR alone for a line end, as YAML demands.
std::string with_line_feeds(std::string_view text) {
    std::string result;
    result.reserve(text.size());
    while (!text.empty()) {
        const std::size_t size = text.size();
        const std::string_view line = take_line(text);
        result.append(line).append(line.size() < size ? 1 : 0, '\n');
    }
    return result;
}

// The objects of a text that consists of JSON objects only, as jq prints them. Otherwise empty.
std::vector<Json> json_objects(std::string_view text) {
    std::vector<Json> objects;
    while (!(text = trim_text(text, " \t\n")).empty()) {
        std::size_t end = 0;
        std::size_t depth = 0;
        bool is_quoted = false;
        do {
            const char next = text[end++];
            end += is_quoted && next == '\\' ? 1 : 0;
            is_quoted = is_quoted != (next == '"');
            depth += !is_quoted && next == '{' ? 1 : 0;
            depth -= !is_quoted && next == '}' && depth > 0 ? 1 : 0;
        } while (depth > 0 && end < text.size());
        Json object = json_or_null(text.substr(0, end));
        if (!object.is_object() || objects.size() == kNodesMax) {
            return {};
        }
        objects.push_back(std::move(object));
        text.remove_prefix(end);
    }
    return objects;
}

// Names an invisible character near a syntax error, since it is the likely cause.
std::string invisible_character_near(std::string_view text, int error_line) {
    for (int number = 0; number <= error_line && !text.empty(); ++number) {
        std::string_view line = take_line(text);
        while (number + 1 >= error_line && !line.empty()) {
            const unicode::Character next = unicode::first_character(line);
            if (unicode::is_invisible(next.code)) {
                return fmt::format("; line {} has the invisible character '{}'", number + 1,
                                   unicode::visible(line.substr(0, next.length)));
            }
            line.remove_prefix(next.length);
        }
    }
    return "";
}

// Plain only where no reader can take it for anything else.
bool is_plain(std::string_view text) {
    static constexpr std::string_view kWords[] = {"true", "false", "null", "yes", "no",
                                                  "on",   "off",   "y",    "n"};
    const auto is_letter = [](char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); };
    const auto fits = [&is_letter](char c) {
        return is_letter(c) || (c >= '0' && c <= '9') || std::string_view("-./_").contains(c);
    };
    return !text.empty() && is_letter(text.front()) && std::ranges::all_of(text, fits) &&
           std::ranges::find(kWords, lower_case(text)) == std::end(kWords);
}

std::string scalar_yaml(const Json& value) {
    if (value.is_string() && is_plain(value.get_ref<const std::string&>())) {
        return value.get<std::string>();
    }
    return to_text(value);  // JSON's scalars and empty collections are YAML too
}

bool is_block(const Json& value) {
    return (value.is_object() || value.is_array()) && !value.empty();
}

void write_block(const Json& value, std::size_t indent, std::string& out);

void write_member(const Json& value, std::size_t indent, std::string& out) {
    if (is_block(value)) {
        out += '\n';
        // Items of a list stand below their key, not right of it.
        write_block(value, value.is_array() ? indent : indent + 2, out);
    } else {
        out += ' ' + scalar_yaml(value) + '\n';
    }
}

void write_item(const Json& item, std::size_t indent, std::string& out) {
    if (!is_block(item)) {
        out += std::string(indent, ' ') + "- " + scalar_yaml(item) + '\n';
        return;
    }
    std::string inner;
    write_block(item, indent + 2, inner);
    inner[indent] = '-';
    out += inner;
}

void write_block(const Json& value, std::size_t indent, std::string& out) {
    if (value.is_array()) {
        for (const Json& item : value) {
            write_item(item, indent, out);
        }
        return;
    }
    // YAML allows a key of more than 1024 characters only after a question mark.
    constexpr std::size_t kImplicitKeyBytesMax = 1000;
    const std::string margin(indent, ' ');
    for (const auto& [key, member] : value.items()) {
        const std::string text = is_plain(key) ? key : to_text(key);
        out += text.size() > kImplicitKeyBytesMax ? fmt::format("{0}? {1}\n{0}:", margin, text)
                                                  : margin + text + ':';
        write_member(member, indent, out);
    }
}

Result<std::vector<Json>> yaml_documents(std::string text) {
    // The library misses a quote that is not closed if the text ends with a line end, and takes the
    // rest of the file for the value. An empty comment as the last line makes it notice.
    text += text.ends_with('\n') ? "#" : "";
    Input input(text);
    Builder builder(input);
    try {
        std::istream stream(&input);
        YAML::Parser parser(stream);
        while (!builder.failure() && parser.HandleNextDocument(builder)) {
        }
        builder.check_input();
    } catch (const YAML::Exception& error) {
        builder.check_input();
        if (error.msg == YAML::ErrorMsg::EOF_IN_SCALAR) {
            builder.refuse(builder.last_line(),
                           "a quote in this line or a later one is not closed");
        }
        builder.refuse(error.mark.line, fmt::format("not YAML: {}{}{}", unicode::excerpt(error.msg),
                                                    invisible_character_near(text, error.mark.line),
                                                    text.contains("{{") ? kTemplateAdvice : ""));
    }
    if (const auto& failure = builder.failure()) {
        return fail(Errc::malformed, fmt::format("document {}: line {}: {}", failure->document,
                                                 failure->line + 1, failure->cause));
    }
    return builder.take_documents();
}

void add_without_lists(Json document, std::vector<Json>& objects) {
    if (!value_at(document, {"items"}).is_array()) {
        objects.push_back(std::move(document));
        return;
    }
    for (Json& item : document["items"]) {
        add_without_lists(std::move(item), objects);
    }
}

}  // namespace

Result<std::vector<Json>> parse_yaml_documents(std::string_view bytes) {
    if (bytes.size() > kYamlBytesMax) {
        return fail(Errc::malformed,
                    fmt::format("the YAML text has {} bytes; at most {} are allowed", bytes.size(),
                                kYamlBytesMax));
    }
    std::string text = with_line_feeds(TRY(decode_saved_text(bytes)));
    // JSON is YAML too, but as one flow collection it could be longer than the library may read.
    std::vector<Json> documents = json_objects(text);
    if (documents.empty()) {
        documents = TRY(yaml_documents(std::move(text)));
    }
    std::ranges::for_each(documents, make_whole_numbers_integers);
    return documents;
}

Result<std::vector<Json>> parse_manifest(std::string_view bytes) {
    std::vector<Json> documents = TRY(parse_yaml_documents(bytes));
    std::vector<Json> objects;
    for (Json& document : documents) {
        add_without_lists(std::move(document), objects);
    }
    return objects;
}

Result<Json> parse_yaml(std::string_view bytes) {
    std::vector<Json> documents = TRY(parse_yaml_documents(bytes));
    return documents.empty() ? Json() : std::move(documents.front());
}

std::string to_yaml(const Json& value) {
    if (!is_block(value)) {
        return scalar_yaml(value) + '\n';
    }
    std::string out;
    write_block(value, 0, out);
    return out;
}

}  // namespace millrace::kube_operator::kube
