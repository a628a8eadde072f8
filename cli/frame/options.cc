#include "cli/frame/options.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "lib/base/check.h"
#include "lib/base/collections.h"
#include "lib/base/config.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"

namespace millrace::cli {
namespace {

constexpr std::array kStandardOptions{
    Option{.name = "help", .value = "", .doc = "Print this text."},
    Option{.name = "version", .value = "", .doc = "Print the version."},
};
constexpr std::array kClusterOptions{
    lettered(
        'b',
        {"bootstrap-server", "host:port,...",
         "The brokers; default MILLRACE_BOOTSTRAP_SERVER, the current profile, or localhost:9092."}),
    other_spelling("brokers", "bootstrap-server"),
    Option{"profile", "profile", "Use this profile, and not MILLRACE_PROFILE or the current one."},
};
constexpr std::array kPropertyOptions{
    lettered('F', {"command-config", "file", "Client properties, in place of the profile's."}),
    lettered('X', {"config-opt", "key=value", "A client property, as Java, kcat or rpk names it.",
                   true}),
};
constexpr std::array kOutputOptions{
    lettered('J', {"json", "", "Print JSON, in which null means unknown."}),
    Option{"format", "text|json", "The format of the output."},
    lettered('h', kStandardOptions[0]),
};
constexpr std::size_t kHelpColumn = 34;
constexpr std::size_t kHelpWidth = 100;

// Dashes that keyboards, editors and web pages put in the place of '-', and how many of them each stands for.
struct Dash {
    std::string_view text;
    int count;
};
constexpr std::array kDashes{
    Dash{"-", 1},
    Dash{"\xe2\x80\x90", 1} /* hyphen */,
    Dash{"\xe2\x80\x93", 1} /* en dash */,
    Dash{"\xe2\x80\x94", 2} /* em dash */,
    Dash{"\xe2\x88\x92", 1} /* minus */,
    Dash{"\xef\xbc\x8d", 1} /* full width */,
};

std::string wrapped(std::string_view text, std::size_t column) {
    std::string out;
    std::size_t at = column;
    while (!text.empty()) {
        const std::string_view word = text.substr(0, text.find(' '));
        text.remove_prefix(std::min(text.size(), word.size() + 1));
        if (at > column && at + word.size() + 1 > kHelpWidth) {
            out += '\n';
            out.append(column, ' ');
            at = column;
        }
        if (at > column) {
            out += ' ';
            ++at;
        }
        out += word;
        at += word.size();
    }
    return out;
}

// The names and letters that the command has already keep their meaning.
void add_options(std::vector<Option>& options, std::span<const Option> more) {
    for (Option option : more) {
        if (find_by(options, option.letter, &Option::letter) != nullptr) {
            option.letter = 0;
        }
        Option* const own = find_by(options, option.name, &Option::name);
        if (own == nullptr) {
            options.push_back(option);
        } else if (own->letter == 0) {
            own->letter = option.letter;
        }
    }
}

std::string option_row(const Option& option) {
    std::string left =
        option.letter == 0 ? "  " : fmt::format("  -{}, ", std::string_view(&option.letter, 1));
    left += fmt::format("--{}", option.name);
    if (!option.value.empty()) {
        left += fmt::format(" <{}>", option.value);
    }
    if (left.size() + 2 > kHelpColumn) {
        left += '\n';
        left.append(kHelpColumn, ' ');
    } else {
        left.append(kHelpColumn - left.size(), ' ');
    }
    const std::string doc = option.same_as.empty()
                                ? std::string(option.doc)
                                : fmt::format("The same as --{}.", option.same_as);
    return left + wrapped(doc, kHelpColumn) + '\n';
}

}  // namespace

std::vector<Option> options_of(const Usage& usage) {
    std::vector<Option> options(usage.options.begin(), usage.options.end());
    const bool connects = usage.is_everyday && usage.without_cluster != "*";
    if (connects || usage.takes_profile) {
        add_options(options, kClusterOptions);
    }
    if (connects) {
        add_options(options, kPropertyOptions);
    }
    if (usage.is_everyday) {
        add_options(options, kOutputOptions);
    }
    add_options(options, kStandardOptions);
    for (Option& option : options) {
        if (!option.same_as.empty()) {
            const Option* const original = find_by(options, option.same_as, &Option::name);
            CHECK(original != nullptr, "another spelling needs its original");
            option.value = original->value;
            option.repeatable = original->repeatable;
        }
    }
    return options;
}

std::string_view original_name(const Usage& usage, std::string_view name) {
    const Option* const option = find_by(usage.options, name, &Option::name);
    return option == nullptr || option->same_as.empty() ? name : option->same_as;
}

std::string suggestion(std::string_view name, std::span<const std::string> known) {
    auto nearest = nearest_name(name, to_vector<std::string_view>(known));
    // Swapped letters and capitals are too large a change for a short name to count as near.
    const auto swapped = std::ranges::find_if(known, [name](std::string_view other) {
        return std::ranges::is_permutation(lower_case(other), lower_case(name));
    });
    if (!nearest && swapped != known.end()) {
        nearest = *swapped;
    }
    return nearest ? fmt::format("; did you mean {}?", unicode::visible(*nearest)) : "";
}

int strip_dashes(std::string_view& word) {
    int count = 0;
    for (bool found = true; found;) {
        found = false;
        for (const Dash& dash : kDashes) {
            if (word.starts_with(dash.text)) {
                word.remove_prefix(dash.text.size());
                count += dash.count;
                found = true;
            }
        }
    }
    return count;
}

class OptionParser {
 public:
    OptionParser(const Usage& usage, std::span<const std::string> words)
        : x_usage(usage), x_words(words), x_known(options_of(usage)) {}

