#include "tests/sim/backup/clients.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/kafka/groups.h"
#include "lib/kafka/transactions.h"
#include "tests/sim/link/client_bases.h"

namespace millrace::sim::backup {

namespace {

using kafka::ErrorCode;

template <class Base>
class WithBooks : public Base {
 public:
    WithBooks(const runtime::Runtime& runtime, World& world, link::Site& site,
              const std::string& name, Books& books)
        : Base(runtime, world, site, name), x_books(books) {}

 protected:
    Books& x_books;
};

class Bank : public WithBooks<link::TransactionalClient> {
 public:
    using WithBooks::WithBooks;

 private:
    void begin() override {
        const std::int64_t amount = x_random.between(1, 1'000'000);
        book(-amount, [this, amount] {
            x_books.transfers.push_back({x_producer_id, x_epoch, x_world.now()});
            after_up_to(300,
                        [this, amount] { book(amount, [this] { end(x_random.chance(0.9)); }); });
        });
    }

    void book(std::int64_t amount, const Step& then) {
        const Place account{kAccounts,
                            static_cast<std::int32_t>(x_random.below(kAccountPartitions))};
        add(account, [this, account, amount, then] {
            write(account, {{"amount", std::to_string(amount)}}, then);
        });
    }
};

// Writes what it has read, and commits its position in the same transaction.
class Copier : public link::TransactionalClient {
 public:
    using TransactionalClient::TransactionalClient;

 private:
    static kafka::Target group() {
        return kafka::CoordinatorOf{kafka::CoordinatorType::group, kCopiers};
    }

    void begin() override {
        kafka::OffsetFetchRequest request{.group_id = kCopiers, .require_stable = true};
        request.topics.emplace().push_back({kAccounts, {0}});
        ask<kafka::OffsetFetchRequest>(
            group(), std::move(request), 7,
            [this](ErrorCode error, const kafka::OffsetFetchResponse& response) {
                if (error != ErrorCode::none) {
                    plan();
                    return;
                }
                fetch(std::max<std::int64_t>(
                    0, response.topics.at(0).partitions.at(0).committed_offset));
            });
    }

    void fetch(std::int64_t from) {
        kafka::FetchRequest request{.max_bytes = 1 << 20, .isolation_level = 1};
        request.topics.push_back(
            {.topic = kAccounts,
             .partitions = {{.partition = 0, .fetch_offset = from, .partition_max_bytes = 500}}});
        ask<kafka::FetchRequest>(
            Place{kAccounts, 0}.leader(), std::move(request), 12,
            [this, from](ErrorCode error, const kafka::FetchResponse& response) {
                LogImage input{.place = {kAccounts, 0}, .stable_end = INT64_MAX};
                const std::int64_t next =
                    error == ErrorCode::none
                        ? input.add(response.topics.at(0).partitions.at(0), from).value()
                        : from;
                if (next == from) {
                    plan();
                } else {
                    copy(input, next);
                }
            });
    }

    void copy(const LogImage& input, std::int64_t next) {
        std::vector<link::Entry> entries;
        entries.reserve(input.committed.size());
        for (const auto& [offset, entry] : input.committed) {
            entries.push_back(entry);
        }
        if (entries.empty()) {
            add_group(next);
            return;
        }
        add({kCopies, 0}, [this, entries, next] {
            write({kCopies, 0}, entries, [this, next] { add_group(next); });
        });
    }

    void add_group(std::int64_t next) {
        ask<kafka::AddOffsetsToTxnRequest>(
            coordinator(), {x_name, x_producer_id, x_epoch, kCopiers}, 3,
            [this, next](ErrorCode error, const kafka::AddOffsetsToTxnResponse&) {
                if (!starts_over(error)) {
                    commit(next);
                }
            });
    }

    void commit(std::int64_t next) {
        kafka::TxnOffsetCommitRequest request{.transactional_id = x_name,
                                              .group_id = kCopiers,
                                              .producer_id = x_producer_id,
                                              .producer_epoch = x_epoch};
        request.topics.push_back(
            {.name = kAccounts, .partitions = {{.partition_index = 0, .committed_offset = next}}});
        ask<kafka::TxnOffsetCommitRequest>(
            group(), std::move(request), 3,
            [this](ErrorCode error, const kafka::TxnOffsetCommitResponse&) {
                if (!starts_over(error)) {
                    after_up_to(300, [this] { end(x_random.chance(0.8)); });
                }
            });
    }
};

// Writes each number after the one before has been acknowledged, mostly by another partition.
class Chain : public WithBooks<link::SiteWriter> {
 public:
    using WithBooks::WithBooks;

