// For broker/api, whose layers are compiled apart and all include the services of the broker.
#pragma once
#include "cmake/precompiled_protocols.h"

#if !defined(MILLRACE_FILE_BY_FILE) && !defined(__clang_analyzer__)
#include "broker/api/call/access.h"
#include "broker/api/call/handlers.h"
#include "broker/drivers/group_service.h"
#include "broker/drivers/share_service.h"
#include "broker/drivers/transaction_service.h"
#endif
