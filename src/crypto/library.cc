#include "crypto/library.h"

#include <fmt/core.h>
#include <openssl/core_dispatch.h>
#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/params.h>
#include <openssl/provider.h>
#include <openssl/rand.h>

#include "base/check.h"

namespace taffrail::crypto {
namespace {

// A provider with one algorithm: a random generator that passes every request to an Entropy. It has
// no state of its own, so all its instances are the provider's RandomSource, and need no lock.

constexpr const char* kProviderName = "taffrail";
constexpr const char* kGeneratorName = "TAFFRAIL-ENTROPY";

struct RandomSource {
  Entropy* entropy = nullptr;
};

void* generator_new(void* source, void*, const OSSL_DISPATCH*) { return source; }
void generator_free(void*) {}
int generator_agrees(void*) { return 1; }
int generator_instantiate(void*, unsigned, int, const unsigned char*, size_t, const OSSL_PARAM*) {
  return 1;
}

int generator_generate(void* source, unsigned char* out, size_t size, unsigned, int,
                       const unsigned char*, size_t) {
  static_cast<RandomSource*>(source)->entropy->fill({out, size});
  return 1;
}

int generator_describe(void*, OSSL_PARAM* wanted) {
  const auto give = [&](const char* name, int value) {
    OSSL_PARAM* param = OSSL_PARAM_locate(wanted, name);
    return param == nullptr || OSSL_PARAM_set_int(param, value) == 1;
  };
  return give(OSSL_RAND_PARAM_STATE, EVP_RAND_STATE_READY) && give(OSSL_RAND_PARAM_STRENGTH, 256) &&
         give(OSSL_RAND_PARAM_MAX_REQUEST, 1 << 16);
}

template <class Function>
OSSL_DISPATCH dispatch_entry(int id, Function* function) {
  return {id, reinterpret_cast<void (*)()>(function)};
}

const OSSL_ALGORITHM* provider_query(void*, int operation, int* no_cache) {
  static const OSSL_DISPATCH kFunctions[] = {
      dispatch_entry(OSSL_FUNC_RAND_NEWCTX, generator_new),
      dispatch_entry(OSSL_FUNC_RAND_FREECTX, generator_free),
      dispatch_entry(OSSL_FUNC_RAND_INSTANTIATE, generator_instantiate),
      dispatch_entry(OSSL_FUNC_RAND_UNINSTANTIATE, generator_agrees),
      dispatch_entry(OSSL_FUNC_RAND_GENERATE, generator_generate),
      dispatch_entry(OSSL_FUNC_RAND_ENABLE_LOCKING, generator_agrees),
      dispatch_entry(OSSL_FUNC_RAND_GET_CTX_PARAMS, generator_describe),
      {0, nullptr}};
  static const OSSL_ALGORITHM kAlgorithms[] = {
      {kGeneratorName, "provider=taffrail", kFunctions, nullptr},
      {nullptr, nullptr, nullptr, nullptr}};
  *no_cache = 0;
  return operation == OSSL_OP_RAND ? kAlgorithms : nullptr;
}

void provider_end(void* source) { delete static_cast<RandomSource*>(source); }

int provider_begin(const OSSL_CORE_HANDLE*, const OSSL_DISPATCH*, const OSSL_DISPATCH** functions,
                   void** source) {
  static const OSSL_DISPATCH kFunctions[] = {
      dispatch_entry(OSSL_FUNC_PROVIDER_QUERY_OPERATION, provider_query),
      dispatch_entry(OSSL_FUNC_PROVIDER_TEARDOWN, provider_end),
      {0, nullptr}};
  *functions = kFunctions;
  *source = new RandomSource;
  return 1;
}

}  // namespace

void start_openssl() {
  // Without an exit handler, a thread that is still in a handshake cannot meet freed state.
  const int started =
      OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG | OPENSSL_INIT_NO_ATEXIT, nullptr);
  CHECK(started == 1, "OpenSSL starts");
}

std::shared_ptr<Library> Library::of(Entropy& entropy) {
  return std::static_pointer_cast<Library>(entropy.library(
      [](Entropy& source) -> std::shared_ptr<void> { return std::make_shared<Library>(source); }));
}

Library::Library(Entropy& entropy) {
  start_openssl();
  context_ = OSSL_LIB_CTX_new();
  CHECK(context_ != nullptr, "OpenSSL makes a library context");
  if (OSSL_PROVIDER_add_builtin(context_, kProviderName, provider_begin) == 1)
    random_ = OSSL_PROVIDER_load(context_, kProviderName);
  standard_ = OSSL_PROVIDER_load(context_, "default");
  CHECK(random_ != nullptr && standard_ != nullptr, "OpenSSL loads its built-in providers");
  static_cast<RandomSource*>(OSSL_PROVIDER_get0_provider_ctx(random_))->entropy = &entropy;
  const bool chosen =
      RAND_set_DRBG_type(context_, kGeneratorName, nullptr, nullptr, nullptr) == 1 &&
      RAND_set_seed_source_type(context_, kGeneratorName, nullptr) == 1;
  CHECK(chosen, "OpenSSL takes our random generator");
}

Library::~Library() {
  for (OSSL_PROVIDER* provider : {legacy_, standard_, random_})
    if (provider != nullptr) OSSL_PROVIDER_unload(provider);
  OSSL_LIB_CTX_free(context_);
}

bool Library::add_legacy_ciphers() {
  legacy_ = OSSL_PROVIDER_load(context_, "legacy");
  ERR_clear_error();
  return legacy_ != nullptr;
}

UseLibrary::UseLibrary(std::shared_ptr<Library> library)
    : library_(std::move(library)), before_(OSSL_LIB_CTX_set0_default(library_->context())) {
  ERR_clear_error();
}

UseLibrary::~UseLibrary() {
  ERR_clear_error();
  OSSL_LIB_CTX_set0_default(before_);
}

std::string take_openssl_error() {
  OPENSSL_init_crypto(OPENSSL_INIT_LOAD_CRYPTO_STRINGS, nullptr);
  const char* reason = ERR_reason_error_string(ERR_peek_error());
  ERR_clear_error();
  return reason == nullptr ? "OpenSSL gives no reason" : reason;
}

std::unexpected<Error> openssl_failure(std::string_view what) {
  return fail(Errc::kInvalid, fmt::format("{}: {}", what, take_openssl_error()));
}

}  // namespace taffrail::crypto
