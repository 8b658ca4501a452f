// Reads and checks the responses of a store, which are untrusted.
#pragma once

#include "net/http/client.h"
#include "net/s3/bucket.h"

namespace taffrail::s3 {

/// The body that follows `head`. Every 16 KiB that arrive move the deadline to `timeout` later, so
/// that a slow link discards nothing. Errors: as http::Client.
Result<Slice> read_body(Task& task, http::Client& from, const http::Response& head,
                        ByteCount size_max, Runtime& runtime, Instant deadline, Duration timeout);
/// Errors: kCorrupt unless these are the bytes that Bucket::get() promises.
Result<Part> parse_part(const http::Response& head, const Slice& body,
                        std::optional<ByteCount> from, ByteCount size);
/// Every key must begin with `base` and `prefix`, and is returned without `base`. Errors: kCorrupt.
Result<Page> parse_page(std::string_view body, const std::string& base, const std::string& prefix);

}  // namespace taffrail::s3
