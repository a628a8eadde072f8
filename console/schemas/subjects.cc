#include "console/schemas/subjects.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

#include "console/wording.h"
#include "lib/base/json.h"
#include "lib/base/json_path.h"
#include "lib/base/text.h"
#include "lib/runtime/count_down.h"

namespace millrace::console {
namespace {

using nlohmann::json;

Trouble registry_trouble(const Error& error) {
    const std::string_view cause = trim_text(error.message, ". ");
    if (error.is_denied) {
        return {
            Trouble::denied,
            fmt::format(
                "The schema registry has refused the console: {}. Check --registry-config and the rights of its user.",
                cause)};
    }
    const bool is_lost = error.code == Errc::connection_lost || error.code == Errc::timed_out;
    return {is_lost                         ? Trouble::unreachable
            : error.code == Errc::not_found ? Trouble::not_found
                                            : Trouble::failed,
            fmt::format("The request to the schema registry has failed: {}.", cause)};
}

std::string subject_path(std::string_view subject) {
    return "/subjects/" + runtime::percent_encode(subject) + "/versions";
}

// The following functions give the page the shapes that it expects, whatever the registry sends.
json version_summary(const json& answer) {
    const std::string_view type = view_at(answer, {"schemaType"});
    return object({{"version", number_at(answer, {"version"})},
                   {"id", number_at(answer, {"id"})},
                   {"type", type.empty() ? "AVRO" : type}});
}

json version_list(const json& answer) {
    json list = json::array();
    for (const json& one : answer) {
        list.push_back(object({{"name", view_at(one, {"name"})},
                               {"subject", view_at(one, {"subject"})},
                               {"version", number_at(one, {"version"})}}));
    }
    return list;
}

json whole_version(const json& answer) {
    json version = version_summary(answer);
    version["text"] = text_at(answer, {"schema"});
    version["references"] = version_list(value_at(answer, {"references"}));
    for (const char* const name : {"metadata", "ruleSet"}) {
        const json& part = value_at(answer, {name});
        version[name] = part.is_object() ? part.dump() : "";
    }
    return version;
}

std::set<std::int64_t> numbers_in(const json& answer) {
    std::set<std::int64_t> numbers;
    for (const json& one : answer) {
        if (one.is_number_unsigned()) {
            numbers.insert(one.get<std::int64_t>());
        }
    }
    return numbers;
}

// The URL of a context lists its subjects with their prefix.
std::string_view without_context(std::string_view subject, std::string_view urls) {
    return urls.contains("/contexts/") ? subject.substr(subject.rfind(':') + 1) : subject;
}

json number_list(const json& answer) {
    return numbers_in(answer);
}

json level_name(const json& answer) {
    return text_at(answer, {"compatibilityLevel"});
}

json mode_name(const json& answer) {
    return text_at(answer, {"mode"});
}

// Replaces the text of a key or a value with what a serializer would write.
Status encode_by(const registry::SchemaAnswer& latest, const Result<registry::LoadedSchema>& loaded,
                 const std::string& part, ChangeRequest& record) {
    TRY(registry::check_rules(latest.content.rules));
    const auto codec = TRY(loaded).schema.codec;
    const bool is_key = part == "key";
    const auto indexes = TRY(codec->find_message(is_key ? "" : record.message));
    std::optional<std::string>& data = is_key ? record.key : record.value;
    const std::string payload =
        TRY(codec->encode(*data, {.indexes = indexes, .style = registry::JsonStyle::readable}));
    const std::string prefix = TRY(registry::frame_prefix({.number = latest.id}, indexes));
    const bool is_null = latest.content.type == registry::kAvroType && trim_text(*data) == "null";
    data = is_null ? std::nullopt : std::optional(prefix + payload);
    record.encoding += fmt::format(" The {} is encoded by the schema {} of the subject {}.", part,
                                   latest.id, latest.subject);
    record.properties.erase(part + ".serializer");
    if (!is_key) {
        record.properties["use.schema.id"] = std::to_string(latest.id);
        record.properties["value.schema.full.name"] = codec->type_name(indexes, "");
    }
    return {};
}

}  // namespace

bool is_subject_of(std::string_view subject, const std::string& topic) {
    if (subject.starts_with(":.")) {
        subject.remove_prefix(subject.find(':', 1) + 1);
    }
    return subject.starts_with(topic + '-') && !subject.substr(topic.size() + 1).contains('-');
}

struct Subjects::Inquiry {
    CallPtr call;
    std::shared_ptr<bool> place;
    json parts = json::object();
    runtime::CountDown asked;
    ChangeRequest record;
    bool has_failed = false;

