// The call for the recent events of a broker.
#pragma once

#include "lib/kafka/admin/call.h"

namespace millrace::kafka::admin {

// It is sent once, because Apache Kafka and releases without events close the connection.
Call<DescribeEventsResponse> describe_events(BrokerId broker, DescribeEventsRequest request);

}  // namespace millrace::kafka::admin