    Result<Options> run() {
        x_options.x_is_everyday = x_usage.is_everyday;
        while (x_next < x_words.size()) {
            const std::string& word = x_words[x_next++];
            std::string_view name = word;
            const int dashes = strip_dashes(name);
            if (dashes == 0 || (name.empty() && dashes == 1)) {
                TRY(take_operand(word));
            } else if (name.empty()) {
                while (x_next < x_words.size()) {
                    TRY(take_operand(x_words[x_next++]));
                }
            } else if (dashes == 1 && are_letters(name)) {
                for (const char letter : name) {
                    TRY(take_option(of_letter(letter)->name));
                }
            } else if (const Option* const option = dashes == 1 ? before_value(name) : nullptr) {
                TRY(take_option(fmt::format("{}={}", option->name, name.substr(1))));
            } else {
                TRY(take_option(name));
            }
        }
        return std::move(x_options);
    }

 private:
    const Option* of_letter(char letter) const { return find_by(x_known, letter, &Option::letter); }
    bool are_letters(std::string_view word) const {
        return exact(word) == nullptr && std::ranges::all_of(word, [this](char letter) {
                   return of_letter(letter) != nullptr;
               });
    }

    // The option of `-n10`: its letter, or its name of one letter, with the value right behind it.
    const Option* before_value(std::string_view word) const {
        const std::string_view name = word.substr(0, word.find('='));
        if (name.size() < 2 || std::ranges::any_of(x_known, [name](const Option& option) {
                return option.name.starts_with(name);
            })) {
            return nullptr;
        }
        const Option* const by_letter = of_letter(word.front());
        const Option* const option = by_letter != nullptr ? by_letter : exact(word.substr(0, 1));
        return option == nullptr || option->value.empty() ? nullptr : option;
    }

    Status take_operand(const std::string& word) {
        if (x_usage.operands.empty()) {
            return fail(Errc::unsupported, fmt::format("unexpected argument '{}'", word));
        }
        x_options.x_operands.push_back(word);
        return {};
    }

    Status take_option(std::string_view text) {
        const std::size_t equals = text.find('=');
        const std::string_view name = text.substr(0, equals);
        const Option* const option = TRY(find(name));
        if (!option->refusal.empty()) {
            return fail(Errc::unsupported, fmt::format("--{}: {}", name, option->refusal));
        }
        const std::string key(option->same_as.empty() ? option->name : option->same_as);
        const auto [spelling, is_first] = x_options.x_spellings.try_emplace(key, option->name);
        if (spelling->second != option->name) {
            return fail(Errc::invalid_argument,
                        fmt::format("Options --{} and --{} cannot be specified together.",
                                    spelling->second, option->name));
        }
        std::vector<std::string>& values = x_options.x_values[key];
        if (option->value.empty()) {
            if (equals != std::string_view::npos) {
                return fail(Errc::invalid_argument, fmt::format("--{} takes no value", name));
            }
            return {};
        }
        if (!is_first && !option->repeatable) {
            return fail(
                Errc::invalid_argument,
                fmt::format("Found multiple arguments for option {}, but you asked for only one",
                            option->name));
        }
        if (equals != std::string_view::npos) {
            values.emplace_back(text.substr(equals + 1));
            return {};
        }
        if (x_next == x_words.size() || is_next_option(*option, x_words[x_next])) {
            if (!option->implied) {
                return fail(Errc::invalid_argument,
                            fmt::format("Option {} requires an argument", option->name));
            }
            values.emplace_back(*option->implied);
            return {};
        }
        values.push_back(x_words[x_next++]);
        return {};
    }

    // A value that is required may begin with a dash, unless it is the whole name of an option. One that may be left out never does.
    bool is_next_option(const Option& before, std::string_view word) const {
        return strip_dashes(word) > 0 && (before.implied || exact(word) != nullptr);
    }

    const Option* exact(std::string_view name) const {
        return find_by(x_known, name, &Option::name);
    }

