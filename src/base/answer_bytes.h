// An encoded response, between the codec that makes it and the server that sends it.
#pragma once

#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/file_range.h"
#include "base/small_vector.h"

namespace taffrail {

/// What is sent for a request, with its length prefix.
struct AnswerBytes {
  AnswerBytes() = default;
  AnswerBytes(std::vector<Slice> in_memory) {  // NOLINT: a chain is an answer.
    for (Slice& piece : in_memory) chain.push_back(std::move(piece));
  }
  size_t size() const {
    size_t sum = 0;
    for (const Slice& piece : chain) sum += piece.size();
    for (const SplicedRange& spliced : ranges) sum += spliced.range.size;
    return sum;
  }

  SmallVector<Slice> chain;
  std::vector<SplicedRange> ranges;
};

}  // namespace taffrail
