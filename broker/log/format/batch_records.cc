#include "broker/log/format/batch_records.h"

#include "broker/log/format/validation.h"
#include "lib/kafka/message_set.h"

namespace millrace::broker::log {

namespace {

template <class Records>
Result<bool> visit_all(Records& records, const std::function<bool(const kafka::Record&)>& visit) {
    while (records.next()) {
        if (!visit(records.record())) {
            return false;
        }
    }
    TRY(Status(records.status()));
    return true;
}

}  // namespace

Result<bool> visit_records(const BatchHeader& header, BytesView batch,
                           const std::function<bool(const kafka::Record&)>& visit) {
    if (header.magic < 2) {
        kafka::MessageSetReader messages(batch, kInflatedBytesMax);
        return visit_all(messages, visit);
    }
    const auto view = TRY(kafka::BatchView::parse(batch));
    auto records = TRY(kafka::RecordReader::open(view, kInflatedBytesMax));
    return visit_all(records, visit);
}

}  // namespace millrace::broker::log
