// What happens to a cluster with a backup, and what is restored afterwards.
#pragma once

#include "tests/sim/backup/restores.h"

namespace millrace::sim::backup {

Duration draw_interval(Random& random);
Status create_late_topic(Cluster& cluster);
Status delete_late_topic(Cluster& cluster);
// Creates the topics and starts the clients. Each of the others is the rest of a run.
Status prepare(Cluster& origin);

Status lose_cluster(Restores& restores, Cluster& origin);
Status overtake_uploads(Restores& restores, Cluster& origin);
Status collect_old_cuts(Restores& restores, Cluster& origin);
Status restore_topics(Restores& restores, Cluster& origin);
Status restore_despite_failures(Restores& restores, Cluster& origin);
Status purge_topic(Restores& restores, Cluster& origin);
Status restore_twice(Restores& restores, Cluster& origin);
Status elect_uncleanly(Restores& restores, Cluster& origin);
Status clone_disks(Restores& restores, Cluster& origin);
// This one prepares the cluster itself.
Status suffer_accidents(Restores& restores, Cluster& origin);

}  // namespace millrace::sim::backup
