// The checks of what the collector keeps and deletes, in a backup with a short window.
#pragma once

#include "tests/sim/backup/restores.h"

namespace millrace::sim::backup {

// Each cut that is listed passes verify, unless it leaves the window meanwhile.
Status verify_kept_cuts(Cluster& origin);
// A restore stalls until its cut has left the window, and the origin then deletes the tiered records
// that the restored cluster serves.
Status check_pins(Restores& restores, Cluster& origin);
// Once the clients have stopped, no object stays that verify does not read for some cut.
Status check_nothing_unneeded(Cluster& origin);

}  // namespace millrace::sim::backup
