#include "registry/protobuf/file_set.h"

#include <fmt/format.h>
#include <google/protobuf/compiler/parser.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "lib/base/base64.h"
#include "registry/protobuf/budget.h"
#include "registry/protobuf/built_in.h"
#include "registry/protobuf/declarations.h"

namespace millrace::registry::protobuf {
namespace {

// The name of a file is no part of its schema. Clients expect this one.
constexpr std::string_view kRootName = "default";
constexpr std::string_view kMetaPath = "confluent/meta.proto";

struct SourceFile {
    pb::FileDescriptorProto proto;
    pb::compiler::SourceLocationTable locations;  // empty for a descriptor
    FieldNames renamed;
};

class FirstBuildError final : public pb::DescriptorPool::ErrorCollector {
 public:
    explicit FirstBuildError(const SourceFile& source) : source_(source) {}

    void AddError(const std::string& file, const std::string& element, const pb::Message* part,
                  ErrorLocation location, const std::string& text) override {
        if (faults.size() < kFaultsMax) {  // an unknown option is one fault, wherever it is used
            faults.insert((location == OPTION_NAME ? "" : element + ": ") + reason(text));
        }
        if (!message.empty()) {
            return;
        }
        const auto* const option = dynamic_cast<const pb::UninterpretedOption*>(part);
        is_about_meta_option = location == OPTION_NAME && option != nullptr &&
                               option->name_size() > 0 &&
                               option->name(0).name_part().starts_with("confluent.");
        int line = -1;
        int column = 0;
        source_.locations.Find(part, location, &line, &column);
        message = position(line, column) +
                  (element == file ? "" : unicode::excerpt(element) + ": ") + reason(text);
    }

    std::string message;
    Faults faults;
    bool is_about_meta_option = false;

 private:
    const SourceFile& source_;
};

Status decode_descriptor(const std::string& bytes, pb::FileDescriptorProto& proto) {
    if (bytes.size() > kDescriptorBytesMax) {
        return fail(Errc::too_large,
                    fmt::format("the descriptor has {} bytes, and the limit is {}; send the text",
                                bytes.size(), kDescriptorBytesMax));
    }
    if (!proto.ParseFromString(bytes)) {
        return fail(Errc::malformed,
                    "the schema is neither a .proto file nor a FileDescriptorProto in base64");
    }
    if (proto.syntax() == "editions") {
        return refuse_editions();
    }
    proto.clear_name();
    proto.clear_source_code_info();
    return {};
}

Status parse_source(std::string_view text, SourceFile& source) {
    pb::io::ArrayInputStream input(text.data(), static_cast<int>(text.size()));
    FirstSyntaxError errors;
    pb::io::Tokenizer tokenizer(&input, &errors);
    pb::compiler::Parser parser;
    parser.RecordErrorsTo(&errors);
    parser.RecordSourceLocationsTo(&source.locations);
    if (!parser.Parse(&tokenizer, &source.proto) || !errors.message.empty()) {
        return fail(Errc::malformed, errors.message);
    }
    delete source.proto.release_source_code_info();  // clearing it would keep the memory
    return {};
}

// Confluent's converter for Kafka Connect uses the options of meta.proto without importing it.
bool lacks_meta_import(const pb::FileDescriptorProto& proto, const FirstBuildError& error) {
    return error.is_about_meta_option &&
           std::count(proto.dependency().begin(), proto.dependency().end(), kMetaPath) == 0;
}

class Loader {
 public:
    Loader(FileSet& files, std::span<const Referenced> references, bool takes_outlines)
        : files_(files), pool_(*files.pool), takes_outlines_(takes_outlines) {
        for (const Referenced& reference : references) {
            texts_[reference.name] = reference.text;
        }
    }

    Result<const pb::FileDescriptor*> load(const std::string& name, std::string_view text) {
        SourceFile source;
        const bool is_text = TRY(in_file(name, read(text, source)));
        importers_.push_back(name);
        for (const std::string& path : source.proto.dependency()) {
            TRY(load_import(path));
        }
        TRY(in_file(name, budget_.charge_declarations(source.proto, is_text)));
        // A file may use the newer standard options without importing anything.
        if (budget_.has_foreign_options() && source.proto.package() != "google.protobuf" &&
            std::ranges::count(importers_, kDescriptorPath) == 0 &&
            pool_.FindMessageTypeByName("google.protobuf.FileOptions") == nullptr) {
            TRY(load_import(std::string(kDescriptorPath)));
        }
        source.proto.set_name(name);
        if (name == kRootName) {
            files_.indexes = raised_indexes(source.proto, is_text);
            files_.key = takes_outlines_ ? unresolved_key(source.proto) : "";
        }
        source.renamed = rename_similar_fields(source.proto);
        FirstBuildError errors(source);
        Result<const pb::FileDescriptor*> file = build(source, errors);
        if (!file && lacks_meta_import(source.proto, errors)) {
            TRY(load_import(std::string(kMetaPath)));
            source.proto.add_dependency(std::string(kMetaPath));
            file = build(source, errors);
        }
        if (!file && takes_outlines_) {
            files_.faults.merge(errors.faults);
            reduce_to_outline(source.proto);
            file = build(source, errors);
        }
        for (int at = 0; file && is_text && at < source.proto.message_type_size(); ++at) {
            note_implied_entries(source.proto.message_type(at), *(*file)->message_type(at));
        }
        importers_.pop_back();
        return in_file(name, std::move(file));
    }

