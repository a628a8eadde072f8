// Carries out an administrator's order for a link that exists.
#pragma once

#include "broker/link/control/link_runner.h"
#include "broker/link/control/link_setup.h"

namespace millrace::broker::link {

// The reports must be recent. Nothing of the runner is used once the job has waited.
OrderJob carry_out(const LinkRunner& runner, const kafka::AlterLinkRequest& request,
                   const events::Asker& by);

}  // namespace millrace::broker::link
