#include "console/admin/admin_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "console/admin/security_views.h"
#include "lib/runtime/count_down.h"

namespace millrace::console {
namespace {

constexpr std::string_view kRightForAcls = "Describe on the cluster";  // and for credentials
constexpr std::string_view kRightForQuotas = "DescribeConfigs on the cluster";
constexpr std::array kOpenStates{"Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"};

// Returns why some transactions are missing, or the empty text.
std::string take_transactions(std::int32_t broker,
                              const admin::Each<std::string, admin::Transaction>& described,
                              OpenTransactions& open) {
    std::string gap;
    for (const auto& [id, one] : described) {
        // A transaction may have ended since it was listed.
        if (const Trouble trouble = kafka_trouble(one)) {
            gap = trouble.kind == Trouble::not_found ? gap : trouble.message;
        } else if (std::count(kOpenStates.begin(), kOpenStates.end(), one->transaction_state) > 0) {
            open.by_id[id] = {broker, *one};
        }
    }
    return gap;
}

}  // namespace

void AdminReader::read_acls(const CallPtr& call) {
    x_link.ask(admin::describe_acls(), [call](const auto* response, const Trouble& trouble) {
        trouble ? call->fail(needing(kRightForAcls, trouble)) : show_acls(*call, *response);
    });
}

void AdminReader::read_quotas(const CallPtr& call) {
    x_link.ask(admin::describe_quotas(), [call](const auto* response, const Trouble& trouble) {
        trouble ? call->fail(needing(kRightForQuotas, trouble)) : show_quotas(*call, *response);
    });
}

void AdminReader::read_users(const CallPtr& call) {
    const auto sources = std::make_shared<UserSources>();
    const auto failure = std::make_shared<Trouble>();
    runtime::CountDown open;
    const auto into = [&](auto UserSources::* part, const char* what, std::string_view right) {
        return [=, done = open.add()](const auto* response, const Trouble& trouble) {
            if (!trouble) {
                (*sources).*part = *response;
            } else if (trouble.kind != Trouble::not_configured) {
                *failure = needing(right, trouble);
                call->warn(fmt::format("The {} are unknown, so users may be missing. {}", what,
                                       failure->message));
            }
            done();
        };
    };
    x_link.ask(admin::describe_quotas(), into(&UserSources::quotas, "quotas", kRightForQuotas));
    x_link.ask(admin::describe_acls(), into(&UserSources::acls, "ACLs", kRightForAcls));
    x_link.ask(admin::describe_credentials(),
               [take = into(&UserSources::credentials, "SCRAM credentials", kRightForAcls)](
                   const admin::ScramUsers* response, const Trouble& trouble) {
                   take(response, trouble ? trouble : kafka_trouble(admin::check_all(*response)));
               });
    std::move(open).wait([call, sources, failure] {
        sources->credentials || sources->acls || sources->quotas ? show_users(*call, *sources)
                                                                 : call->fail(*failure);
    });
}

void AdminReader::ask_coordinator(std::int32_t broker,
                                  const std::shared_ptr<OpenTransactions>& open,
                                  const std::function<void(const std::string&)>& done) {
    const auto describe = [=, this](const auto* listed, const Trouble& trouble) {
        if (trouble || listed->empty()) {
            return done(trouble.message);
        }
        admin::Names ids;
        std::string cut;
        for (const auto& one : *listed) {
            if (ids.size() == kTransactionsPerBrokerMax) {
                cut = fmt::format("Broker {} has more than {} of them.", broker,
                                  kTransactionsPerBrokerMax);
                break;
            }
            ids.push_back(one.transactional_id);
        }
        x_link.ask(admin::describe_transactions(ids).to(kafka::BrokerId(broker)),
                   [=](const auto* response, const Trouble& why) {
                       const std::string gap =
                           why ? why.message : take_transactions(broker, *response, *open);
                       done(gap.empty() ? cut : gap);
                   });
    };
    const admin::TransactionFilter filter{
        .state_filters = {kOpenStates.begin(), kOpenStates.end()}};
    x_link.ask(admin::list_transactions(kafka::BrokerId(broker), filter), describe);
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
