// What is read of a backup. The first byte chooses: a cut, the index of a pack, a name, or a znode.
// The first two need no valid checksum, which the search would never find.
#include "broker/backup/format/image_rules.h"
#include "broker/backup/format/pack.h"
#include "broker/backup/format/window.h"
#include "lib/base/check.h"
#include "lib/kafka/versioned.h"
#include "tests/fuzz/fuzz_input.h"

namespace millrace::broker::archive {
namespace {

// The input is applied twice, so that it is read as a full cut and as differences.
void check_cut(BytesView content, std::int16_t version) {
    wire::Reader in(content);
    const auto body = kafka::CutBody::decode(in, version);
    Cut cut;
    if (!body || !apply_cut(cut, *body)) {
        return;
    }
    cut.name = {.number = 1, .time_ms = 1, .is_full = true};
    Cut again;
    CHECK(apply_cut(again, decode_cut(encode_cut(cut, nullptr), cut.name).value()).has_value());
    CHECK(again.topics.size() == cut.topics.size());
    (void)apply_cut(again, *body);
}

// The input is the head of a cut, and then the blocks behind a valid head.
void check_frames(BytesView content) {
    const Cut cut{.name = {.number = 1, .time_ms = 1, .is_full = true}};
    Bytes with_head = encode_cut(cut, nullptr);
    with_head.resize(with_head.size() - sizeof(std::uint32_t));
    for (wire::Writer out :
         {bucket::begin_envelope("MILLCUTS", cut.name.stamp(), 2), wire::Writer(with_head)}) {
        out.bytes(content);
        (void)decode_cut(bucket::end_envelope(std::move(out)), cut.name, no_topic);
    }
}

void check_pack(BytesView content) {
    wire::Reader in(content);
    Bytes pack(content.begin(), content.end());
    if (const auto index = kafka::PackIndex::decode(in, 0)) {
        end_pack(pack, {}, *index);
    }
    Bytes blanked = pack;
    (void)blank_unused(blanked, {{1, {.is_shared = true, .position = 1}}});
    if (erase_from_pack(pack, {}, {})) {
        CHECK(!erase_from_pack(pack, {}, {}).value(), "a second purge changes a pack");
    }
}

void check_name(std::string_view text) {
    const auto cut = CutName::parse(text);
    const auto object = ObjectId::parse(text);
    CHECK(!cut || (cut->number >= 0 && cut->time_ms >= 0 && !cut->describe().empty()));
    CHECK(!object || (object->birth >= 0 && !cut));
    CHECK(Window::parse(text).value_or(Window()).first >= 0);
    CHECK(!Pin::parse(text) || !cut);
    CHECK(RestoreNote::parse(text).value_or(RestoreNote()).epoch_floor >= 0);
}

}  // namespace
}  // namespace millrace::broker::archive

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace archive = millrace::broker::archive;
    namespace kafka = millrace::kafka;
    millrace::fuzz::Input input(data, size);
    const std::size_t choice = input.choice(4);
    if (choice == 0) {
        const millrace::BytesView content = input.rest();
        archive::check_cut(content, 0);
        archive::check_cut(content, 1);
        archive::check_frames(content);
    } else if (choice == 1) {
        archive::check_pack(input.rest());
    } else if (choice == 2) {
        archive::check_name(input.text());
    } else {
        const millrace::BytesView bytes = input.rest();
        (void)kafka::decode_versioned<kafka::BackupRecord>(bytes);
        (void)kafka::decode_versioned<kafka::BackupHead>(bytes);
    }
    return 0;
}
