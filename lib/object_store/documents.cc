#include "lib/object_store/documents.h"

#include <fmt/format.h>

#include <array>
#include <pugixml.hpp>

#include "lib/base/text.h"
#include "lib/base/unicode.h"

namespace millrace::object_store {
namespace {

constexpr std::string_view kNamespace = R"(xmlns="http://s3.amazonaws.com/doc/2006-03-01/")";
constexpr std::string_view kMonthNames = "JanFebMarAprMayJunJulAugSepOctNovDec";

// pugixml expands no entities of a document type, and loads nothing from elsewhere.
Result<pugi::xml_node> root_of(pugi::xml_document& document, std::string_view xml,
                               std::string_view name) {
    const pugi::xml_parse_result parsed =
        document.load_buffer(xml.data(), xml.size(), pugi::parse_default, pugi::encoding_utf8);
    if (!parsed) {
        return fail(Errc::malformed,
                    fmt::format("the answer is not valid XML: {}", parsed.description()));
    }
    const pugi::xml_node root = document.document_element();
    if (root.name() != name) {
        return fail(Errc::malformed, fmt::format("the answer is <{}> instead of <{}>",
                                                 unicode::excerpt(root.name(), 40), name));
    }
    return root;
}

std::unexpected<Error> fail_element(std::string_view name) {
    return fail(Errc::malformed, fmt::format("the answer has no valid <{}>", name));
}

Result<std::string> required_text(pugi::xml_node parent, const char* name) {
    std::string text = parent.child_value(name);
    if (text.empty()) {
        return fail_element(name);
    }
    return text;
}

// A credential goes into a header, so it must not be able to end one.
Result<std::string> header_text(pugi::xml_node parent, const char* name) {
    const std::string_view text = trim_text(parent.child_value(name), " \t\r\n");
    if (text.empty() || !runtime::is_header_value(text)) {
        return fail_element(name);
    }
    return std::string(text);
}

// A store that ignores encoding-type=url leaves out <EncodingType>.
Result<std::string> key_text(pugi::xml_node root, pugi::xml_node parent, const char* name) {
    std::string text = TRY(required_text(parent, name));
    if (std::string_view(root.child_value("EncodingType")) != "url") {
        return text;
    }
    std::optional<std::string> decoded = runtime::percent_decode(text, true);
    if (!decoded) {
        return fail_element(name);
    }
    return std::move(*decoded);
}

Result<bool> is_truncated(pugi::xml_node root) {
    const std::string_view text = root.child_value("IsTruncated");
    if (text != "true" && text != "false") {
        return fail_element("IsTruncated");
    }
    return text == "true";
}

StoreError error_in(pugi::xml_node node) {
    return {node.child_value("Code"), node.child_value("Message"), node.child_value("Region"),
            node.child_value("Key"), node.child_value("RequestId")};
}

// Our objects have no tags. In a bucket that we use without a prefix, a rule with one is taken to be
// for other programs, unless the answer to a write announces it.
bool reaches_prefix(pugi::xml_node rule, std::string_view ours) {
    const auto below = [rule](std::string_view name) {
        return rule.find_node([name](pugi::xml_node node) { return node.name() == name; });
    };
    const std::string_view theirs = below("Prefix").child_value();
    return !below("Key").first_child() &&
           (ours.starts_with(theirs) || (!ours.empty() && theirs.starts_with(ours)));
}

bool loses_objects(pugi::xml_node action) {
    const std::string_view name = action.name();
    const std::string_view target = action.child_value("StorageClass");
    return (name == "Expiration" &&
            (action.child("Days").text().as_uint() > 0 || action.child("Date").first_child())) ||
           (name == "Transition" && (target == "GLACIER" || target == "DEEP_ARCHIVE"));
}

// The fields are the year, month, day, hour, minute and second.
std::optional<WallTime> time_of(const std::array<std::string_view, 6>& fields) {
    constexpr std::array<unsigned, 6> kGreatest{9999, 12, 31, 23, 59, 60};
    std::array<unsigned, 6> numbers{};
    for (std::size_t i = 0; i < fields.size(); ++i) {
        const auto number = parse_integer<unsigned>(fields[i]);
        if (!number || *number > kGreatest[i]) {
            return std::nullopt;
        }
        numbers[i] = *number;
    }
    const std::chrono::year_month_day date(std::chrono::year(static_cast<int>(numbers[0])),
                                           std::chrono::month(numbers[1]),
                                           std::chrono::day(numbers[2]));
    if (!date.ok()) {
        return std::nullopt;
    }
    const std::int64_t days = std::chrono::sys_days(date).time_since_epoch().count();
    return WallTime{(((days * 24 + numbers[3]) * 60 + numbers[4]) * 60 + numbers[5]) * 1000};
}

}  // namespace

std::optional<StoreError> read_error(std::string_view xml) {
    if (!xml.contains("<Error")) {
        return std::nullopt;
    }
    pugi::xml_document document;
    if (const auto root = root_of(document, xml, "Error")) {
        return error_in(*root);
    }
    if (const auto root = root_of(document, xml, "ErrorResponse")) {
        return error_in(root->child("Error"));
    }
    return std::nullopt;
}

Result<Listing> read_listing(std::string_view xml) {
    pugi::xml_document document;
    const pugi::xml_node root = TRY(root_of(document, xml, "ListBucketResult"));
    Listing listing;
    for (const pugi::xml_node entry : root.children("Contents")) {
        const auto size = parse_integer<std::uint64_t>(entry.child_value("Size"));
        if (!size) {
            return fail_element("Size");
        }
        std::string key = TRY(key_text(root, entry, "Key"));
        listing.objects.push_back({std::move(key), *size, entry.child_value("ETag")});
    }
    if (TRY(is_truncated(root))) {
        listing.next = TRY(required_text(root, "NextContinuationToken"));
    }
    return listing;
}

Result<Listing> read_blob_listing(std::string_view xml) {
    pugi::xml_document document;
    const pugi::xml_node root = TRY(root_of(document, xml, "EnumerationResults"));
    if (!root.child("NextMarker")) {
        return fail_element("NextMarker");
    }
    Listing listing{.next = root.child_value("NextMarker")};
    for (const pugi::xml_node blob : root.child("Blobs").children("Blob")) {
        const pugi::xml_node properties = blob.child("Properties");
        const auto size = parse_integer<std::uint64_t>(properties.child_value("Content-Length"));
        if (!size) {
            return fail_element("Content-Length");
        }
        // An account with a hierarchical namespace lists its directories too.
        if (std::string_view(properties.child_value("ResourceType")) != "directory") {
            std::string key = TRY(required_text(blob, "Name"));
            listing.objects.push_back({std::move(key), *size, properties.child_value("Etag")});
        }
    }
    return listing;
}

Result<UploadPage> read_uploads(std::string_view xml) {
    pugi::xml_document document;
    const pugi::xml_node root = TRY(root_of(document, xml, "ListMultipartUploadsResult"));
    UploadPage page;
    for (const pugi::xml_node entry : root.children("Upload")) {
        std::string key = TRY(key_text(root, entry, "Key"));
        std::string id = TRY(required_text(entry, "UploadId"));
        page.uploads.push_back({std::move(key), std::move(id)});
    }
    if (TRY(is_truncated(root))) {
        std::string key = TRY(key_text(root, root, "NextKeyMarker"));
        page.next = Upload{std::move(key), root.child_value("NextUploadIdMarker")};
    }
    return page;
}

Result<std::string> read_upload_id(std::string_view xml) {
    pugi::xml_document document;
    return required_text(TRY(root_of(document, xml, "InitiateMultipartUploadResult")), "UploadId");
}

Status read_completion(std::string_view xml) {
    pugi::xml_document document;
    TRY(root_of(document, xml, "CompleteMultipartUploadResult"));
    return {};
}

Result<std::vector<StoreError>> read_removal(std::string_view xml) {
    pugi::xml_document document;
    const pugi::xml_node root = TRY(root_of(document, xml, "DeleteResult"));
    std::vector<StoreError> errors;
    for (const pugi::xml_node entry : root.children("Error")) {
        errors.push_back(error_in(entry));
    }
    return errors;
}

Result<TemporaryCredentials> read_assumed_role(std::string_view xml) {
    pugi::xml_document document;
    const pugi::xml_node root = TRY(root_of(document, xml, "AssumeRoleWithWebIdentityResponse"));
    const pugi::xml_node node = root.child("AssumeRoleWithWebIdentityResult").child("Credentials");
    TemporaryCredentials result;
    result.credentials.access_key_id = TRY(header_text(node, "AccessKeyId"));
    result.credentials.secret_access_key = TRY(header_text(node, "SecretAccessKey"));
    result.credentials.session_token = TRY(header_text(node, "SessionToken"));
    const auto expiry = read_iso_time(TRY(header_text(node, "Expiration")));
    if (!expiry) {
        return fail_element("Expiration");
    }
    result.expiry = *expiry;
    return result;
}

Result<std::string> read_lifecycle(std::string_view xml, std::string_view prefix) {
    pugi::xml_document document;
    const pugi::xml_node root = TRY(root_of(document, xml, "LifecycleConfiguration"));
    for (const pugi::xml_node rule : root.children("Rule")) {
        // Google's rules have another form, and so they count as unknown.
        if (TRY(required_text(rule, "Status")) == "Enabled" && reaches_prefix(rule, prefix) &&
            rule.find_child(loses_objects)) {
            return fmt::format("its id is '{}'", rule.child_value("ID"));
        }
    }
    return "";
}

Result<std::string> read_object_lock(std::string_view xml) {
    pugi::xml_document document;
    const pugi::xml_node root = TRY(root_of(document, xml, "ObjectLockConfiguration"));
    const std::string mode = root.child("Rule").child("DefaultRetention").child_value("Mode");
    return mode.empty() ? "" : "its default retention has the mode " + mode;
}

Result<std::string> read_versioning(std::string_view xml) {
    pugi::xml_document document;
    const pugi::xml_node root = TRY(root_of(document, xml, "VersioningConfiguration"));
    return std::string_view(root.child_value("Status")) == "Enabled" ? "versioning is enabled" : "";
}

std::string write_block_list(const std::vector<Part>& parts) {
    std::string xml = R"(<?xml version="1.0" encoding="utf-8"?><BlockList>)";
    for (const Part& part : parts) {
        xml += fmt::format("<Uncommitted>{}</Uncommitted>", escape_xml(part.tag));
    }
    return xml + "</BlockList>";
}

std::string escape_xml(std::string_view text) {
    std::string escaped;
    for (const char c : text) {
        if (std::string_view("&<>").contains(c)) {
            escaped += fmt::format("&#{};", static_cast<int>(c));
        } else {
            escaped.push_back(c);
        }
    }
    return escaped;
}

std::string write_removal(const std::vector<std::string>& keys) {
    std::string xml = fmt::format("<Delete {}><Quiet>true</Quiet>", kNamespace);
    for (const std::string& key : keys) {
        xml += fmt::format("<Object><Key>{}</Key></Object>", escape_xml(key));
    }
    return xml + "</Delete>";
}

std::string write_completion(const std::vector<Part>& parts) {
    std::string xml = fmt::format("<CompleteMultipartUpload {}>", kNamespace);
    for (const Part& part : parts) {
        xml += fmt::format("<Part><PartNumber>{}</PartNumber><ETag>{}</ETag>", part.number,
                           escape_xml(part.tag));
        if (!part.checksum.empty()) {
            xml += fmt::format("<ChecksumCRC32C>{}</ChecksumCRC32C>", escape_xml(part.checksum));
        }
        xml += "</Part>";
    }
    return xml + "</CompleteMultipartUpload>";
}

std::optional<WallTime> read_iso_time(std::string_view text) {
    const std::vector<std::string> words = words_of(text, "-T:.Z+");
    if (words.size() < 6) {
        return std::nullopt;
    }
    return time_of({words[0], words[1], words[2], words[3], words[4], words[5]});
}

std::optional<WallTime> read_http_time(std::string_view text) {
    const std::vector<std::string> words = words_of(text, " :");
    if (words.size() != 8 || words[2].size() != 3) {
        return std::nullopt;
    }
    const std::size_t at = kMonthNames.find(words[2]);
    if (at == std::string_view::npos || at % 3 != 0) {
        return std::nullopt;
    }
    return time_of({words[3], std::to_string(at / 3 + 1), words[1], words[4], words[5], words[6]});
}

std::string write_http_time(WallTime time) {
    using namespace std::chrono;
    const sys_days day = floor<days>(sys_time<milliseconds>(milliseconds(time.millis)));
    const year_month_day date(day);
    const std::string iso = to_iso8601(time);
    return fmt::format(
        "{}, {:02} {} {:04} {} GMT",
        std::string_view("SunMonTueWedThuFriSat").substr(3UZ * weekday(day).c_encoding(), 3),
        static_cast<unsigned>(date.day()),
        kMonthNames.substr(3UZ * (static_cast<unsigned>(date.month()) - 1), 3),
        static_cast<int>(date.year()), iso.substr(iso.find('T') + 1, 8));
}

}  // namespace millrace::object_store
