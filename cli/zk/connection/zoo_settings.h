// What the scripts of ZooKeeper must know of zoo.cfg, and where they look for it.
#pragma once

#include <string>
#include <vector>

#include "lib/base/properties.h"
#include "lib/base/result.h"
#include "lib/runtime/file_system.h"
#include "lib/runtime/network.h"

namespace millrace::cli {

// The entries of a properties file. Errors: those of the file and of its syntax, with the path.
Result<std::vector<Property>> read_property_file(runtime::FileSystem& files,
                                                 const std::string& path);

// Takes `--config DIR` off the front of the words, as zkEnv.sh does for every script: DIR becomes $ZOOCFGDIR.
void take_config_folder(std::vector<std::string>& words);

// Takes over the variables that zookeeper-env.sh and java.env set in $ZOOCFGDIR or conf, as zkEnv.sh does. They are shell scripts, so a
// shell reads them. Errors: io_error.
Status read_environment_files(const std::string& bin_directory);

// The file as zkEnv.sh finds it: a name without a folder lies in $ZOOCFGDIR or conf. An empty name is $ZOOCFG or zoo.cfg.
std::string zoo_config_path(const std::string& bin_directory, std::string name);

struct ZooSettings {
    std::string data_directory;  // dataDir
    std::string log_directory;   // dataLogDir, empty where the file has none
    runtime::Endpoint client;    // where this host's clients connect
    bool is_secure = false;      // that is secureClientPort, since there is no other
};

// Clients connect where clientPort says; without it, where the line server.N of this server does, in the file or in the one that
// dynamicConfigFile names. Errors: invalid_argument, and those of the files.
Result<ZooSettings> read_zoo_settings(runtime::FileSystem& files, const std::string& path);

}  // namespace millrace::cli
