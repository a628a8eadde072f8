// millrace schemas, for any registry with Confluent's API.
#include <nlohmann/json.hpp>

#include "cli/kafka/connection/registry_options.h"
#include "cli/kafka/verbs/verb.h"
#include "lib/base/json.h"
#include "lib/base/json_path.h"
#include "lib/base/saved_text.h"
#include "lib/base/text.h"
#include "registry/client/registry_client.h"

namespace millrace::cli {
namespace {

class SchemaVerbs {
 public:
    SchemaVerbs(VerbCall& call, registry::ClientSettings settings)
        : x_call(call),
          x_path("/subjects/" + runtime::percent_encode(call.name)),
          x_client(registry::make_registry_client(x_runner.loop(), x_runner.network(),
                                                  std::move(settings))) {}

    Status list() {
        for (const std::string& subject :
             x_call.name.empty() ? TRY(subjects()) : x_call.options.operands()) {
            const auto versions =
                TRY(get("/subjects/" + runtime::percent_encode(subject) + "/versions"));
            x_call.rows.add(
                ObjectText().shown("subject", subject).json("versions", versions.dump()).close());
        }
        return {};
    }

    Status describe() {
        const nlohmann::json found = TRY(get(x_path + version_path()));
        const std::string type = text_at(found, {"schemaType"});
        x_call.rows.add(row()
                            .number("version", number_at(found, {"version"}))
                            .number("id", number_at(found, {"id"}))
                            .text("type", type.empty() ? "AVRO" : type)
                            .text("schema", view_at(found, {"schema"}))
                            .close());
        return {};
    }

    Status create() {
        const nlohmann::json made = TRY(post_schema(x_path + "/versions"));
        x_call.rows.add(row().number("id", number_at(made, {"id"})).close());
        return {};
    }

    Status check() {
        const auto verdict =
            TRY(post_schema("/compatibility" + x_path + version_path() + "?verbose=true"));
        if (!flag_at(verdict, {"is_compatible"})) {
            return invalid("the schema is not compatible: {}",
                           value_at(verdict, {"messages"}).dump());
        }
        x_call.rows.add(row().text("status", "compatible").close());
        return {};
    }

    Status remove() {
        const std::string target = x_path +
                                   (x_call.options.has("schema-version") ? version_path() : "") +
                                   (x_call.options.has("permanent") ? "?permanent=true" : "");
        TRY(ask([&](const auto& then) { x_client->remove(target, then); }));
        x_call.rows.add(row()
                            .text("status", "deleted")
                            .text("registry", x_client->settings().shown_urls())
                            .close());
        return {};
    }

    Result<std::vector<std::string>> subjects() {
        return to_vector<std::string>(TRY(get("/subjects")),
                                      [](const auto& one) { return text_at(one, {}); });
    }

 private:
    ObjectText row() const { return ObjectText().shown("subject", x_call.name); }
    std::string version_path() const {
        return "/versions/" +
               runtime::percent_encode(x_call.options.text_or("schema-version", "latest"));
    }
    Result<nlohmann::json> ask(auto start) {
        x_runner.loop().run_turn(Duration{});  // reads the clock
        return with_context("the registry's answer",
                            read_json(TRY(x_runner.await<Result<std::string>>(start))));
    }
    Result<nlohmann::json> get(const std::string& target) {
        return ask([&](const auto& then) { x_client->get(target, then); });
    }
    Result<nlohmann::json> post_schema(const std::string& target) {
        const auto file = x_call.options.text("schema");
        if (!file) {
            return invalid("name the file of the schema with --schema");
        }
        const char* const usual = file->ends_with(".proto")  ? "protobuf"
                                  : file->ends_with(".json") ? "json"
                                                             : "avro";
        ObjectText body;
        body.text("schemaType", upper_case(x_call.options.text_or("type", usual)));
        body.text("schema", TRY(parse_input_file(*file, decode_saved_text)));
        return ask([&](const auto& then) { x_client->post(target, body.close(), then); });
    }

    VerbCall& x_call;
    std::string x_path;
    EventRunner x_runner;
    std::unique_ptr<registry::RegistryClient> x_client;
};

template <Status (SchemaVerbs::*kStep)()>
Status on_registry(VerbCall& call) {
    const Config properties =
        TRY(client_properties(ClientKind::admin, TRY(cluster_properties(call.options))));
    auto settings = TRY(registry_of(call.options, properties));
    if (!settings) {
        return invalid(
            "no registry is known for this cluster; give --registry, MILLRACE_REGISTRY, or schema.registry.url in the profile");
    }
    SchemaVerbs verbs(call, std::move(*settings));
    Status done = (verbs.*kStep)();
    if (!done && done.error().code == Errc::not_found) {
        if (const auto known = verbs.subjects();
            known && std::ranges::count(*known, call.name) == 0) {
            done.error().message += suggestion(call.name, *known);
        }
    }
    return done;
}

constexpr std::array kSchemaVerbOptions{
    Option{"schema", "file", "The file with the schema."},
    Option{"type", "avro|protobuf|json", "The default is avro, but for .proto and .json files."},
    Option{"schema-version", "number", "Only this version of the subject."},
    Option{"permanent", "", "Erase what was deleted before. Its records cannot be decoded then."},
    kRegistryOption,
    kRegistryConfigOption,
};
constexpr std::array kSchemaVerbs{
    Verb{"list,ls", "[SUBJECT...]", "", on_registry<&SchemaVerbs::list>, "List subjects."},
    Verb{"describe,get", "SUBJECT...", "schema-version", on_registry<&SchemaVerbs::describe>,
         "Show the latest schema."},
    Verb{"create,register", "SUBJECT", "schema,type", on_registry<&SchemaVerbs::create>,
         "Register a schema."},
    Verb{"check,check-compatibility", "SUBJECT", "schema,type,schema-version",
         on_registry<&SchemaVerbs::check>, "Check that a schema is compatible."},
    Verb{"delete,rm", "SUBJECT...", "schema-version,permanent", on_registry<&SchemaVerbs::remove>,
         "Delete subjects, or one version."},
};

}  // namespace

const Noun kSchemasNoun{kSchemaVerbs, kSchemaVerbOptions,
                        "  millrace schemas create orders-value --schema order.avsc\n",
                        Noun::Needs::address};

}  // namespace millrace::cli
