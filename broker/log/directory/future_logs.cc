// Replaces a log by its future log, which is a complete copy in another log directory.
#include "broker/log/directory/directory_logs.h"
#include "broker/log/directory/log_copy.h"
#include "broker/log/format/file_names.h"
#include "broker/log/partition/log_parts.h"

namespace millrace::broker::log {

namespace {

// The old folder loses its name before the new one gets it. A crash in between leaves a complete
// future log alone, which the next start promotes; in Kafka's order it leaves two current logs.
struct Replacement : std::enable_shared_from_this<Replacement> {
    using enum DirectoryLogs::Kind;

    TopicPartition partition;
    std::string future_folder;
    std::weak_ptr<DirectoryLogs> source;
    std::weak_ptr<DirectoryLogs> destination;
    // They keep both directories from closing.
    FolderChanges::Ticket source_ticket;
    FolderChanges::Ticket destination_ticket;
    DirectoryLogs::Done then;

    using Step = void (Replacement::*)(DirectoryLogs& from, DirectoryLogs& to, const Status&);
    void rename(DirectoryLogs& in, DirectoryLogs::Kind kind, const std::string& folder, Step next) {
        in.rename_durably(*in.of(kind).at(partition), folder,
                          [self = shared_from_this(), next](const Status& done) {
                              const auto from = self->source.lock();
                              const auto to = self->destination.lock();
                              if (from && to) {
                                  ((*self).*next)(*from, *to, done);
                              }
                          });
    }

    void promote(DirectoryLogs& from, DirectoryLogs& to, const Status& renamed) {
        if (!renamed) {
            end(from, to, renamed);
        } else if (const Status online = to.home().check_online(); !online) {
            restore(from, to, online);
        } else {
            rename(to, future, to.home().path_of(partition.to_string()), &Replacement::swap_logs);
        }
    }

    void swap_logs(DirectoryLogs& from, DirectoryLogs& to, const Status& promoted) {
        if (!promoted) {
            restore(from, to, promoted);
            return;
        }
        if (to.home().is_offline()) {  // something else has failed there meanwhile
            rename(to, future, future_folder, &Replacement::restore);
            return;
        }
        PartitionLog& log = *from.of(current).at(partition);
        const std::string gone = log.directory();
        const std::unique_ptr<PartitionLog> copy = to.take(future, partition);
        // The offsets and epochs may have moved meanwhile. The topic ids were compared before.
        (void)complete_copy(log, *copy);
        copy->set_config(log.config());
        log.swap_files(*copy);
        copy->parts().life().discard();
        to.add(current, from.take(current, partition));
        from.home().remove_later(gone, log.config().file_delete_delay_ms);
        from.home().checkpoints().log_removed(partition, 0);
        to.home().checkpoints().save_all_soon();
        end(from, to, {});
    }

    // The old log serves on. If the new name has stayed on the failed disk, check_distinct refuses
    // the next start with it.
    void restore(DirectoryLogs& from, DirectoryLogs& /*to*/, const Status& /*cause*/) {
        rename(from, current, from.home().path_of(partition.to_string()), &Replacement::give_up);
    }

    void give_up(DirectoryLogs& from, DirectoryLogs& to, const Status& /*renamed*/) {
        end(from, to, to.home().check_online());
    }

    void end(DirectoryLogs& from, DirectoryLogs& to, const Status& status) const {
        then(status);
        from.changes().end(source_ticket);
        to.changes().end(destination_ticket);
    }
};

}  // namespace

void replace_with_future(const TopicPartition& partition, DirectoryLogs& source,
                         DirectoryLogs& destination, DirectoryLogs::Done then) {
    const auto replacement = std::make_shared<Replacement>();
    replacement->partition = partition;
    replacement->future_folder = destination.of(Replacement::future).at(partition)->directory();
    replacement->source = source.home().watch(source);
    replacement->destination = destination.home().watch(destination);
    replacement->source_ticket = source.changes().begin(partition);
    replacement->destination_ticket = destination.changes().begin(partition);
    replacement->then = std::move(then);
    const kafka::Uuid id = kafka::Uuid::make(source.home().runtime().loop.random());
    replacement->rename(source, Replacement::current,
                        source.home().path_of(deleted_folder_name(partition, id)),
                        &Replacement::promote);
}

}  // namespace millrace::broker::log
