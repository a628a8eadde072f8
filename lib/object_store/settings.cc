#include "lib/object_store/settings.h"

#include "lib/object_store/azure_store.h"
#include "lib/object_store/directory_store.h"
#include "lib/object_store/s3_store.h"

namespace millrace::object_store {

Result<std::unique_ptr<Store>> open_store(runtime::Runtime runtime, const SettingSource& settings) {
    return open_configured(runtime, TRY(read_configuration(settings)));
}

Result<std::unique_ptr<Store>> open_configured(runtime::Runtime runtime,
                                               const Configuration& configuration) {
    if (const auto* const directory = std::get_if<DirectoryConfiguration>(&configuration)) {
        return open_directory_store(runtime, *directory);
    }
    const auto& http = std::get<HttpConfiguration>(configuration);
    const auto make = http.service == Service::azure ? make_azure_store : make_s3_store;
    return make(runtime, TRY(open_routes(runtime, http)), http);
}

}  // namespace millrace::object_store
