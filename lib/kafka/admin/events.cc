#include "lib/kafka/admin/events.h"

#include "lib/kafka/admin/make_call.h"

namespace millrace::kafka::admin {

Call<DescribeEventsResponse> describe_events(BrokerId broker, DescribeEventsRequest request) {
    return make_call<DescribeEventsResponse>(broker, std::move(request), std::identity())
        .retries(0);
}

}  // namespace millrace::kafka::admin
