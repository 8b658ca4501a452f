// Reads key stores and trust stores: PEM, PKCS#12 and JKS.
#include <openssl/pkcs12.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <optional>

#include "base/bytes.h"
#include "crypto/certificates.h"
#include "crypto/digest.h"
#include "crypto/library.h"
#include "crypto/x509.h"

namespace taffrail::crypto {
namespace {

struct StorePasswords {
  std::string store;
  std::optional<std::string> key;  // Nothing: keys are counted, but not read.
};

// The contents of a store, as PEM, so that they do not depend on the library that read them.
struct StoreContents {
  size_t key_count = 0;
  std::vector<KeyPair> keys;  // Each with the certificates of its own entry, in any order.
  std::string certificates;   // All of them.
  // The certificates that Java trusts: the trusted entries, and the first of each key's chain.
  std::string trusted;
  std::string chains;  // PKCS#12 does not say to which key these certificates belong.
};

using KeyInfo = Owned<PKCS8_PRIV_KEY_INFO, PKCS8_PRIV_KEY_INFO_free>;

Result<std::string> key_info_to_pem(const PKCS8_PRIV_KEY_INFO* info) {
  const PrivateKey key(info == nullptr ? nullptr : EVP_PKCS82PKEY(info));
  if (key == nullptr) return openssl_failure("the private key is malformed");
  return to_pem(*key);
}

std::unexpected<Error> wrong_store_password(const StorePasswords& passwords) {
  return fail(Errc::kInvalid, passwords.store.empty()
                                  ? "the store needs a password, and none is set"
                                  : "the password of the store is wrong, or the file is damaged");
}

// JKS.

constexpr uint32_t kJksMagic = 0xfeedfeed;
constexpr uint32_t kJceksMagic = 0xcececece;
constexpr size_t kSha1Size = 20;

// Java hashes the UTF-16 code units of a password.
std::string utf16_of(const std::string& password) {
  unsigned char* units = nullptr;
  int size = 0;
  if (OPENSSL_utf82uni(password.c_str(), static_cast<int>(password.size()), &units, &size) ==
      nullptr)
    return {};
  std::string out(
      as_text(ByteView(units, static_cast<size_t>(size) - 2)));  // Without its end mark.
  OPENSSL_free(units);
  return out;
}

// The protected bytes are a salt, the key XORed with a chain of hashes of password and salt, and a
// hash of password and key.
Result<std::string> read_jks_key(ByteView der, const std::string& password) {
  const uint8_t* at = der.data();
  const Owned<X509_SIG, X509_SIG_free> wrapped(
      d2i_X509_SIG(nullptr, &at, static_cast<long>(der.size())));
  const ASN1_OCTET_STRING* octets = nullptr;
  if (wrapped != nullptr) X509_SIG_get0(wrapped.get(), nullptr, &octets);
  if (octets == nullptr || static_cast<size_t>(ASN1_STRING_length(octets)) <= 2 * kSha1Size)
    return fail(Errc::kInvalid, "a key in the JKS store is malformed");
  const std::string_view all = as_text(
      ByteView(ASN1_STRING_get0_data(octets), static_cast<size_t>(ASN1_STRING_length(octets))));
  const std::string units = utf16_of(password);
  std::string plain(all.substr(kSha1Size, all.size() - 2 * kSha1Size));
  std::string pad(all.substr(0, kSha1Size));
  for (size_t i = 0; i < plain.size(); ++i) {
    if (i % kSha1Size == 0) pad = digest(Hash::kSha1, units + pad);
    plain[i] = static_cast<char>(plain[i] ^ pad[i % kSha1Size]);
  }
  if (!same_secret(digest(Hash::kSha1, units + plain), all.substr(all.size() - kSha1Size)))
    return fail(Errc::kInvalid, "the password of the private key is wrong");
  at = as_bytes(plain).data();
  const KeyInfo info(d2i_PKCS8_PRIV_KEY_INFO(nullptr, &at, static_cast<long>(plain.size())));
  return key_info_to_pem(info.get());
}

Result<StoreContents> read_jks(std::string_view bytes, const StorePasswords& passwords) {
  constexpr uint32_t kKeyEntry = 1;
  constexpr uint32_t kTrustedEntry = 2;
  const auto malformed = [] { return fail(Errc::kInvalid, "the JKS store is malformed"); };
  if (bytes.size() < kSha1Size) return malformed();
  const std::string_view body = bytes.substr(0, bytes.size() - kSha1Size);
  // As in Java, a store that is opened without a password is not verified.
  const std::string signed_bytes =
      utf16_of(passwords.store) + "Mighty Aphrodite" + std::string(body);
  if (!passwords.store.empty() &&
      !same_secret(digest(Hash::kSha1, signed_bytes), bytes.substr(body.size())))
    return wrong_store_password(passwords);
  ByteReader in(as_bytes(body));
  in.u32();
  const uint32_t version = in.u32();
  if (version != 1 && version != 2) return malformed();
  StoreContents contents;
  for (uint32_t entries = in.u32(); entries > 0; --entries) {
    const uint32_t kind = in.u32();
    in.bytes(in.u16());  // The alias.
    in.u64();            // When the entry was made.
    const ByteView key = kind == kKeyEntry ? in.sized() : ByteView();
    const uint32_t count = kind == kKeyEntry ? in.u32() : 1;
    if (!in.ok() || (kind != kKeyEntry && kind != kTrustedEntry)) return malformed();
    if (kind == kKeyEntry) ++contents.key_count;
    const bool reads_key = kind == kKeyEntry && passwords.key;
    if (reads_key) contents.keys.push_back({"", TRY(read_jks_key(key, *passwords.key))});
    for (uint32_t i = 0; i < count; ++i) {
      if (version == 2) in.bytes(in.u16());  // "X.509".
      const ByteView der = in.sized();
      if (!in.ok()) return malformed();
      const Certificate certificate = TRY(certificate_from_der(as_text(der)));
      contents.certificates += to_pem(*certificate);
      if (reads_key) contents.keys.back().chain_pem += to_pem(*certificate);
      if (i == 0) contents.trusted += to_pem(*certificate);
    }
  }
  if (!in.done()) return malformed();
  return contents;
}

// PKCS#12. PKCS12_parse() would not take a password for the key that differs from the store's.

void free_bags(STACK_OF(PKCS12_SAFEBAG) * bags) {
  sk_PKCS12_SAFEBAG_pop_free(bags, PKCS12_SAFEBAG_free);
}
void free_safes(STACK_OF(PKCS7) * safes) { sk_PKCS7_pop_free(safes, PKCS7_free); }

bool is_trusted_entry(const PKCS12_SAFEBAG* bag) {
  const Owned<ASN1_OBJECT, ASN1_OBJECT_free> mark(OBJ_txt2obj("2.16.840.1.113894.746875.1.1", 1));
  return X509at_get_attr_by_OBJ(PKCS12_SAFEBAG_get0_attrs(bag), mark.get(), -1) >= 0;
}

// `key_password` may be null, which PKCS#12 tells from an empty password.
Result<> read_bag(const PKCS12_SAFEBAG* bag, bool with_keys, const char* key_password,
                  StoreContents& contents) {
  const int kind = PKCS12_SAFEBAG_get_nid(bag);
  if (kind == NID_certBag) {
    const Certificate certificate(PKCS12_SAFEBAG_get1_cert(bag));
    if (certificate == nullptr) return openssl_failure("a certificate is malformed");
    contents.certificates += to_pem(*certificate);
    if (!is_trusted_entry(bag)) contents.chains += to_pem(*certificate);
    if (is_trusted_entry(bag) || PKCS12_SAFEBAG_get0_attr(bag, NID_localKeyID) != nullptr)
      contents.trusted += to_pem(*certificate);
  }
  if (kind != NID_keyBag && kind != NID_pkcs8ShroudedKeyBag) return {};
  ++contents.key_count;
  if (!with_keys) return {};
  const KeyInfo decrypted(kind == NID_keyBag ? nullptr
                                             : PKCS12_decrypt_skey(bag, key_password, -1));
  if (kind != NID_keyBag && decrypted == nullptr)
    return fail(Errc::kInvalid, "the password of the private key is wrong");
  contents.keys.push_back(
      {"", TRY(key_info_to_pem(kind == NID_keyBag ? PKCS12_SAFEBAG_get0_p8inf(bag)
                                                  : decrypted.get()))});
  return {};
}

// Errors: kUnsupported if the password is right and a part cannot be decrypted; kInvalid.
Result<StoreContents> read_pkcs12(std::string_view bytes, const StorePasswords& passwords) {
  const uint8_t* at = as_bytes(bytes).data();
  const Owned<PKCS12, PKCS12_free> store(d2i_PKCS12(nullptr, &at, static_cast<long>(bytes.size())));
  if (store == nullptr) return fail(Errc::kInvalid, "the format is not PEM, PKCS#12 or JKS");
  const char* password = passwords.store.c_str();
  if (PKCS12_mac_present(store.get()) == 1 && PKCS12_verify_mac(store.get(), password, -1) != 1) {
    password = nullptr;
    if (!passwords.store.empty() || PKCS12_verify_mac(store.get(), password, 0) != 1)
      return wrong_store_password(passwords);
  }
  const char* key_password =
      passwords.key && !passwords.key->empty() ? passwords.key->c_str() : password;
  const Owned<STACK_OF(PKCS7), free_safes> safes(PKCS12_unpack_authsafes(store.get()));
  if (safes == nullptr) return openssl_failure("the PKCS#12 store is malformed");
  StoreContents contents;
  for (int i = 0; i < sk_PKCS7_num(safes.get()); ++i) {
    PKCS7* safe = sk_PKCS7_value(safes.get(), i);
    const Owned<STACK_OF(PKCS12_SAFEBAG), free_bags> bags(
        PKCS7_type_is_encrypted(safe) ? PKCS12_unpack_p7encdata(safe, password, -1)
                                      : PKCS12_unpack_p7data(safe));
    if (bags == nullptr) return fail(Errc::kUnsupported, "the PKCS#12 store cannot be decrypted");
    for (int k = 0; k < sk_PKCS12_SAFEBAG_num(bags.get()); ++k)
      TRY(read_bag(sk_PKCS12_SAFEBAG_value(bags.get(), k), passwords.key.has_value(), key_password,
                   contents));
  }
  for (KeyPair& entry : contents.keys) entry.chain_pem = contents.chains;
  // Other tools than Java's mark no certificate as trusted.
  if (contents.key_count == 0) contents.trusted = contents.certificates;
  return contents;
}

Result<StoreContents> read_pem(std::string_view text, const StorePasswords& passwords) {
  StoreContents contents;
  const std::vector<Certificate> certificates = TRY(certificates_from_pem(text));
  for (const Certificate& one : certificates) contents.certificates += to_pem(*one);
  contents.trusted = contents.certificates;
  if (passwords.key) {
    const PrivateKey key = TRY(key_from_pem(text, *passwords.key));
    contents.keys.push_back({contents.certificates, TRY(to_pem(*key))});
  }
  return contents;
}

Result<StoreContents> read_any_store(std::string_view bytes, const StorePasswords& passwords) {
  if (bytes.empty()) return fail(Errc::kInvalid, "the file is empty");
  const uint32_t magic = ByteReader(as_bytes(bytes)).u32();
  if (magic == kJksMagic) return read_jks(bytes, passwords);
  if (magic == kJceksMagic)
    return fail(Errc::kInvalid,
                "JCEKS stores are not supported. Convert the store with keytool -importkeystore "
                "-deststoretype PKCS12");
  return bytes.contains("-----BEGIN ") ? read_pem(bytes, passwords) : read_pkcs12(bytes, passwords);
}

// Old stores are encrypted with ciphers such as RC2. These are loaded into a library of their own,
// so that TLS can never use them.
Result<StoreContents> read_store(Entropy& entropy, std::string_view bytes,
                                 const StorePasswords& passwords) {
  Result<StoreContents> contents = read_any_store(bytes, passwords);
  if (contents || ByteReader(as_bytes(bytes)).u32() == kJksMagic) return contents;
  const auto library = std::make_shared<Library>(entropy);
  if (library->add_legacy_ciphers()) {
    const UseLibrary use(library);
    contents = read_any_store(bytes, passwords);
  } else if (contents.error().code == Errc::kUnsupported) {
    contents.error().message += ". An old store needs OpenSSL's legacy provider, which is missing";
  }
  if (!contents) contents.error().code = Errc::kInvalid;
  return contents;
}

// The entry's own certificates come first, because the store may keep their predecessors under
// other names. Of the others, which only complete a chain, the last to expire is preferred.
Result<KeyPair> complete_entry(const KeyPair& entry, const std::string& all_pem) {
  const PrivateKey key = TRY(key_from_pem(entry.key_pem));
  std::vector<Certificate> others = TRY(certificates_from_pem(all_pem));
  std::ranges::stable_sort(others, [](const Certificate& a, const Certificate& b) {
    return ASN1_TIME_compare(X509_get0_notAfter(a.get()), X509_get0_notAfter(b.get())) > 0;
  });
  std::vector<Certificate> rest;
  if (!entry.chain_pem.empty()) rest = TRY(certificates_from_pem(entry.chain_pem));
  for (Certificate& other : others)
    if (!entry.chain_pem.contains(to_pem(*other))) rest.push_back(std::move(other));
  auto next = std::ranges::find_if(rest, [&](const Certificate& certificate) {
    return X509_check_private_key(certificate.get(), key.get()) == 1;
  });
  if (next == rest.end())
    return fail(Errc::kInvalid, "the private key does not belong to any of the certificates");
  // A store may hold unrelated certificates too, and in any order.
  KeyPair pair{.chain_pem = {}, .key_pem = entry.key_pem};
  while (next != rest.end()) {
    const Certificate last = std::move(*next);
    rest.erase(next);
    pair.chain_pem += to_pem(*last);
    if (X509_self_signed(last.get(), 0) == 1) break;
    next = std::ranges::find_if(rest, [&](const Certificate& certificate) {
      return X509_check_issued(certificate.get(), last.get()) == X509_V_OK;
    });
  }
  return pair;
}

}  // namespace

Result<std::vector<KeyPair>> read_key_store(Entropy& entropy, std::string_view bytes,
                                            std::string_view store_password,
                                            std::string_view key_password) {
  const UseLibrary use(entropy);
  const StorePasswords passwords{std::string(store_password),
                                 std::string(key_password.empty() ? store_password : key_password)};
  StoreContents contents = TRY(read_store(entropy, bytes, passwords));
  if (contents.keys.empty()) return fail(Errc::kInvalid, "no private key was found");
  for (KeyPair& entry : contents.keys) entry = TRY(complete_entry(entry, contents.certificates));
  return std::move(contents.keys);
}

Result<std::string> read_trust_store(Entropy& entropy, std::string_view bytes,
                                     std::string_view password) {
  const UseLibrary use(entropy);
  StoreContents contents = TRY(read_store(entropy, bytes, {std::string(password), std::nullopt}));
  if (contents.trusted.empty()) return fail(Errc::kInvalid, "no trusted certificate was found");
  return std::move(contents.trusted);
}

}  // namespace taffrail::crypto
