#include "broker/log/partition/log_home.h"

#include "broker/log/files/file_queue.h"
#include "broker/log/files/file_writer.h"

namespace millrace::broker::log {

LogHome::LogHome(LogContext context, TopicPartition partition, std::string directory,
                 const LogConfig& config)
    : x_context(std::move(context)),
      x_partition(std::move(partition)),
      x_directory(std::move(directory)),
      x_queue(std::make_shared<FileQueue>(x_context.writer.open_files(), x_directory)) {
    set_config(config);
    x_queue->allow_postponing();
}

void LogHome::set_config(const LogConfig& config) {
    x_config = config;
    if (config.mirror == MirrorRole::promoting && config.released != nullptr &&
        config.released->contains(x_partition.partition.value())) {
        x_config.mirror = MirrorRole::none;
    }
}

std::string LogHome::path_of(std::string_view name) const {
    return runtime::join_path(x_directory, name);
}

Status LogHome::queue_rename(const std::string& directory) {
    x_directory = directory;
    return x_queue->rename_folder(directory);
}

}  // namespace millrace::broker::log
