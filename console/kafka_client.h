// Requests to a Kafka cluster, with every kind of failure turned into a Trouble.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "console/call.h"
#include "lib/kafka/admin/call.h"
#include "lib/kafka/links.h"

namespace millrace::console {

namespace admin = kafka::admin;

// An empty Trouble for the code 0. `message` is the broker's own text, if it has sent one.
Trouble kafka_trouble(std::int16_t code, const std::optional<std::string>& message = {});
// The same for an item of an administrative call.
template <class T>
Trouble kafka_trouble(const Result<T>& item) {
    return item ? Trouble{} : kafka_trouble(to_wire(admin::refusal_of(item)), item.error().message);
}

// The trouble of a request that changes the cluster. It says so if the change may have been made.
Trouble of_change(Trouble trouble);

// Names the right, such as "Read on the topic orders", if the trouble is that it is missing.
Trouble needing(std::string_view right, Trouble trouble);

// A partition with its offsets as its leader has just reported them.
struct Extent {
    std::int32_t partition = 0;
    std::int32_t leader = -1;
    std::int64_t start = kUnknown;
    std::int64_t end = kUnknown;
    std::int64_t at_time =
        kUnknown;  // the first offset from the requested time on, or else the end
    Trouble trouble{};
    std::int64_t stable = kUnknown;  // the last stable offset
};

class KafkaClient {
 public:
    // `response` is null if there is trouble, which includes an error at the top of the response.
    template <class T>
    using Then = std::function<void(const T* response, const Trouble&)>;
    using Located = std::function<void(std::vector<Extent>&)>;

    KafkaClient(runtime::Loop& loop, runtime::Network& network,
                std::vector<runtime::Endpoint> bootstrap, kafka::ClusterClientOptions options);

    // A change that cannot be repeated needs retries(0), because a lost answer leaves it in doubt.
    // A cluster without the feature that the call needs gives an empty result and no trouble.
    template <class T>
    void ask(admin::Call<T> call, std::type_identity_t<Then<T>> then) {
        call.envelope.retries_most = call.envelope.retries_most.value_or(kRetries);
        auto take = telling(call.envelope.target, std::move(then), call.envelope.needs.has_value());
        std::move(call).send(x_cluster, std::move(take));
    }
    // `done` gets the trouble of the request, or of its first item that was refused.
    template <class T>
    void change(admin::Call<T> call, const std::function<void(const Trouble&)>& done) {
        ask(std::move(call), [done](const T* items, const Trouble& trouble) {
            done(trouble ? trouble : kafka_trouble(admin::check_all(*items)));
        });
    }
    // For Metadata, Fetch and Produce.
    template <class Request>
    void ask(const kafka::Target& target, Request request, kafka::VersionRange versions,
             Then<kafka::ResponseOf<Request>> then) {
        const std::int32_t retries = std::is_same_v<Request, kafka::ProduceRequest> ? 0 : kRetries;
        x_cluster.call(target, std::move(request), telling(target, std::move(then)),
                       {.versions = versions, .retries_most = retries});
    }

    // Finds one partition of the topic, or all for kUnknown, in the order of their numbers. `time`
    // may be kUnknown. If the topic or the partition is not there, it fails the call instead.
    void locate(const CallPtr& call, const std::string& topic, std::int64_t partition,
                std::int64_t time, Located then);

    // A cluster that cannot have links, such as Apache Kafka, has an empty list and no trouble.
    void describe_links(
        std::function<void(std::vector<kafka::DescribeLinksResponse::Link>, const Trouble&)> then);
    bool lacks_links() const { return x_lacks_links; }

    // Whether a connected broker knows this version of an API.
    bool offers(std::int32_t broker, kafka::ApiKey key, std::int16_t version);
    const std::string& bootstrap() const { return x_bootstrap; }

 private:
    static constexpr std::int32_t kRetries = 3;

    template <class T>
    typename admin::Call<T>::Then telling(const kafka::Target& target, Then<T> then,
                                          bool is_optional = false) {
        return [this, peer = name_of(target), is_optional, then = std::move(then)](Result<T> got) {
            if (is_optional && !got && got.error().code == Errc::unsupported) {
                got = T();
            }
            const bool is_refused = admin::refusal_of(got) != kafka::ErrorCode::none;
            const Trouble trouble = got          ? kafka_trouble(to_wire(kafka::top_error(*got)))
                                    : is_refused ? kafka_trouble(got)
                                                 : trouble_of(got.error(), peer);
            then(trouble ? nullptr : &*got, trouble);
        };
    }
    Trouble trouble_of(const Error& error, const std::string& peer);
    std::string name_of(const kafka::Target& target) const;
    void list_offsets(const std::string& topic, std::int64_t timestamp,
                      std::int64_t Extent::* field,
                      const std::shared_ptr<std::vector<Extent>>& extents, std::int32_t leader,
                      const std::function<void()>& done);

    std::string x_bootstrap;
    kafka::ClusterClient x_cluster;
    bool x_is_refreshing = false;
    bool x_lacks_links = false;
};

}  // namespace millrace::console
