// Random bytes for keys, salts and nonces. Runtime::random() must never make these: its key has 64
// bits, and clients see its output.
#pragma once

#include <memory>
#include <string>

#include "base/bytes.h"
#include "base/random.h"

namespace taffrail {

/// A process or a simulated world has one source. Any thread of a node may call it.
class Entropy {
 public:
  virtual ~Entropy() = default;
  virtual void fill(MutableBytes into) = 0;
  std::string bytes(size_t count);

  using MakeLibrary = std::shared_ptr<void> (*)(Entropy&);
  /// The state of the cryptographic library that draws from this source (src/crypto). The first
  /// call makes it.
  virtual std::shared_ptr<void> library(MakeLibrary make) = 0;
};

/// The same bytes for the same key, and therefore no secrets. For simulated worlds; one thread.
class SeededEntropy final : public Entropy {
 public:
  explicit SeededEntropy(uint64_t key) : random_(key) {}
  void fill(MutableBytes into) override;
  std::shared_ptr<void> library(MakeLibrary make) override;

 private:
  CounterRandom random_;
  std::shared_ptr<void> library_;
};

}  // namespace taffrail
