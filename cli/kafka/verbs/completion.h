// Completion for bash, zsh and fish. Their scripts only call `millrace __complete WORD...`, so what
// is offered always comes from the option tables of the program that runs.
#pragma once

#include "cli/frame/command.h"

namespace millrace::cli {

Result<int> completion_script(const Invocation& invocation);

// Prints what could stand in the place of `last`, after these words of a command. It asks the
// cluster that the words name, and ends the process if that takes more than two seconds.
void complete_word(const Usage& usage, std::span<const std::string> words, const std::string& last);
// Prints the candidates that begin with the text, one on each line.
void offer_words(std::span<const std::string> candidates, std::string_view text,
                 std::string_view before = "");

// How many words at the front are an option that names the cluster, with its value: 0, 1 or 2.
std::ptrdiff_t cluster_words(std::span<const std::string> words);

}  // namespace millrace::cli
