#include "operator/kube/informer.h"

#include <nlohmann/json.hpp>

#include "lib/base/check.h"
#include "lib/base/log.h"
#include "operator/kube/json_text.h"

namespace millrace::kube_operator::kube {

Informer::Informer(runtime::Loop& loop, Client& client, ResourceType type, ListScope scope,
                   InformerLimits limits)
    : x_loop(loop),
      x_client(client),
      x_type(std::move(type)),
      x_scope(std::move(scope)),
      x_limits(limits),
      x_backoff(limits.retry_first, limits.retry_longest),
      x_alive(std::make_shared<bool>(true)) {}

Informer::~Informer() {
    *x_alive = false;
    x_loop.cancel(x_timer);
}

void Informer::start(OnChange on_change, std::function<void()> on_synced) {
    x_on_change = std::move(on_change);
    x_on_synced = std::move(on_synced);
    read_list();
}

JsonPtr Informer::Entry::object() const {
    if (parsed) {
        return parsed;
    }
    Result<nlohmann::json> read = parse_json(text);
    CHECK(read.has_value(), "the text was made of an object");
    return std::make_shared<const nlohmann::json>(std::move(*read));
}

JsonPtr Informer::find(const ObjectName& name) const {
    auto found = x_objects.find(name);
    return found == x_objects.end() ? nullptr : found->second.object();
}

std::vector<JsonPtr> Informer::all(const std::string& name_space, std::string_view group) const {
    std::vector<JsonPtr> out;
    for (auto at = x_objects.lower_bound({name_space, ""});
         at != x_objects.end() && (name_space.empty() || at->first.name_space == name_space);
         ++at) {
        if (group.empty() || at->second.group == group) {
            out.push_back(at->second.object());
        }
    }
    return out;
}

void Informer::read_list() {
    ++x_lists;
    x_client.list(x_type, x_scope, [this, alive = x_alive](Result<JsonPtr> list) {
        if (!*alive) {
            return;
        }
        if (!list && x_limits.is_optional && x_resource_version.empty() &&
            (list.error().code == Errc::not_found || list.error().code == Errc::invalid_argument)) {
            skip_list(list.error());
            return;
        }
        list ? take_list(*list) : fail_list(list.error().to_string());
    });
}

void Informer::skip_list(const Error& why) {
    if (!x_synced) {
        log_warning("informer", "{} are ignored until they can be listed: {}", x_type.plural,
                    why.message);
    }
    x_problem.clear();
    retry(true);
    mark_synced();
}

void Informer::fail_list(const std::string& why) {
    x_problem = fmt::format("{} could not be listed: {}", x_type.plural, why);
    log_warning("informer", "{}{}",
                x_scope.name_space.empty() ? "" : "namespace " + x_scope.name_space + ": ",
                x_problem);
    retry(true);
}

void Informer::take_list(const JsonPtr& list) {
    const nlohmann::json& items = value_at(*list, {"items"});
    if (!items.is_array() || items.size() > x_limits.objects_max) {
        fail_list(fmt::format("the list has no items or more than {}", x_limits.objects_max));
        return;
    }
    x_problem.clear();
    std::map<ObjectName, const nlohmann::json*> listed;
    for (const nlohmann::json& item : items) {
        if (item.is_object()) {
            listed[name_of(item)] = &item;
        }
    }
    std::vector<ObjectName> gone;
    for (const auto& [name, entry] : x_objects) {
        if (!listed.contains(name)) {
            gone.push_back(name);
        }
    }
    for (const ObjectName& name : gone) {
        erase(name);
    }
    for (const auto& [name, item] : listed) {
        // The items of a list do not repeat their kind; everybody above wants it.
        nlohmann::json object = *item;
        object["apiVersion"] = x_type.api_version();
        object["kind"] = x_type.kind;
        store(name, std::make_shared<const nlohmann::json>(std::move(object)));
    }
    x_resource_version = text_at(*list, {"metadata", "resourceVersion"});
    // The pause stays as it is: a server that answers every watch with 410 must not be asked for all objects five times a second.
    open_watch();
    mark_synced();
}

void Informer::mark_synced() {
    if (!x_synced) {
        x_synced = true;
        if (x_on_synced) {
            x_on_synced();
        }
    }
}

void Informer::store(const ObjectName& name, JsonPtr object) {
    std::string version = text_at(*object, {"metadata", "resourceVersion"});
    const auto [slot, is_new] = x_objects.try_emplace(name);
    Entry& entry = slot->second;
    if (!is_new && entry.version == version) {
        return;
    }
    // Nobody reads them here, and they are half of a small object.
    if (!value_at(*object, {"metadata", "managedFields"}).is_null()) {
        nlohmann::json lean = *object;
        lean["metadata"].erase("managedFields");
        object = std::make_shared<const nlohmann::json>(std::move(lean));
    }
    const JsonPtr before = is_new ? nullptr : entry.object();
    entry.version = std::move(version);
    entry.group = text_at(*object, {"metadata", "labels", x_limits.group_label});
    if (x_limits.keeps_text) {
        entry.text = to_text(*object);
        entry.text.shrink_to_fit();
    } else {
        entry.parsed = object;
    }
    x_on_change(name, before, object);
}

void Informer::erase(const ObjectName& name) {
    auto found = x_objects.find(name);
    if (found == x_objects.end()) {
        return;
    }
    const JsonPtr before = found->second.object();
    x_objects.erase(found);
    x_on_change(name, before, nullptr);
}

void Informer::open_watch() {
    x_opened = x_loop.now();
    x_watch =
        x_client.watch(x_type, x_scope, x_resource_version,
                       {[this](WatchEventKind kind, JsonPtr object) { take_event(kind, object); },
                        [this](const Status& why) { end_watch(why); }});
}

void Informer::take_event(WatchEventKind kind, const JsonPtr& object) {
    x_resource_version = text_at(*object, {"metadata", "resourceVersion"});
    x_backoff.succeeded();
    if (kind == WatchEventKind::deleted) {
        erase(name_of(*object));
    } else if (kind != WatchEventKind::bookmark) {
        store(name_of(*object), object);
    }
}

void Informer::end_watch(const Status& why) {
    // Only a server that ends watches soon is asked with growing pauses: what happens in a pause is seen after it.
    if (x_loop.now() - x_opened > x_limits.retry_longest) {
        x_backoff.succeeded();
    }
    if (why) {
        // The server's time for one watch is over; the next one begins where this one ended.
        retry(false);
        return;
    }
    // After a refusal, the list shows whether the right to read is gone.
    const Errc code = why.error().code;
    const bool with_list =
        code == Errc::not_found || code == Errc::malformed || code == Errc::invalid_argument;
    log_debug("informer", "the watch of {} ended: {}", x_type.plural, why.error().to_string());
    retry(with_list);
}

void Informer::retry(bool with_list) {
    const Duration pause = std::max(x_backoff.failed(), x_client.retry_after(x_scope.name_space));
    x_timer = x_loop.run_after(pause, [this, with_list] {
        if (with_list || x_resource_version.empty()) {
            read_list();
        } else {
            open_watch();
        }
    });
}

}  // namespace millrace::kube_operator::kube
