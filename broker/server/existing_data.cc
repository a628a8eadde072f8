#include "broker/server/existing_data.h"

#include <fmt/format.h>

#include "broker/log/format/checkpoints.h"

namespace millrace::broker::server {

Status check_existing_log_directory(runtime::FileSystem& files, const std::string& directory,
                                    std::int64_t broker_id) {
    constexpr std::uint64_t kBytesMax = std::uint64_t{64} * 1024;
    const auto refuse = [&directory](const std::string& why) {
        return fail(Errc::invalid_argument,
                    fmt::format("--existing-log-dir {}: {}. Correct the volume and its directory "
                                "(spec.takeOver.claims in Kubernetes)",
                                directory, why));
    };
    const Result<Bytes> bytes =
        files.read_file(runtime::join_path(directory, log::kMetaPropertiesFile), kBytesMax);
    if (!bytes) {
        return bytes.error().code == Errc::not_found
                   ? Status(refuse("it has no meta.properties, so it holds no data of a broker"))
                   : Status();
    }
    const Result<log::MetaProperties> meta = log::decode_meta_properties(as_text(*bytes));
    if (!meta) {
        return refuse(meta.error().message);
    }
    if (!meta->broker_id) {
        return refuse("its meta.properties has no broker.id");
    }
    if (broker_id >= 0 && *meta->broker_id != broker_id) {
        return refuse(
            fmt::format("it holds the data of broker {}, not {}", *meta->broker_id, broker_id));
    }
    return {};
}

}  // namespace millrace::broker::server