    Result<const Option*> find(std::string_view name) const {
        if (const Option* const option = exact(name)) {
            return option;
        }
        if (x_usage.is_everyday && name.size() == 1 && of_letter(name[0]) != nullptr) {
            return of_letter(name[0]);  // as in -p=6
        }
        std::vector<std::string_view> begun;
        std::vector<std::string_view> names;
        for (const Option& option : x_known) {
            names.push_back(option.name);
            if (option.name.starts_with(name)) {
                begun.push_back(option.name);
            }
        }
        // An abbreviation that was unique before a spelling was added stays so.
        const auto is_added = [this](std::string_view full) {
            return !exact(full)->same_as.empty() || full == "profile";
        };
        if (!std::ranges::all_of(begun, is_added)) {
            std::erase_if(begun, is_added);
        }
        // `millrace status` took abbreviations of these before it became an everyday command.
        constexpr std::array<std::string_view, 4> kOlder{"dir", "output", "help", "version"};
        if (begun.size() == 1 &&
            (!x_usage.is_everyday ||
             (std::ranges::count(kOlder, begun[0]) > 0 && exact("dir") != nullptr))) {
            return exact(begun.front());
        }
        std::string message = fmt::format("{} is not a recognized option", name);
        if (!begun.empty()) {
            message += fmt::format("; it may mean --{}", fmt::join(begun, " or --"));
        } else if (const auto nearest = nearest_name(name, names)) {
            message += fmt::format("; did you mean --{}?", *nearest);
        }
        return fail(Errc::unsupported, std::move(message));
    }

    const Usage& x_usage;
    std::span<const std::string> x_words;
    std::vector<Option> x_known;
    std::size_t x_next = 0;
    Options x_options;
};

Result<Options> Options::parse(const Usage& usage, std::span<const std::string> words) {
    return OptionParser(usage, words).run();
}

std::optional<std::string> Options::text(std::string_view name) const {
    const auto found = x_values.find(name);
    if (found == x_values.end() || found->second.empty()) {
        return std::nullopt;
    }
    return found->second.back();
}

std::string Options::text_or(std::string_view name, std::string_view otherwise) const {
    return text(name).value_or(std::string(otherwise));
}

void Options::set(std::string_view name, std::vector<std::string> values) {
    x_values[std::string(name)] = std::move(values);
}

void Options::offer_cluster(std::string_view brokers, std::string_view origin) {
    if (!has("bootstrap-server")) {
        set("bootstrap-server", {std::string(brokers)});
        x_cluster_origin = origin;
    }
}

std::string Options::spelling(std::string_view name) const {
    return fmt::format("--{}", value_or(x_spellings, name, std::string(name)));
}

std::vector<std::string> Options::all(std::string_view name) const {
    return value_or(x_values, name, {});
}

Result<std::optional<std::int64_t>> Options::number(std::string_view name, std::int64_t least,
                                                    std::int64_t greatest) const {
    const std::optional<std::string> given = text(name);
    if (!given) {
        return std::optional<std::int64_t>{};
    }
    const auto value = parse_integer<std::int64_t>(*given);
    if (!value) {
        return fail(Errc::invalid_argument,
                    fmt::format("Cannot parse argument '{}' of option {}", *given, name));
    }
    if (*value < least || *value > greatest) {
        return fail(Errc::invalid_argument,
                    fmt::format("--{} is {}, allowed are {} to {}", name, *value, least, greatest));
    }
    return value;
}

std::string half_width(std::string_view text) {
    constexpr std::array<std::pair<std::string_view, char>, 6> kFullWidth{{
        {"\xef\xbc\x9a", ':'},
        {"\xef\xbc\x8c", ','},
        {"\xef\xbc\x8f", '/'},
        {"\xef\xbc\x8e", '.'},
        {"\xef\xbc\x9d", '='},
        {"\xe3\x80\x80", ' '},
    }};
    std::string out;
    while (!text.empty()) {
        const auto found = std::ranges::find_if(
            kFullWidth, [text](const auto& pair) { return text.starts_with(pair.first); });
        out += found == kFullWidth.end() ? text.front() : found->second;
        text.remove_prefix(found == kFullWidth.end() ? 1 : found->first.size());
    }
    return out;
}

std::string help_text(const Usage& usage) {
    std::string out = fmt::format("{}\n\nUsage: {} [options]{}{}\n\nOptions:\n", usage.summary,
                                  usage.program, usage.operands.empty() ? "" : " ", usage.operands);
    for (const Option& option : options_of(usage)) {
        if (option.refusal.empty()) {
            out += option_row(option);
        }
    }
    if (!usage.examples.empty()) {
        out += fmt::format("\nExamples:\n{}", usage.examples);
    }
    return out;
}

}  // namespace millrace::cli
