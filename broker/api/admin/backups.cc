// Passes the requests about backups on to broker/backup.
#include "broker/api/call/backups.h"

#include "broker/api/call/handlers.h"

namespace millrace::broker::api {

void handle_describe_backup(Services& services, kafka::DescribeBackupRequest /*request*/,
                            Call<kafka::DescribeBackupRequest> call) {
    if (services.backups == nullptr) {
        call.respond({.error_code = wire_code(kafka::ErrorCode::not_controller)});
        return;
    }
    call.respond(services.backups->describe());
}

void handle_run_backup_command(Services& services, kafka::RunBackupCommandRequest request,
                               Call<kafka::RunBackupCommandRequest> call) {
    if (services.backups == nullptr) {
        call.respond({.error_code = wire_code(kafka::ErrorCode::not_controller)});
        return;
    }
    services.backups->run(
        std::move(request), call.asker(),
        [call](kafka::RunBackupCommandResponse response) { call.respond(response); });
}

void handle_backup_work(Services& services, kafka::BackupWorkRequest request,
                        Call<kafka::BackupWorkRequest> call) {
    if (services.backups == nullptr) {
        call.respond({.error_code = wire_code(kafka::ErrorCode::invalid_request)});
        return;
    }
    services.backups->work(request,
                           [call](kafka::BackupWorkResponse response) { call.respond(response); });
}

}  // namespace millrace::broker::api
