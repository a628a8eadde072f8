// The texts of a schema and of its references, and where a $ref leads in them.
#pragma once

#include <deque>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "lib/base/ordered_json.h"
#include "registry/json_schema/drafts.h"
#include "registry/schema/schema.h"

namespace millrace::registry::json_schema {

// A document, or a subschema with an $id of its own.
struct Resource {
    const OrderedJson* root = nullptr;
    std::string address;
    Draft draft = Draft::v7;
    bool is_referenced = false;  // it stands in a reference, and not in the schema itself
    std::map<std::string, const OrderedJson*> anchors;
};

struct Located {
    const OrderedJson* value = nullptr;
    const Resource* resource = nullptr;
};

class Documents {
 public:
    explicit Documents(bool is_stored = false) : x_is_stored(is_stored) {}
    Documents(const Documents&) = delete;
    Documents& operator=(const Documents&) = delete;

    // Called once.
    Status load(std::string_view text, std::span<const Referenced> references);

    Located root() const { return locate(x_documents.front().value, x_resources.front()); }
    // A value that stands directly in a schema of the resource.
    Located locate(const OrderedJson& value, const Resource& around) const;
    // Follows the value of a $ref.
    Result<Located> follow(const OrderedJson& ref, const Resource& around) const;
    // For a $dynamicRef or $recursiveRef that `follow` has led to `first`: where it ends, or
    // nothing if that depends on the way by which a validator comes.
    std::optional<Located> follow_dynamic(const OrderedJson& ref, Located first) const;
    // The normalized text of all documents.
    std::string whole_text() const;

    // An error whose message starts with the place of the value.
    std::unexpected<Error> fault(const OrderedJson& value, std::string_view message,
                                 Errc code = Errc::malformed) const;
    // In a stored schema, it notes the error and returns none. The faulty keyword has no effect.
    Status tolerate(Status status) const;
    const Faults& faults() const { return x_faults; }

 private:
    struct Document {
        std::string name;
        OrderedJson value;
    };

    Status add(std::string_view name, std::string_view text);
    Status scan(const OrderedJson& schema, Resource* resource);
    Result<Resource*> identify(const OrderedJson& schema, Resource* around);
    void note_anchors(const OrderedJson& schema, Resource& resource);

    bool x_is_stored;
    mutable Faults x_faults;  // only parsing adds to them
    mutable std::size_t x_tolerated = 0;
    std::deque<Document> x_documents;
    std::deque<Resource> x_resources;
    std::map<std::string, const Resource*> x_by_name;
    std::map<std::string, const Resource*> x_by_address;
    std::map<const OrderedJson*, const Resource*> x_by_root;
    // $recursiveAnchor has the empty name.
    std::map<std::string, std::vector<Located>> x_dynamic_anchors;
};

}  // namespace millrace::registry::json_schema