    Status start() override {
        ask_for_id([this] { plan(); });
        return {};
    }

 private:
    void plan() {
        when_writing(x_books.chain_pause_millis, [this] {
            const std::int64_t number = x_books.chain_length + 1;
            build({kChain, static_cast<std::int32_t>(number % kChainPartitions)},
                  {{"number", std::to_string(number)}}, nullptr);
            send();
        });
    }

    void send() {
        produce(std::nullopt, [this](ErrorCode error) {
            if (error == ErrorCode::none) {
                ++x_books.chain_length;
                plan();
            } else {
                after_up_to(250, [this] { send(); });
            }
        });
    }
};

// The only member of a classic group. Its session outlasts a restore.
class Member : public WithBooks<link::SiteClient> {
 public:
    using WithBooks::WithBooks;

    Status start() override {
        join();
        return {};
    }

 private:
    static kafka::Target group() {
        return kafka::CoordinatorOf{kafka::CoordinatorType::group, kMembers};
    }

    bool joins_again(ErrorCode error) {
        if (error == ErrorCode::unknown_member_id) {
            x_member.clear();
        }
        if (error != ErrorCode::none) {
            when_writing(500, [this] { join(); });
        }
        return error != ErrorCode::none;
    }

    void join() {
        kafka::JoinGroupRequest request{.group_id = kMembers,
                                        .session_timeout_ms = 600'000,
                                        .rebalance_timeout_ms = 1'000,
                                        .member_id = x_member,
                                        .protocol_type = "counter"};
        request.protocols.emplace_back().name = "alone";
        ask<kafka::JoinGroupRequest>(
            group(), std::move(request), 3,
            [this](ErrorCode error, const kafka::JoinGroupResponse& response) {
                if (!joins_again(error)) {
                    x_member = response.member_id;
                    x_generation = response.generation_id;
                    sync();
                }
            });
    }

    void sync() {
        ask<kafka::SyncGroupRequest>(
            group(), {.group_id = kMembers, .generation_id = x_generation, .member_id = x_member},
            3, [this](ErrorCode error, const kafka::SyncGroupResponse&) { plan(error); });
    }

    void plan(ErrorCode error) {
        if (!joins_again(error)) {
            when_writing(600, [this] { commit(); });
        }
    }

    void commit() {
        Series& offset = x_books.member_offset;
        offset.ask(offset.last() + 1, x_world.now());
        kafka::OffsetCommitRequest request{.group_id = kMembers,
                                           .generation_id_or_member_epoch = x_generation,
                                           .member_id = x_member};
        request.topics.push_back(
            {.name = kCopies,
             .partitions = {{.partition_index = 0, .committed_offset = offset.last()}}});
        ask<kafka::OffsetCommitRequest>(
            group(), std::move(request), 8,
            [this](ErrorCode error, const kafka::OffsetCommitResponse&) {
                if (error == ErrorCode::none) {
                    x_books.member_offset.acknowledge(x_world.now());
                    ++x_workload.commits;
                }
                plan(error);
            });
    }

    std::string x_member;
    std::int32_t x_generation = -1;
};

}  // namespace

bool Series::may_be(std::int64_t value, Period during) const {
    const auto is_known = [&](const Step& step) { return step.acknowledged <= during.from; };
    const Step& known = *std::find_if(x_steps.rbegin(), x_steps.rend(), is_known);
    return known.value == value || std::ranges::any_of(x_steps, [&](const Step& step) {
               return step.value == value && step.asked <= during.to && !is_known(step);
           });
}

void start_clients(World& world, link::Site& site, Books& books) {
    site.start_clients();
    const std::string copier = site.name() + "-copier";
    const std::string chain = site.name() + "-chain";
    const std::string member = site.name() + "-member";
    site.start_client(bank_of(site), link::site_client<Bank>(world, site, bank_of(site), &books));
    site.start_client(copier, link::site_client<Copier>(world, site, copier));
    site.start_client(chain, link::site_client<Chain>(world, site, chain, &books));
    site.start_client(member, link::site_client<Member>(world, site, member, &books));
}

}  // namespace millrace::sim::backup
