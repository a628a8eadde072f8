// Settings of clients as Kafka's ProducerConfig, ConsumerConfig and AdminClientConfig name them, from files and the command line.
#pragma once

#include <string>
#include <vector>

#include "cli/frame/input_file.h"
#include "cli/frame/options.h"
#include "lib/base/config.h"
#include "lib/base/result.h"
#include "lib/base/time.h"

namespace millrace::cli {

enum class ClientKind { admin, producer, consumer, share_consumer };

// Where client properties come from; a later one wins.
struct PropertySources {
    std::string file;                // empty: none
    std::vector<std::string> pairs;  // "key=value"
    std::string pairs_option;        // the option that carried them, for messages
    // The keys of rpk, kcat and the schema registry are known too. This always holds for a profile.
    bool is_everyday = false;
    std::vector<ConfigSource> layers = {};  // with is_everyday: entries that come before the file
};
// The file of --command-config or of the profile, and the pairs of -X.
Result<PropertySources> cluster_properties(const Options& options);

// Errors: unsupported for a setting that would change what is not offered, invalid_argument for a wrong value. Keys that are none
// of the client's are told on standard error and left out: files of real clients carry keys of others.
Result<Config> client_properties(ClientKind kind, const PropertySources& sources);

// Every entry of a file, whatever its key, with config providers resolved. The warnings are about
// the spelling of values. Errors: those of reading the file and of its providers.
Result<Config> unchecked_properties(const std::string& file);

// Whether the value of the key comes from the command line. What was typed is an order, while a file
// usually belongs to an application.
bool is_typed(const Config& properties, const PropertySources& sources, const std::string& key);

// The value of a key that Java's clients keep as a long of milliseconds.
Duration millis_of(const Config& properties, std::string_view key);

}  // namespace millrace::cli
