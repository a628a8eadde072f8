#include "broker/log/partition/log_home.h"

#include "broker/log/files/file_queue.h"
#include "broker/log/files/file_writer.h"

namespace millrace::broker::log {

LogHome::LogHome(LogContext context, TopicPartition partition, std::string directory,
                 LogConfig config)
    : x_context(std::move(context)),
      x_partition(std::move(partition)),
      x_directory(std::move(directory)),
      x_config(config),
      x_queue(std::make_shared<FileQueue>(x_context.writer.open_files(), x_directory)) {
    x_queue->allow_postponing();
}

std::string LogHome::path_of(std::string_view name) const {
    return runtime::join_path(x_directory, name);
}

Status LogHome::queue_rename(const std::string& directory) {
    x_directory = directory;
    return x_queue->rename_folder(directory);
}

}  // namespace millrace::broker::log
