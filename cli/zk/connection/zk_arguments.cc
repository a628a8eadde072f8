#include "cli/zk/connection/zk_arguments.h"

#include <fmt/format.h>

#include <algorithm>

#include "cli/frame/options.h"
#include "lib/base/collections.h"

namespace millrace::cli {
namespace {

constexpr std::string_view kBlanks = " \t\n\v\f\r";

// Java's shell shows an exception of commons-cli with the name of its class.
std::unexpected<Error> misuse(std::string_view exception, std::string_view message) {
    return fail(Errc::invalid_argument,
                fmt::format("org.apache.commons.cli.{}: {}", exception, message));
}

bool is_negative_number(std::string_view word) {
    return word.size() > 1 && word[0] == '-' &&
           word.find_first_not_of("0123456789.", 1) == std::string_view::npos;
}

}  // namespace

std::vector<std::string> split_shell_line(std::string_view line) {
    std::vector<std::string> words;
    std::size_t at = 0;
    while (at < line.size()) {
        const std::size_t begin = std::min(line.find_first_not_of(kBlanks, at), line.size());
        const bool quoted = begin < line.size() && (line[begin] == '"' || line[begin] == '\'');
        const std::size_t partner =
            quoted ? line.find(line[begin], begin + 1) : std::string_view::npos;
        std::size_t end = std::min(line.find_first_of(kBlanks, begin), line.size());
        if (partner != std::string_view::npos) {
            words.emplace_back(line.substr(begin + 1, partner - begin - 1));
            end = partner + 1;
        } else if (begin < line.size() && !quoted) {
            words.emplace_back(line.substr(begin, end - begin));
        } else if (begin > at) {
            // No word begins here, so that the pattern of Java's shell takes the last blank for the first letter of one.
            words.emplace_back(line.substr(begin - 1, end - begin + 1));
        } else {
            end = begin + 1;  // a quote without its partner is left out
        }
        at = std::min(line.find_first_not_of(kBlanks, end), line.size());
    }
    return words;
}

class ZkArgumentParser {
 public:
    ZkArgumentParser(const ZkOptions& options, std::span<const std::string> words)
        : x_options(options), x_words(words) {}

    Result<ZkArguments> run() {
        for (const std::string& word : x_words) {
            TRY(take_word(with_short_dash(word)));
        }
        TRY(check_value());
        if (x_options.required && x_arguments.x_values.empty()) {
            return misuse("MissingOptionException",
                          fmt::format("Missing required option: [{}]", all_options()));
        }
        return std::move(x_arguments);
    }

 private:
    // An editor or a web page made "-s" to "–s": in front of the path that is meant for the option.
    std::string with_short_dash(const std::string& word) const {
        std::string_view letters = word;
        const bool dashed = strip_dashes(letters) == 1 && !word.starts_with('-');
        const bool known = !letters.empty() && find(letters.substr(0, 1)) != nullptr;
        return dashed && known && x_arguments.x_operands.empty() ? fmt::format("-{}", letters)
                                                                 : word;
    }

    Status take_word(const std::string& word) {
        if (x_plain) {
            x_arguments.x_operands.push_back(word);
        } else if (word == "--") {
            x_plain = true;
        } else if (x_open != nullptr && (!is_option(word) || is_negative_number(word))) {
            set_value(word);
        } else if (word.size() < 2 || word.front() != '-') {
            x_arguments.x_operands.push_back(word);
        } else {
            return take_option(word);
        }
        return {};
    }

    Status take_option(const std::string& word) {
        const std::string_view text = std::string_view(word).substr(1);
        const std::size_t equals = text.find('=');
        if (const ZkOption* const option = find(text.substr(0, equals))) {
            if (equals == std::string_view::npos) {
                return choose(*option);
            }
            if (option->takes_value) {
                TRY(choose(*option));
                set_value(text.substr(equals + 1));
                return {};
            }
            return unrecognized(word);
        }
        // Several letters behind one dash; what follows one that takes a value is the value.
        for (std::size_t i = 0; i < text.size(); ++i) {
            const ZkOption* const option = find(text.substr(i, 1));
            if (option == nullptr) {
                return unrecognized(word);
            }
            TRY(choose(*option));
            if (option->takes_value && i + 1 < text.size()) {
                set_value(text.substr(i + 1));
                break;
            }
        }
        return {};
    }

    Status choose(const ZkOption& option) {
        TRY(check_value());
        const auto& values = x_arguments.x_values;
        if (x_options.exclusive && !values.empty() && !values.contains(option.name)) {
            return misuse("AlreadySelectedException",
                          fmt::format("The option '{}' was specified but an option from this group "
                                      "has already been selected: '{}'",
                                      option.name, values.begin()->first));
        }
        // The first value counts when an option is given twice.
        x_open = option.takes_value ? &option : nullptr;
        if (!option.takes_value) {
            x_arguments.x_values.try_emplace(std::string(option.name));
        }
        return {};
    }

    void set_value(std::string_view value) {
        x_arguments.x_values.try_emplace(std::string(x_open->name), value);
        x_open = nullptr;
    }

    Status check_value() const {
        if (x_open != nullptr) {
            return misuse("MissingArgumentException",
                          fmt::format("Missing argument for option: {}", x_open->name));
        }
        return {};
    }

    static Status unrecognized(std::string_view word) {
        return misuse("UnrecognizedOptionException", fmt::format("Unrecognized option: {}", word));
    }

    const ZkOption* find(std::string_view name) const {
        return find_by(x_options.rows, name, &ZkOption::name);
    }

    bool is_option(std::string_view word) const {
        if (word.size() < 2 || word.front() != '-') {
            return false;
        }
        const std::string_view name = word.substr(1, word.find('=') - 1);
        return find(name) != nullptr || find(name.substr(0, 1)) != nullptr;
    }

    std::string all_options() const {
        const auto rows = to_vector<std::string>(x_options.rows, [](const ZkOption& option) {
            return fmt::format("-{} {}", option.name, option.doc);
        });
        return fmt::format("{}", fmt::join(rows, ", "));
    }

    const ZkOptions& x_options;
    std::span<const std::string> x_words;
    ZkArguments x_arguments;
    const ZkOption* x_open = nullptr;  // waits for its value
    bool x_plain = false;              // behind "--"
};

Result<ZkArguments> ZkArguments::parse(const ZkOptions& options,
                                       std::span<const std::string> words) {
    return ZkArgumentParser(options, words).run();
}

std::optional<std::string> ZkArguments::value(std::string_view name) const {
    return optional_value(x_values, name);
}

}  // namespace millrace::cli
