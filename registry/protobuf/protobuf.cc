#include "registry/protobuf/protobuf.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>

#include <utility>
#include <vector>

#include "lib/base/base64.h"
#include "lib/base/unicode.h"
#include "registry/protobuf/compatibility.h"
#include "registry/protobuf/file_set.h"
#include "registry/protobuf/message_codec.h"
#include "registry/protobuf/printer.h"

namespace millrace::registry {
namespace {

class ProtobufSchema final : public Schema {
 public:
    ProtobufSchema(protobuf::FileSet files, std::string canonical, std::string spelling)
        : files_(std::move(files)),
          canonical_(std::move(canonical)),
          spelling_(std::move(spelling)) {}

    const google::protobuf::FileDescriptor& file() const { return *files_.root; }

    std::string canonical() const override { return canonical_; }
    std::string stored_spelling() const override { return spelling_; }
    std::string normalized() const override { return print(protobuf::Order::sorted, canonical_); }
    std::string key() const override { return print(protobuf::Order::key, files_.key); }
    std::string indexes() const override { return files_.indexes; }
    const Faults& faults() const override { return files_.faults; }

    std::string in_format(std::string_view format) const override {
        if (format != "serialized" || !faults().empty()) {
            return {};
        }
        google::protobuf::FileDescriptorProto proto;
        file().CopyTo(&proto);
        return to_base64(proto.SerializeAsString());
    }

    Result<std::vector<Incompatibility>> check_reads(const Schema& writer,
                                                     const ComparisonOptions&) const override {
        const auto* other = dynamic_cast<const ProtobufSchema*>(&writer);
        if (other == nullptr) {
            return fail(Errc::invalid_argument, "the writer's schema is not a Protobuf schema");
        }
        return protobuf::find_incompatibilities(file(), other->file());
    }

 private:
    // It has the parts of the canonical text in another order, so printing it cannot fail.
    std::string print(protobuf::Order order, const std::string& of_outline) const {
        return faults().empty() ? print_file(file(), order).value_or(canonical_) : of_outline;
    }

    protobuf::FileSet files_;
    std::string canonical_;
    std::string spelling_;
};

Result<std::unique_ptr<const Schema>> make_schema(std::string_view text,
                                                  std::span<const Referenced> references) {
    protobuf::FileSet files = TRY(protobuf::load_files(text, references));
    std::string canonical = TRY(protobuf::print_file(*files.root, protobuf::Order::declared));
    const std::string indexes = files.indexes;
    if (canonical != text) {
        // The canonical text is what gets stored, so it has to be readable and within the limits.
        files = {};
        files = TRY(with_context("in the canonical text of the schema",
                                 protobuf::load_files(canonical, references)));
    }
    files.indexes = indexes;
    std::string spelling;
    if (!indexes.empty()) {
        spelling = TRY(protobuf::print_file(*files.root, protobuf::Order::with_entries));
        // A text that spells out only some of its entries has to stay as it is.
        if (spelling != text &&
            TRY(protobuf::load_files(spelling, references)).indexes != indexes &&
            text.contains('{')) {
            spelling = text;
        }
    }
    return std::make_unique<const ProtobufSchema>(std::move(files), std::move(canonical),
                                                  std::move(spelling));
}

// libprotobuf would write its warnings to stderr, with the text of the schema in them.
void silence_library() {
    [[maybe_unused]] static auto* const former = google::protobuf::SetLogHandler(nullptr);
}

template <class Work>
auto with_library(Work work) -> decltype(work()) {
    silence_library();
    try {
        return work();
    } catch (const google::protobuf::FatalException& fault) {
        return fail(Errc::malformed,
                    "libprotobuf cannot process the schema: " + unicode::excerpt(fault.message()));
    }
}

}  // namespace

Result<std::unique_ptr<const Schema>> parse_protobuf(std::string_view text,
                                                     std::span<const Referenced> references) {
    return with_library([&] { return make_schema(text, references); });
}

Result<std::unique_ptr<const Schema>> parse_stored_protobuf(
    std::string_view text, std::span<const Referenced> references) {
    auto schema = parse_protobuf(text, references);
    // An outline is stored as it was given, which base64 cannot be.
    if (schema || schema.error().code == Errc::too_large || !text.contains(';')) {
        return schema;
    }
    auto files = TRY(with_library([&] { return protobuf::load_files(text, references, true); }));
    if (files.faults.empty()) {
        files.faults.insert(schema.error().message);
    }
    return std::make_unique<const ProtobufSchema>(std::move(files), std::string(text), "");
}

Result<std::shared_ptr<const Codec>> make_protobuf_codec(std::string_view text,
                                                         std::span<const Referenced> references) {
    const auto load = [&] { return protobuf::load_files(text, references); };
    return protobuf::codec_of(TRY(with_library(load)));
}

}  // namespace millrace::registry
