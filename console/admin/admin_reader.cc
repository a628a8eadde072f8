#include "console/admin/admin_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "console/admin/security_views.h"
#include "lib/kafka/acl_messages.h"
#include "lib/runtime/count_down.h"

namespace millrace::console {
namespace {

constexpr std::array kOpenStates{"Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"};

// Returns why some transactions are missing, or the empty text.
std::string take_transactions(std::int32_t broker,
                              const kafka::DescribeTransactionsResponse& response,
                              OpenTransactions& open) {
    std::string gap;
    for (const auto& one : response.transaction_states) {
        // A transaction may have ended since it was listed.
        if (const Trouble trouble = kafka_trouble(one.error_code)) {
            gap = trouble.kind == Trouble::not_found ? gap : trouble.message;
        } else if (std::count(kOpenStates.begin(), kOpenStates.end(), one.transaction_state) > 0) {
            open.by_id[one.transactional_id] = {broker, one};
        }
    }
    return gap;
}

}  // namespace

void AdminReader::ask_acls(const KafkaClient::Then<kafka::DescribeAclsRequest>& then) {
    x_link.ask(kafka::AnyBroker{}, kafka::to_wire_filter<kafka::DescribeAclsRequest>({}),
               [then](const kafka::DescribeAclsResponse* response, const Trouble& trouble) {
                   then(response, needing("Describe on the cluster", trouble));
               });
}

void AdminReader::ask_quotas(const KafkaClient::Then<kafka::DescribeClientQuotasRequest>& then) {
    x_link.ask(kafka::AnyBroker{}, kafka::DescribeClientQuotasRequest{},
               [then](const kafka::DescribeClientQuotasResponse* response, const Trouble& trouble) {
                   then(response, needing("DescribeConfigs on the cluster", trouble));
               });
}

void AdminReader::read_acls(const CallPtr& call) {
    ask_acls([call](const kafka::DescribeAclsResponse* response, const Trouble& trouble) {
        trouble ? call->fail(trouble) : show_acls(*call, *response);
    });
}

void AdminReader::read_quotas(const CallPtr& call) {
    ask_quotas([call](const kafka::DescribeClientQuotasResponse* response, const Trouble& trouble) {
        trouble ? call->fail(trouble) : show_quotas(*call, *response);
    });
}

void AdminReader::read_users(const CallPtr& call) {
    const auto sources = std::make_shared<UserSources>();
    const auto failure = std::make_shared<Trouble>();
    runtime::CountDown open;
    const auto into = [&](auto UserSources::* part, const char* what) {
        return [=, done = open.add()](const auto* response, const Trouble& trouble) {
            if (!trouble) {
                (*sources).*part = *response;
            } else if (trouble.kind != Trouble::not_configured) {
                *failure = trouble;
                call->warn(fmt::format("The {} are unknown, so users may be missing. {}", what,
                                       trouble.message));
            }
            done();
        };
    };
    ask_quotas(into(&UserSources::quotas, "quotas"));
    ask_acls(into(&UserSources::acls, "ACLs"));
    x_link.ask(
        kafka::AnyBroker{}, kafka::DescribeUserScramCredentialsRequest{.users = std::nullopt},
        [take = into(&UserSources::credentials, "SCRAM credentials")](
            const kafka::DescribeUserScramCredentialsResponse* response, const Trouble& trouble) {
            take(response, needing("Describe on the cluster", trouble));
        });
    std::move(open).wait([call, sources, failure] {
        sources->credentials || sources->acls || sources->quotas ? show_users(*call, *sources)
                                                                 : call->fail(*failure);
    });
}

void AdminReader::ask_coordinator(std::int32_t broker,
                                  const std::shared_ptr<OpenTransactions>& open,
                                  const std::function<void(const std::string&)>& done) {
    const auto describe = [=, this](const kafka::ListTransactionsResponse* listed,
                                    const Trouble& trouble) {
        if (trouble || listed->transaction_states.empty()) {
            return done(trouble.message);
        }
        kafka::DescribeTransactionsRequest request;
        std::string cut;
        for (const auto& one : listed->transaction_states) {
            if (request.transactional_ids.size() == kTransactionsPerBrokerMax) {
                cut = fmt::format("Broker {} has more than {} of them.", broker,
                                  kTransactionsPerBrokerMax);
                break;
            }
            request.transactional_ids.push_back(one.transactional_id);
        }
        x_link.ask(kafka::BrokerId(broker), std::move(request),
                   [=](const kafka::DescribeTransactionsResponse* response, const Trouble& why) {
                       const std::string gap =
                           why ? why.message : take_transactions(broker, *response, *open);
                       done(gap.empty() ? cut : gap);
                   });
    };
    kafka::ListTransactionsRequest request;
    request.state_filters.assign(kOpenStates.begin(), kOpenStates.end());
    x_link.ask(kafka::BrokerId(broker), std::move(request), describe);
}

void AdminReader::read_transactions(const CallPtr& call) {
    const auto open = std::make_shared<OpenTransactions>();
    const auto note_gap = [call, open](const std::string& why) {
        if (!why.empty()) {
            open->is_complete = false;
            call->warn("Transactions may be missing. " + why);
        }
    };
    const auto show = [this, call, open] {
        x_sampler.with_state(call, [this, call, open](const ClusterState& state) {
            show_transactions(*call, state, *open, x_loop.wall_now());
        });
    };
    x_sampler.with_state(call, [=, this](const ClusterState& state) {
        runtime::CountDown asked;
        for (const auto& [id, broker] : state.brokers) {
            if (broker.is_live) {
                ask_coordinator(id, open, [note_gap, done = asked.add()](const std::string& gap) {
                    note_gap(gap);
                    done();
                });
            }
        }
        const auto timer = x_loop.run_after(kCoordinatorPatience, x_life.guard([note_gap, show] {
            note_gap("A broker is slow to answer.");
            show();
        }));
        std::move(asked).wait([this, timer, show] {
            x_loop.cancel(timer);
            show();
        });
    });
}

}  // namespace millrace::console
