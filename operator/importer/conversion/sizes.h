// Converts a quantity of Kubernetes into the size of a claim in our resources.
#pragma once

#include <string>

namespace millrace::kube_operator::conversion {

// Our sizes are whole numbers, so "1.5Ti" becomes "1536Gi" and "1e9" becomes "1000000000".
std::string whole_size(const std::string& size);

}  // namespace millrace::kube_operator::conversion
