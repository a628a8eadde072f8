// What the console reads from browsers, znodes, brokers and the Kubernetes API.
#include <nlohmann/json.hpp>

#include "console/access.h"
#include "console/change_request.h"
#include "console/commands.h"
#include "console/ensemble.h"
#include "console/operator_view.h"
#include "console/records/record_scan.h"
#include "console/secrets.h"
#include "lib/base/check.h"
#include "lib/base/json.h"
#include "lib/base/unicode.h"
#include "tests/fuzz/fuzz_input.h"

namespace millrace::console {
namespace {

void check_headers(const std::vector<std::string_view>& parts) {
    runtime::HttpRequest request{.path = "/api/topics"};
    std::size_t next = 0;
    for (const char* const name : {"host", "origin", "authorization"}) {
        request.headers[name] = next < parts.size() ? parts[next++] : "";
    }
    CHECK(Access({.token = "no input has\n===\nthis"}).check(request, "", {}).has_value());
    CHECK(Access({.logins = {std::string(1 << 16, 'x')}}).check(request, "", {}).has_value());
}

void check_change(std::string_view body) {
    for (const auto fields : {kRecordFields, kTopicFields, kSettingFields, kResetFields,
                              kTopicDeletionFields, kOffsetsDeletionFields}) {
        if (auto change = parse_change(body, fields)) {
            for (const auto& command :
                 {send_command(*change, ""), create_command(*change, ""),
                  setting_command(*change, ""), delete_command(*change, "", ""),
                  delete_command(*change, "share", "")}) {
                CHECK(!command || unicode::visible(*command) == *command);
            }
        }
    }
}

void check_znode(std::string_view data) {
    (void)screen_znode(data, data);
    const auto shown = screen_znode("/app", std::string(data) + " password=hunter2");
    CHECK(!shown.has_value());
    (void)screen_znode("/app", data);
    CHECK(screen_lines(std::string(data) + "\npassword=hunter2").ends_with("[hidden]\n"));
}

void check_records(fuzz::Input& input, Call& call) {
    ScanOptions options{.from = static_cast<ScanOptions::From>(input.choice(8)), .limit = 3};
    options.cursor = parse_cursor(as_text(input.piece())).value_or(std::vector<std::int64_t>());
    RecordScan scan(options, {{.partition = 0, .leader = 1, .start = 0, .end = 100, .at_time = 7}});
    while (!input.empty() && !scan.wanted(1).empty()) {
        const BytesView piece = input.piece();
        Bytes batch(piece.begin(), piece.end());
        if (const auto view = kafka::BatchView::parse(batch)) {
            // This call computes the checksum again.
            kafka::set_producer(std::span(batch).first(view->size()), kafka::kNoProducerId,
                                kafka::kNoProducerEpoch, kafka::kNoSequence);
        }
        const AbortedTransactions aborted{{kafka::kNoProducerId.value(), 0}};
        if (!scan.take(0, batch, batch.size() % 2 == 0 ? &aborted : nullptr)) {
            scan.take_nothing(0);
        }
    }
    scan.answer(call);
}

// The parts are a filter, a key and a value.
void check_filter(std::vector<std::string_view> parts) {
    parts.resize(3);
    const auto filter = parse_field_filter(parts[0]);
    const auto negated =
        parse_field_filter("not (" + std::string(unicode::trim_spaces(parts[0])) + ")");
    const kafka::Record record{.key = as_bytes(parts[1]),
                               .value = as_bytes(parts[2]),
                               .headers = {{"h", as_bytes(parts[1])}}};
    for (const char* const topic : {"t", "__consumer_offsets", "__transaction_state"}) {
        const RecordMeaning meaning = RecordDecoder(topic).decode(record);
        if (filter && negated) {
            CHECK((match_fields(*filter, 0, record, meaning) == Match::yes) ==
                  (match_fields(*negated, 0, record, meaning) == Match::no));
        }
        const std::string line = json_line({topic, 0, record, meaning, nullptr});
        CHECK(nlohmann::json::accept(line) && line.find('\n') == line.size() - 1);
        CHECK(unicode::is_utf8(csv_line({topic, 0, record, meaning, nullptr})));
    }
}

void check_console(fuzz::Input input) {
    Call call({}, [](const std::string& body) { CHECK(json_or_null(body).is_object()); });
    const std::size_t variant = input.choice(7);
    if (variant == 0) {
        check_headers(input.parts());
    } else if (variant == 1) {
        check_change(input.text());
    } else if (variant == 2) {
        check_znode(input.text());
    } else if (variant == 3) {
        check_records(input, call);
    } else if (variant == 4) {
        const std::vector<EnsemblePoll::Server> servers{
            {{"zoo", 1}, std::string(input.text()), "closed"}};
        (void)client_of_session(servers[0].answer, 1);
        (void)ensemble_problems(servers);
        show_ensemble(call, servers);
    } else if (variant == 6) {
        check_filter(input.parts());
    } else {
        show_resources(call, json_or_null(input.text()));
    }
}

}  // namespace
}  // namespace millrace::console

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    millrace::console::check_console(millrace::fuzz::Input(data, size));
    return 0;
}
