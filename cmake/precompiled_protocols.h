// For the modules above lib/kafka and lib/zk. Most of them include the generated messages, whose
// vectors and optionals take seconds to instantiate.
#pragma once
#include "cmake/precompiled_json.h"

// clang-tidy reads the source of this header, and would walk all of it for every program.
#if !defined(MILLRACE_FILE_BY_FILE) && !defined(__clang_analyzer__)
#include <fmt/ranges.h>

#include <boost/unordered/unordered_flat_map.hpp>
#include <boost/unordered/unordered_flat_set.hpp>
#include <condition_variable>
#include <thread>

#include "lib/base/config.h"
#include "lib/base/text.h"
#include "lib/http/http.h"
#include "lib/jobs/job.h"
#include "lib/kafka/client/cluster_client.h"
#include "lib/kafka/group_records.h"
#include "lib/kafka/record.h"
#include "lib/tls/settings.h"
#include "lib/zk/client.h"
#endif
