// What surrounds every structure in the bucket: its kind, the version of its format, the stamp of
// its object, and a checksum.
#pragma once

#include <string_view>

#include "broker/tier/format/layout.h"
#include "lib/base/result.h"
#include "lib/wire/reader.h"
#include "lib/wire/writer.h"

namespace millrace::broker::bucket {

void write_stamp(wire::Writer& out, const Stamp& stamp);
Stamp read_stamp(wire::Reader& in);

// The magic has eight letters.
wire::Writer begin_envelope(std::string_view magic, const Stamp& stamp, std::uint16_t version = 1);
Bytes end_envelope(wire::Writer out);
// Returns the content. Errors: malformed, unsupported (a later release has written it).
Result<BytesView> open_envelope(BytesView bytes, std::string_view magic, const Stamp& stamp,
                                std::uint16_t version_max = 1);
// Of an envelope that has been opened.
std::uint16_t version_of_envelope(BytesView bytes);

}  // namespace millrace::broker::bucket
