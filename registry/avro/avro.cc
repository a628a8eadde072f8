#include "registry/avro/avro.h"

#include "lib/base/check.h"
#include "registry/avro/compatibility.h"
#include "registry/avro/parser.h"
#include "registry/avro/printer.h"

namespace millrace::registry {
namespace {

class AvroSchema final : public Schema {
 public:
    explicit AvroSchema(avro::Model model) : x_model(std::move(model)) {}

    std::string canonical() const override { return print(avro::Form::canonical); }
    std::string normalized() const override { return print(avro::Form::normalized); }
    std::string key() const override {
        const auto text = avro::print_model(x_model, avro::Form::key);
        return text ? *text : normalized();
    }
    std::string in_format(std::string_view format) const override {
        return format == "resolved" ? print_model(x_model, avro::Form::resolved).value_or("") : "";
    }
    const Faults& faults() const override { return x_model.faults; }

    Result<std::vector<Incompatibility>> check_reads(const Schema& writer,
                                                     const ComparisonOptions&) const override {
        const auto* const other = dynamic_cast<const AvroSchema*>(&writer);
        CHECK(other != nullptr);
        return avro::compare_types(*x_model.root, *other->x_model.root);
    }

 private:
    std::string print(avro::Form form) const {
        Result<std::string> text = avro::print_model(x_model, form);
        CHECK(text.has_value());
        return std::move(*text);
    }

    avro::Model x_model;
};

// The canonical text is what is stored, so it has to be readable.
Status check_canonical(const avro::Model& model, std::span<const Referenced> references) {
    const std::string text = TRY(avro::print_model(model, avro::Form::canonical));
    TRY(avro::parse_model(text, references, avro::Origin::stored));
    return {};
}

Result<std::unique_ptr<const Schema>> parse_from(avro::Origin origin, std::string_view text,
                                                 std::span<const Referenced> references) {
    avro::Model model = TRY(avro::parse_model(text, references, origin));
    if (model.is_rearranged) {
        TRY(with_context("in the canonical text, which defines each type where it is first used",
                         check_canonical(model, references)));
    }
    return std::make_unique<const AvroSchema>(std::move(model));
}

}  // namespace

Result<std::unique_ptr<const Schema>> parse_avro(std::string_view text,
                                                 std::span<const Referenced> references) {
    return parse_from(avro::Origin::fresh, text, references);
}

Result<std::unique_ptr<const Schema>> parse_stored_avro(std::string_view text,
                                                        std::span<const Referenced> references) {
    return parse_from(avro::Origin::stored, text, references);
}

}  // namespace millrace::registry