    void fail(const Trouble& trouble) {
        has_failed = true;
        call->fail(trouble);
    }
    // The callback must not own the inquiry. The last request keeps it alive.
    void finish(std::function<void(Call&, json&)> then) {
        std::move(asked).wait(
            [this, then = std::move(then)] { has_failed ? void() : then(*call, parts); });
    }
};

Subjects::Subjects(runtime::Loop& loop, runtime::Network& network,
                   registry::ClientSettings settings)
    : x_loop(loop), x_client(registry::make_registry_client(loop, network, std::move(settings))) {}

void Subjects::begin(const CallPtr& call, std::string target,
                     const std::function<void(const InquiryPtr&, const json&)>& then) {
    if (x_open.use_count() > kOpenMax) {
        return call->fail(Trouble::busy, "Too many requests are waiting for the schema registry.");
    }
    const auto inquiry = std::make_shared<Inquiry>(Inquiry{.call = call, .place = x_open});
    x_loop.run_after(kPatience, x_life.guard([this, waiting = std::weak_ptr(inquiry)] {
        if (const InquiryPtr late = waiting.lock()) {
            late->fail({Trouble::unreachable,
                        fmt::format("The schema registry at {} has not answered within {}.", urls(),
                                    time_text(kPatience))});
        }
    }));
    x_client->get(std::move(target), [this, inquiry, then](const Result<std::string>& body) {
        if (!body) {
            return inquiry->call->fail(registry_trouble(body.error()));
        }
        const json answer = json_or_null(*body);
        if (!answer.is_array() && !value_at(answer, {"schema"}).is_string()) {
            return inquiry->call->fail(
                Trouble::failed,
                fmt::format("The answer of {} is not that of a schema registry. Check --registry.",
                            urls()));
        }
        then(inquiry, answer);
    });
}

void Subjects::add(const InquiryPtr& inquiry, const std::string& name, std::string target,
                   json (*shape)(const json&)) {
    inquiry->parts[name] = nullptr;
    x_client->get(std::move(target),
                  [=, done = inquiry->asked.add()](const Result<std::string>& body) {
                      if (body) {
                          inquiry->parts[name] = shape(json_or_null(*body));
                      } else if (body.error().code != Errc::not_found) {
                          inquiry->call->warn(registry_trouble(body.error()).message);
                      }
                      done();
                  });
}

void Subjects::encode_part(const InquiryPtr& inquiry, const std::string& part,
                           const std::string& subject) {
    const auto done = inquiry->asked.add();
    x_client->get(subject_path(subject) + "/latest", [=, this](const Result<std::string>& body) {
        const auto latest = registry::read_schema_answer(body);
        if (!latest) {
            return inquiry->fail(registry_trouble(latest.error()));
        }
        x_loader.load(latest->content, subject, [=](const Result<registry::LoadedSchema>& loaded) {
            if (const Status made = encode_by(*latest, loaded, part, inquiry->record); !made) {
                inquiry->fail({Trouble::invalid,
                               fmt::format("The {} cannot be encoded by the subject {}: {}.", part,
                                           subject, made.error().message)});
            }
            done();
        });
    });
}

void Subjects::encode(const CallPtr& call, const ChangeRequest& change,
                      const std::function<void(ChangeRequest)>& then) {
    begin(call, "/subjects", [=, this](const InquiryPtr& inquiry, const json& answer) {
        std::set<std::string> names;
        for (const json& one : answer) {
            if (const auto name = view_at(one, {}); is_subject_of(name, change.topic)) {
                names.emplace(without_context(name, urls()));
            }
        }
        const bool encodes_key = names.erase(change.topic + "-key") > 0 && change.key;
        const std::string subject =
            change.subject.empty() ? change.topic + "-value" : change.subject;
        const bool encodes_value = change.value && (!names.empty() || !change.subject.empty());
        if (encodes_value && change.subject.empty() && !names.contains(subject)) {
            return call->fail(
                Trouble::invalid,
                fmt::format("Name the subject of the value, such as {}, or send plain text.",
                            *names.begin()));
        }
        constexpr const char* kText = "org.apache.kafka.common.serialization.StringSerializer";
        ChangeRequest& record = inquiry->record = change;
        record.typed = std::make_shared<const ChangeRequest>(change);
        record.properties = {{"schema.registry.url", urls()},
                             {"use.latest.version", "true"},
                             {"json.style", "readable"},
                             {"key.serializer", kText},
                             {"value.serializer", kText}};
        if (encodes_key) {
            encode_part(inquiry, "key", change.topic + "-key");
        }
        if (encodes_value) {
            encode_part(inquiry, "value", subject);
        }
        if (!encodes_key && !encodes_value) {
            record.properties.clear();
            record.encoding = answer.empty() ? "" : " No schema applies, so it is plain text.";
        }
        inquiry->finish([then, &record](Call&, json&) { then(record); });
    });
}

void Subjects::test_version(const CallPtr& call, const ChangeRequest& change) {
    if (change.name.empty() || !change.value) {
        return call->fail(Trouble::invalid,
                          "A test takes a subject as name, and a schema as value.");
    }
    const std::string path = subject_path(change.name);
    begin(call, path + "/latest", [=, this](const InquiryPtr& inquiry, const json& latest) {
        const json offer = object({{"schema", change.value},
                                   {"schemaType", version_summary(latest)["type"]},
                                   {"references", version_list(value_at(latest, {"references"}))}});
        const auto tell = [inquiry, call](const Result<std::string>& body) {
            if (!body) {
                return inquiry->fail(registry_trouble(body.error()));
            }
            const json verdict = json_or_null(*body);
            for (const json& reason : value_at(verdict, {"messages"})) {
                call->warn(text_at(reason, {}));
            }
            const bool fits = value_at(verdict, {"is_compatible"}) == true;
            call->answer({{"summary", fits ? "It is compatible." : "It is not compatible."}});
        };
        x_client->post("/compatibility" + path + "?verbose=true", offer.dump(), tell);
    });
}

void Subjects::show_subjects(const CallPtr& call) {
    begin(call, "/subjects", [this, call](const InquiryPtr& inquiry, const json& names) {
        std::vector<Row> rows;
        for (const json& one : names) {
            const auto* const name = one.get_ptr<const std::string*>();
            if (name != nullptr &&
                (!call->has("topic") || is_subject_of(*name, call->text("topic")))) {
                rows.push_back({*name});
            }
        }
        std::ranges::sort(rows, {}, &Row::name);
        const std::size_t total = call->select(rows);
        rows.resize(std::min(rows.size(), kRowsMax));
        for (const Row& row : rows) {
            add(inquiry, std::string(row.name), subject_path(row.name) + "/latest",
                version_summary);
        }
        inquiry->finish([total](Call& asked, json& parts) {
            json items = json::array();
            for (auto part = parts.begin(); part != parts.end(); ++part) {
                items.push_back(object({{"name", part.key()}, {"latest", *part}}));
            }
            asked.answer({{"subjects", asked.page_of(total, std::move(items))}});
        });
    });
}

void Subjects::show_subject(const CallPtr& call) {
    const std::string path = subject_path(call->text("name"));
    begin(call, path, [this, call, path](const InquiryPtr& inquiry, const json& answer) {
        const std::set<std::int64_t> versions = numbers_in(answer);
        const auto chosen =
            versions.find(call->has("version") || versions.empty() ? call->number("version")
                                                                   : *versions.rbegin());
        if (chosen == versions.end() ||
            (call->has("against") && !versions.contains(call->number("against")))) {
            return call->fail(Trouble::not_found,
                              "The subject has no such version. It may have been deleted.");
        }
        const std::string setting =
            runtime::percent_encode(call->text("name")) + "?defaultToGlobal=true";
        inquiry->parts["versions"] = number_list(answer);
        add(inquiry, "schema", fmt::format("{}/{}", path, *chosen), whole_version);
        add(inquiry, "referenced_by", fmt::format("{}/{}/referencedby", path, *chosen),
            number_list);
        add(inquiry, "compatibility", "/config/" + setting, level_name);
        add(inquiry, "mode", "/mode/" + setting, mode_name);
        if (call->has("against")) {
            add(inquiry, "against", fmt::format("{}/{}", path, call->number("against")),
                whole_version);
        }
        inquiry->finish([](Call& asked, json& parts) { asked.answer({{"subject", parts}}); });
    });
}

void Subjects::show_schema(const CallPtr& call) {
    const std::string& id = call->text("id");
    if (id.empty() || id.find_first_not_of("0123456789abcdef-") != std::string::npos) {
        return call->fail(Trouble::invalid, "A schema is named by its number or its GUID.");
    }
    const bool is_guid = id.contains('-');
    const std::string path = (is_guid ? "/schemas/guids/" : "/schemas/ids/") + id;
    const std::string query =
        call->has("subject") ? "?subject=" + runtime::percent_encode(call->text("subject")) : "";
    begin(call, path + query, [=, this](const InquiryPtr& inquiry, const json& answer) {
        inquiry->parts["schema"] = whole_version(answer);
        if (!is_guid) {
            add(inquiry, "uses", path + "/versions" + query, version_list);
        }
        inquiry->finish([](Call& asked, json& parts) {
            asked.answer({{"schema", parts["schema"]}, {"uses", parts["uses"]}});
        });
    });
}

}  // namespace millrace::console
