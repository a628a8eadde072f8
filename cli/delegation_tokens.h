// kafka-delegation-tokens.sh.
#pragma once

#include "cli/command.h"

namespace millrace::cli {

int delegation_tokens(const Invocation& invocation);

}  // namespace millrace::cli