    // The files have passed all checks with their fields renamed. A pool that builds lazily skips
    // the check of similar names, and defers nothing, since it gets the imports first.
    Status restore_renamed_fields() {
        if (takes_outlines_ ||
            std::ranges::all_of(built_, [](const auto& one) { return one.second.empty(); })) {
            return {};
        }
        auto pool = std::make_unique<pb::DescriptorPool>();
        pool->InternalSetLazilyBuildDependencies();
        for (const auto& [file, names] : built_) {
            SourceFile source;
            file->CopyTo(&source.proto);
            restore_names(source.proto, names);
            FirstBuildError errors(source);
            files_.root = pool->BuildFileCollectingErrors(source.proto, &errors);
            if (files_.root == nullptr) {
                return fail(Errc::malformed, errors.message);
            }
        }
        files_.pool = std::move(pool);
        return {};
    }

 private:
    template <class T>
    static Result<T> in_file(const std::string& name, Result<T> result) {
        if (result || name == kRootName) {
            return result;
        }
        return with_context("in the import " + unicode::excerpt(name), std::move(result));
    }

    // The parser leaves the option uninterpreted where the text has it.
    void note_implied_entries(const pb::DescriptorProto& parsed, const pb::Descriptor& built) {
        if (parsed.options().map_entry()) {
            files_.implied_entries.insert(built.full_name());
        }
        for (int at = 0; at < parsed.nested_type_size(); ++at) {
            note_implied_entries(parsed.nested_type(at), *built.nested_type(at));
        }
    }

    // Returns whether it was a .proto file. Base64 has none of the punctuation of one.
    Result<bool> read(std::string_view text, SourceFile& source) {
        TRY(budget_.charge_file(text.size()));
        const std::string_view trimmed = trim_text(text, " \t\r\n");
        if (trimmed.empty()) {
            return fail(Errc::malformed, "the schema is empty");
        }
        if (const std::optional<std::string> bytes = from_base64(trimmed)) {
            TRY(decode_descriptor(*bytes, source.proto));
            return false;
        }
        if (text.starts_with("\xEF\xBB\xBF")) {
            text.remove_prefix(3);
        }
        // Only LF ends a comment in libprotobuf. A stray CR in another file keeps its meaning.
        std::string with_line_feeds;
        if (std::ranges::count(text, '\r') > 2 * std::ranges::count(trimmed, '\n') &&
            text.contains("//")) {
            with_line_feeds = text;
            std::ranges::replace(with_line_feeds, '\r', '\n');
            text = with_line_feeds;
        }
        TRY(budget_.charge_text(text));
        TRY(parse_source(text, source));
        return true;
    }

    Result<const pb::FileDescriptor*> build(const SourceFile& source, FirstBuildError& errors) {
        errors.message.clear();
        errors.faults.clear();
        const pb::FileDescriptor* file = pool_.BuildFileCollectingErrors(source.proto, &errors);
        if (file == nullptr) {
            return fail(Errc::malformed, errors.message);
        }
        built_.emplace_back(file, source.renamed);
        return file;
    }

    Status load_import(const std::string& path) {
        if (pool_.FindFileByName(path) != nullptr) {
            return {};
        }
        if (std::ranges::count(importers_, path) > 0) {
            return fail(Errc::malformed, fmt::format("\"{}\" imports itself, directly or not",
                                                     unicode::excerpt(path)));
        }
        if (importers_.size() > kImportDepthMax) {
            return fail(Errc::too_large,
                        fmt::format("the chain of imports to \"{}\" is longer than {} files",
                                    unicode::excerpt(path), kImportDepthMax));
        }
        if (const auto given = texts_.find(path); given != texts_.end()) {
            TRY(load(path, given->second));
        } else if (path == kDescriptorPath) {
            SourceFile source;
            fill_descriptor_file(source.proto);
            FirstBuildError errors(source);
            TRY(in_file(path, build(source, errors)));
        } else if (const std::optional<std::string> text = built_in_text(path)) {
            TRY(load(path, *text));
        } else if (takes_outlines_) {
            files_.faults.insert("no reference has the import " + unicode::excerpt(path));
            TRY(load(path, R"(syntax = "proto3";)"));
        } else {
            const std::string message = fmt::format(
                "the import \"{}\" is not built in, and no reference has that name; register the "
                "file and add it to the references",
                unicode::excerpt(path));
            return in_file(importers_.back(), Status(fail(Errc::malformed, message)));
        }
        return {};
    }

    FileSet& files_;
    pb::DescriptorPool& pool_;
    bool takes_outlines_;
    std::vector<std::pair<const pb::FileDescriptor*, FieldNames>> built_;  // the root is the last
    std::map<std::string_view, std::string_view> texts_;
    std::vector<std::string> importers_;  // the files that are being loaded, outermost first
    Budget budget_;
};

}  // namespace

Result<FileSet> load_files(std::string_view text, std::span<const Referenced> references,
                           bool takes_outlines) {
    FileSet files{.pool = std::make_unique<pb::DescriptorPool>()};
    Loader loader(files, references, takes_outlines);
    files.root = TRY(loader.load(std::string(kRootName), text));
    TRY(loader.restore_renamed_fields());
    return files;
}

}  // namespace millrace::registry::protobuf
