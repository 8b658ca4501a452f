#include "base/crc32c.h"

#include <algorithm>
#include <array>

#if defined(__x86_64__)
#include <nmmintrin.h>
#include <wmmintrin.h>
#define TAFFRAIL_CRC_TARGET __attribute__((target("sse4.2,pclmul")))
#elif defined(__aarch64__)
#include <arm_acle.h>
#include <sys/auxv.h>
#define TAFFRAIL_CRC_TARGET __attribute__((target("+crc")))
#endif

namespace taffrail {
namespace {

constexpr uint32_t kPolynomial = 0x82f63b78;  // Reflected.

constexpr std::array<std::array<uint32_t, 256>, 8> make_tables() {
  std::array<std::array<uint32_t, 256>, 8> t{};
  for (uint32_t i = 0; i < 256; ++i) {
    uint32_t c = i;
    for (int bit = 0; bit < 8; ++bit) c = (c >> 1) ^ ((c & 1) != 0 ? kPolynomial : 0);
    t[0][i] = c;
  }
  for (uint32_t i = 0; i < 256; ++i)
    for (size_t k = 1; k < 8; ++k) t[k][i] = (t[k - 1][i] >> 8) ^ t[0][t[k - 1][i] & 0xff];
  return t;
}
constexpr auto kTables = make_tables();

uint32_t by_table(ByteView bytes, uint32_t crc) {
  const uint8_t* p = bytes.data();
  size_t n = bytes.size();
  for (; n >= 8; p += 8, n -= 8) {
    uint64_t word;
    std::memcpy(&word, p, 8);
    word ^= crc;
    crc = kTables[7][word & 0xff] ^ kTables[6][(word >> 8) & 0xff] ^
          kTables[5][(word >> 16) & 0xff] ^ kTables[4][(word >> 24) & 0xff] ^
          kTables[3][(word >> 32) & 0xff] ^ kTables[2][(word >> 40) & 0xff] ^
          kTables[1][(word >> 48) & 0xff] ^ kTables[0][word >> 56];
  }
  for (; n > 0; ++p, --n) crc = (crc >> 8) ^ kTables[0][(crc ^ *p) & 0xff];
  return crc;
}

// The product of two polynomials modulo kPolynomial. The highest bit stands for x^0.
constexpr uint32_t multiply_polynomials(uint32_t a, uint32_t b) {
  // Integers multiply without carries if only every fourth bit is used: the carries stay in
  // between.
  constexpr uint64_t kFourth = 0x1111'1111'1111'1111;
  uint64_t product = 0;
#pragma GCC unroll 16
  for (unsigned pair = 0; pair < 16; ++pair) {
    const unsigned i = pair / 4;
    const unsigned j = pair % 4;
    product ^= (a & kFourth << i) * (b & kFourth << j) & kFourth << (i + j) % 4;
  }
  product <<= 1;
  return static_cast<uint32_t>(product >> 32) ^ kTables[3][product & 0xff] ^
         kTables[2][(product >> 8) & 0xff] ^ kTables[1][(product >> 16) & 0xff] ^
         kTables[0][(product >> 24) & 0xff];
}

// [k][n] multiplies a CRC as n * 256^k zero bytes would.
constexpr std::array<std::array<uint32_t, 256>, 4> make_powers() {
  std::array<std::array<uint32_t, 256>, 4> powers{};
  uint32_t step = 1u << 23;  // x^8: one byte.
  for (auto& row : powers) {
    row[0] = 1u << 31;
    for (size_t n = 1; n < 256; ++n) row[n] = multiply_polynomials(row[n - 1], step);
    step = multiply_polynomials(row[255], step);
  }
  return powers;
}
constexpr auto kPowers = make_powers();

template <auto kMultiply>
constexpr uint32_t over_zeros(uint32_t crc, uint32_t count) {
  for (size_t k = 0; count != 0; ++k, count >>= 8) crc = kMultiply(kPowers[k][count & 0xff], crc);
  return crc;
}

#if defined(__x86_64__)
bool has_instruction() { return __builtin_cpu_supports("sse4.2") != 0; }
TAFFRAIL_CRC_TARGET uint64_t add_word(uint64_t crc, uint64_t word) {
  return _mm_crc32_u64(crc, word);
}
TAFFRAIL_CRC_TARGET uint32_t add_byte(uint32_t crc, uint8_t byte) {
  return _mm_crc32_u8(crc, byte);
}
TAFFRAIL_CRC_TARGET uint32_t multiply_by_instruction(uint32_t a, uint32_t b) {
  const __m128i wide = _mm_clmulepi64_si128(_mm_cvtsi64_si128(a), _mm_cvtsi64_si128(b), 0);
  const uint64_t product = static_cast<uint64_t>(_mm_cvtsi128_si64(wide)) << 1;
  return static_cast<uint32_t>(product >> 32) ^ _mm_crc32_u32(0, static_cast<uint32_t>(product));
}
#elif defined(__aarch64__)
// The instructions are optional in ARMv8.0.
bool has_instruction() {
  static const bool has = (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0;
  return has;
}
TAFFRAIL_CRC_TARGET uint64_t add_word(uint64_t crc, uint64_t word) {
  return __crc32cd(static_cast<uint32_t>(crc), word);
}
TAFFRAIL_CRC_TARGET uint32_t add_byte(uint32_t crc, uint8_t byte) { return __crc32cb(crc, byte); }
#endif

uint32_t multiply_crc(uint32_t a, uint32_t b) {
#if defined(__x86_64__)
  // Some virtual machines offer the CRC instruction without the multiplication.
  if (has_instruction() && __builtin_cpu_supports("pclmul")) return multiply_by_instruction(a, b);
#endif
  return multiply_polynomials(a, b);
}

#if defined(TAFFRAIL_CRC_TARGET)
// The instruction has a latency of three cycles and a throughput of one. Three streams therefore
// run side by side, each over a third of the bytes, and are then joined.
constexpr size_t kStepBytes = 64;
constexpr size_t kStepsMin = 2;
constexpr size_t kStepsMax = 127;

// [n] multiplies a CRC as n steps of zero bytes would.
constexpr auto kStepPowers = [] {
  std::array<uint32_t, kStepsMax + 1> powers{};
  for (uint32_t n = 0; n <= kStepsMax; ++n)
    powers[n] = over_zeros<multiply_polynomials>(1u << 31, n * kStepBytes);
  return powers;
}();

uint64_t load(const uint8_t* p) {
  uint64_t word;
  std::memcpy(&word, p, 8);
  return word;
}

TAFFRAIL_CRC_TARGET uint32_t in_one_stream(const uint8_t* p, size_t n, uint64_t word) {
  for (; n >= 32; p += 32, n -= 32) {
#pragma GCC unroll 4
    for (size_t i = 0; i < 32; i += 8) word = add_word(word, load(p + i));
  }
  for (; n >= 8; p += 8, n -= 8) word = add_word(word, load(p));
  auto crc = static_cast<uint32_t>(word);
  for (; n > 0; ++p, --n) crc = add_byte(crc, *p);
  return crc;
}

TAFFRAIL_CRC_TARGET uint32_t in_three_streams(const uint8_t* p, size_t n, uint32_t crc) {
  while (n >= 3 * kStepsMin * kStepBytes) {
    const size_t steps = std::min(n / (3 * kStepBytes), kStepsMax);
    const size_t third = steps * kStepBytes;
    uint64_t a = crc, b = 0, c = 0;
    for (const uint8_t* end = p + third; p != end; p += kStepBytes) {
#pragma GCC unroll 8
      for (size_t i = 0; i < kStepBytes; i += 8) {
        a = add_word(a, load(p + i));
        b = add_word(b, load(p + third + i));
        c = add_word(c, load(p + 2 * third + i));
      }
    }
    crc = multiply_crc(kStepPowers[steps], static_cast<uint32_t>(a)) ^ static_cast<uint32_t>(b);
    crc = multiply_crc(kStepPowers[steps], crc) ^ static_cast<uint32_t>(c);
    p += 2 * third;
    n -= 3 * third;
  }
  return in_one_stream(p, n, crc);
}
#endif

}  // namespace

uint32_t crc32c_combine(uint32_t of_a, uint32_t of_b, uint32_t size_of_b) {
  return over_zeros<multiply_crc>(of_a, size_of_b) ^ of_b;
}

uint32_t crc32c_portable(ByteView bytes, uint32_t before) { return ~by_table(bytes, ~before); }

uint32_t crc32c(ByteView bytes, uint32_t before) {
#if defined(TAFFRAIL_CRC_TARGET)
  if (has_instruction())
    return bytes.size() < 3 * kStepsMin * kStepBytes
               ? ~in_one_stream(bytes.data(), bytes.size(), ~before)
               : ~in_three_streams(bytes.data(), bytes.size(), ~before);
#endif
  return crc32c_portable(bytes, before);
}

}  // namespace taffrail
