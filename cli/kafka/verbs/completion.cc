#include "cli/kafka/verbs/completion.h"

#include <unistd.h>

#include <csignal>

#include "cli/frame/profiles.h"
#include "cli/kafka/admin/group_admin.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"

namespace millrace::cli {
namespace {

using Words = std::vector<std::string>;

constexpr std::string_view kBashScript = R"sh(_millrace() {
  local word joins= words=()
  # bash has split the words at ":" and "=".
  for word in "${COMP_WORDS[@]:1:COMP_CWORD}"; do
    [[ $word == [:=] && ${#words[@]} -gt 0 ]] && joins=1
    if [[ $joins ]]; then words[-1]+=$word; else words+=("$word"); fi
    [[ $word == [:=] ]] || joins=
  done
  local typed=${words[-1]%"${words[-1]##*[:=]}"}
  COMPREPLY=()
  while IFS= read -r word; do
    printf -v word %q "${word#"$typed"}"
    COMPREPLY+=("$word")
  done < <("${COMP_WORDS[0]/#\~/$HOME}" __complete "${words[@]}" 2>/dev/null)
}
complete -o default -F _millrace millrace
)sh";
constexpr std::string_view kZshScript = R"sh(#compdef millrace
_millrace() {
  local -a found
  found=(${(f)"$(${~words[1]} __complete "${(@Q)words[2,CURRENT]}" 2>/dev/null)"})
  compadd -a found || _files
}
if [[ $funcstack[1] == _millrace ]]; then
  _millrace
else
  (( $+functions[compdef] )) || { autoload -Uz compinit && compinit }
  compdef _millrace millrace
fi
)sh";
constexpr std::string_view kFishScript = R"sh(function __millrace_complete
  set -l words (commandline -opc)
  set -l last (commandline -ct)
  $words[1] __complete $words[2..] "$last" 2>/dev/null | string match -r '.+'
  or __fish_complete_path "$last"
end
complete -c millrace -f -a '(__millrace_complete)'
)sh";

constexpr Usage kCompletionUsage{
    .program = "millrace completion",
    .summary = "Prints a script that completes commands, options, topics, groups and profiles.",
    .operands = "bash|zsh|fish",
    .examples =
        "  source <(millrace completion bash)\n  source <(millrace completion zsh)\n  millrace completion fish | source\n",
};

Result<Words> names_in_cluster(bool of_groups, std::span<const std::string> words) {
    std::signal(SIGALRM, [](int) { ::_exit(exit_ok); });
    ::alarm(2);
    Words connection;
    for (; !words.empty(); words = words.subspan(1)) {
        connection.insert(connection.end(), words.begin(), words.begin() + cluster_words(words));
    }
    const Usage usage{.is_everyday = true};
    Options options = TRY(Options::parse(usage, connection));
    TRY(resolve_cluster(usage, options));
    const auto session = TRY(AdminSession::open(options));
    if (of_groups) {
        return to_vector<std::string>(TRY(list_groups(*session)), &GroupListing::group);
    }
    return session->topic_names();
}

// `kind` is what a usage calls an operand or the value of an option.
Words values_of_kind(std::string_view kind, std::span<const std::string> words) {
    const std::string word = lower_case(trim_text(kind, "[]<>,."));
    if (word == "topic" || word == "group") {
        Words names = names_in_cluster(word == "group", words).value_or(Words());
        // Such a name would be read as an option.
        std::erase_if(names, [](std::string_view name) { return strip_dashes(name) > 0; });
        return names;
    }
    if (word == "profile") {
        return profile_names();
    }
    return kind.contains('|') ? words_of(kind, "|") : Words();
}

// The summary of a command with actions has an indented line for each.
Words actions_of(const Usage& usage) {
    Words actions;
    for (const std::string_view line : split_text(usage.summary, '\n')) {
        if (line.find_first_not_of(' ') == 2) {
            actions.push_back(words_of(line, " ").front());
        }
    }
    return actions;
}

bool is_spelling_of(const Option& option, std::string_view word) {
    return word == fmt::format("--{}", option.name) || word == std::string{'-', option.letter};
}

}  // namespace

Result<int> completion_script(const Invocation& invocation) {
    const auto options = read_options(kCompletionUsage, invocation);
    if (!options) {
        return options.error();
    }
    for (const auto& [shell, script] :
         {std::pair{"bash", kBashScript}, {"zsh", kZshScript}, {"fish", kFishScript}}) {
        if (options->operands() == Words{shell}) {
            fmt::print("{}", script);
            return exit_ok;
        }
    }
    return usage_error(invocation, "Name one shell: bash, zsh or fish.");
}

void complete_word(const Usage& usage, std::span<const std::string> words,
                   const std::string& last) {
    const std::size_t joined = last.starts_with("--") ? last.find('=') + 1 : 0;  // as in --to=
    const std::string previous = joined > 0      ? last.substr(0, joined - 1)
                                 : words.empty() ? ""
                                                 : words.back();
    Words names;
    for (const Option& option : options_of(usage)) {
        if (!option.value.empty() && is_spelling_of(option, previous)) {
            const bool says_kind = option.name == "topic" || option.name == "group";
            offer_words(values_of_kind(says_kind ? option.name : option.value, words),
                        last.substr(joined), last.substr(0, joined));
            return;
        }
        if (option.refusal.empty()) {
            names.push_back(fmt::format("--{}", option.name));
        }
    }
    if (!last.starts_with('-')) {
        const bool wants_action =
            usage.operands.starts_with("<action>") && (words.empty() || words[0].starts_with('-'));
        names = wants_action ? actions_of(usage) : values_of_kind(usage.operands, words);
    }
    offer_words(names, last);
}

void offer_words(std::span<const std::string> candidates, std::string_view text,
                 std::string_view before) {
    for (const std::string& word : to_set<std::string>(candidates)) {
        if (word.starts_with(text) && unicode::visible(word) == word) {
            fmt::print("{}{}\n", before, word);
        }
    }
}

std::ptrdiff_t cluster_words(std::span<const std::string> words) {
    for (const Option& option : options_of({.is_everyday = true})) {
        if (!words.empty() && option.name != "format" && !option.value.empty() &&
            is_spelling_of(option, split_pair(words[0]).first)) {
            return words[0].contains('=') || words.size() == 1 ? 1 : 2;
        }
    }
    return 0;
}

}  // namespace millrace::cli
