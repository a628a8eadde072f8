// Reads ACLs, users, quotas and open transactions through Kafka's APIs when a page asks for them.
#pragma once

#include <functional>
#include <memory>

#include "console/admin/transaction_views.h"
#include "console/kafka_client.h"
#include "console/sampler.h"
#include "lib/kafka/admin/users.h"
#include "lib/runtime/life.h"

namespace millrace::console {

class AdminReader {
 public:
    static constexpr std::size_t kTransactionsPerBrokerMax = 2000;
    // The list of transactions does not wait longer than this for a broker that hangs.
    static constexpr Duration kCoordinatorPatience = 3s;

    AdminReader(runtime::Loop& loop, KafkaClient& link, Sampler& sampler)
        : x_loop(loop), x_link(link), x_sampler(sampler) {}

    void read_acls(const CallPtr& call);
    void read_quotas(const CallPtr& call);
    void read_users(const CallPtr& call);
    void read_transactions(const CallPtr& call);

 private:
    // `done` gets the reason why transactions are missing, or the empty text.
    void ask_coordinator(std::int32_t broker, const std::shared_ptr<OpenTransactions>& open,
                         const std::function<void(const std::string&)>& done);

    runtime::Loop& x_loop;
    KafkaClient& x_link;
    Sampler& x_sampler;
    runtime::Life x_life;
};

}  // namespace millrace::console
