// Command lines as the Java tools take them: `--opt value`, `--opt=value`, one dash instead of two, unique beginnings of a
// name, and dashes that a text editor made long (an en dash counts as one, an em dash as two).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "lib/base/result.h"

namespace millrace::cli {

struct Option {
    std::string_view name;   // without dashes
    std::string_view value;  // what its value is; empty: a flag
    std::string_view doc;
    bool repeatable = false;
    // Set: the Java tool knows it, and this one says why it does not.
    std::string_view refusal = {};
    // Set: the value may be left out, and this is meant then.
    std::optional<std::string_view> implied = std::nullopt;
    // A letter that means the same behind one dash; letters of flags may stand behind one dash together.
    char letter = 0;
    // Set: this is another spelling of that option, and commands read it under that name.
    std::string_view same_as = {};
};

// Kafka 4.2 has renamed options (KIP-1147). Both spellings are accepted, but not together.
constexpr Option other_spelling(std::string_view name, std::string_view of) {
    return {.name = name, .same_as = of};
}

constexpr Option lettered(char letter, Option option) {
    option.letter = letter;
    return option;
}

// What a command takes. Texts and options live as long as the process.
struct Usage {
    std::string_view program;
    std::string_view summary;
    std::span<const Option> options;
    std::string_view operands;  // what stands behind the options; empty: nothing may
    std::string_view examples;
    // The exit code for values and combinations that are wrong: 1 where the Java tool has it.
    int misuse = 2;
    // An everyday command gets the options of a connection and --json, and takes no abbreviations.
    bool is_everyday = false;
    // Options, separated by commas, with which the command needs no cluster; "*": it never does.
    std::string_view without_cluster = {};
    // It was called by a short name, so it also takes -b and --profile. read_options sets this.
    bool takes_profile = false;
};

// The origin of the cluster if nothing has named one.
inline constexpr std::string_view kDefaultCluster = "the default";

class Options {
 public:
    // Words are those behind the name of the command. Errors, each with one sentence for the user: unsupported for an option
    // that is not known (told with the nearest known one) or is refused; invalid_argument for what is wrong otherwise.
    static Result<Options> parse(const Usage& usage, std::span<const std::string> words);

    bool has(std::string_view name) const { return x_values.contains(name); }
    std::optional<std::string> text(std::string_view name) const;
    std::string text_or(std::string_view name, std::string_view otherwise) const;
    // Every value of a repeatable option, in order.
    std::vector<std::string> all(std::string_view name) const;
    // Nothing when the option is absent. Errors: invalid_argument when it is no number of the range.
    Result<std::optional<std::int64_t>> number(std::string_view name, std::int64_t least,
                                               std::int64_t greatest) const;
    // "--name", in the spelling that the user chose; for messages.
    std::string spelling(std::string_view name) const;
    const std::vector<std::string>& operands() const { return x_operands; }
    bool is_everyday() const { return x_is_everyday; }

    // As if the option had been typed with these values.
    void set(std::string_view name, std::vector<std::string> values = {});
    // Sets --bootstrap-server unless it is set.
    void offer_cluster(std::string_view brokers, std::string_view origin);
    // Such as "the profile prod" or kDefaultCluster. It is empty if the address was typed.
    const std::string& cluster_origin() const { return x_cluster_origin; }

 private:
    friend class OptionParser;

    std::map<std::string, std::vector<std::string>, std::less<>> x_values;
    std::map<std::string, std::string, std::less<>> x_spellings;
    std::vector<std::string> x_operands;
    std::string x_cluster_origin;
    bool x_is_everyday = false;
};

// All options that a command takes. Each other spelling has the properties of its original.
std::vector<Option> options_of(const Usage& usage);
// The name under which the command reads an option that may be another spelling.
std::string_view original_name(const Usage& usage, std::string_view name);

// "; did you mean orders?", or an empty string if no known name is near.
std::string suggestion(std::string_view name, std::span<const std::string> known);

// Takes the dashes off the front, long ones too; returns how many '-' they stand for.
int strip_dashes(std::string_view& word);

// Full-width colons, commas, slashes, points, equals signs and blanks, as an input method for Chinese leaves them, become
// those of ASCII. For values that are addresses.
std::string half_width(std::string_view text);

// --help and --version are options of every command and need no row.
std::string help_text(const Usage& usage);

}  // namespace millrace::cli
