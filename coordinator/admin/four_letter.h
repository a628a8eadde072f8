// The four-letter words: short questions on the client port, answered with text that monitoring tools parse.
#pragma once

#include <string_view>

#include "coordinator/clients/client_service.h"

namespace millrace::coordinator::server {

class Node;

// Replies with the answer, or with a notice if the word is not in the whitelist. Words that show
// files are answered in a later turn. Returns false if `word` is not a four-letter word.
bool answer_four_letter_word(Node& node, std::string_view word, ClientService::WordReply reply);

}  // namespace millrace::coordinator::server
