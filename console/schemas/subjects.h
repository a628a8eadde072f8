// The subjects and schemas of a registry with Confluent's API. It only reads.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "console/change_request.h"
#include "lib/runtime/life.h"
#include "registry/client/schema_loader.h"

namespace millrace::console {

// Whether the strategy TopicName or TopicRecordName can give the topic this subject. Pure.
bool is_subject_of(std::string_view subject, const std::string& topic);

class Subjects {
 public:
    // A slow registry must not use up the console's places for calls, or the browser's connections.
    static constexpr long kOpenMax = 16;
    static constexpr Duration kPatience = 8s;
    // Each row of the list takes a request.
    static constexpr std::size_t kRowsMax = 25;

    Subjects(runtime::Loop& loop, runtime::Network& network, registry::ClientSettings settings);

    std::string urls() const { return x_client->settings().shown_urls(); }
    // The parameter `topic` chooses the subjects of one topic.
    void show_subjects(const CallPtr& call);
    // The parameters are `name`, `version`, and `against` for the version to compare it with.
    void show_subject(const CallPtr& call);
    // The parameter `id` is a number or a GUID, and `subject` helps to find its context.
    void show_schema(const CallPtr& call);
    // Asks whether `value`, with the format and references of the latest version, may follow it.
    void test_version(const CallPtr& call, const ChangeRequest& change);
    // Encodes the key and the value by the latest versions of their subjects, or fails the call.
    void encode(const CallPtr& call, const ChangeRequest& change,
                const std::function<void(ChangeRequest)>& then);

 private:
    struct Inquiry;
    using InquiryPtr = std::shared_ptr<Inquiry>;

    // Fails the call unless the registry answers in time.
    void begin(const CallPtr& call, std::string target,
               const std::function<void(const InquiryPtr&, const nlohmann::json&)>& then);
    // Adds an answer to the inquiry. It is null after a failure, with a warning unless that is a 404.
    void add(const InquiryPtr& inquiry, const std::string& name, std::string target,
             nlohmann::json (*shape)(const nlohmann::json&));
    void encode_part(const InquiryPtr& inquiry, const std::string& part,
                     const std::string& subject);

    runtime::Loop& x_loop;
    std::unique_ptr<registry::RegistryClient> x_client;
    registry::SchemaLoader x_loader{x_loop, *x_client};
    std::shared_ptr<bool> x_open = std::make_shared<bool>();  // every inquiry holds a copy
    runtime::Life x_life;
};

}  // namespace millrace::console
