// Runs `millrace import`: resources go to standard output, and notes and errors to standard error.
#pragma once

#include <string>
#include <vector>

#include "lib/base/result.h"

namespace millrace::kube_operator::importer {

// One of the two lists has files; "-" is standard input.
struct ImportArguments {
    std::vector<std::string> strimzi_files;
    std::vector<std::string> bitnami_files;
    std::string namespace_name;  // of the result; empty: that of the input
    bool takes_over = false;
    std::vector<std::string> accepted_losses;  // the values of --accept-loss
};

// Errors: invalid_argument (the input), io_error (the result cannot be written).
Status run_import(const ImportArguments& arguments);

}  // namespace millrace::kube_operator::importer
