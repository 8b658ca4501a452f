// Goal: every kind of store gives the same key and chain, a wrong password or a damaged file is an
// error, and names are printed as Java prints them. Method: the tests write the stores, with
// OpenSSL's own functions and, for JKS, from the format's description.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>

#include <algorithm>

#include "crypto/certificates.h"
#include "crypto/digest.h"
#include "crypto/library.h"
#include "crypto/tls_context.h"
#include "crypto/x509.h"

namespace taffrail::crypto {
namespace {

using testing::HasSubstr;

template <class T, class Encode>
std::string der_of(const T* object, Encode encode) {
  unsigned char* bytes = nullptr;
  const int size = encode(object, &bytes);
  std::string der(as_text(ByteView(bytes, static_cast<size_t>(std::max(size, 0)))));
  OPENSSL_free(bytes);
  return der;
}

std::string wide(std::string_view ascii) {
  std::string units;
  for (const char c : ascii) units += {'\0', c};
  return units;
}

struct Stores : testing::Test {
  static NewCertificate named(std::string name, std::vector<std::string> hosts = {}) {
    return {std::move(name), std::move(hosts), {1'700'000'000'000}, {2'600'000'000'000}};
  }
  static Certificate parsed(const KeyPair& pair) {
    return std::move(certificates_from_pem(pair.chain_pem)->front());
  }

  /// The key and its certificate, an unrelated authority, and the node's authority.
  std::string pkcs12(const char* password, int cipher) {
    const auto library = std::make_shared<Library>(entropy);
    EXPECT_TRUE(library->add_legacy_ciphers());
    const UseLibrary use(library);
    const Certificate others[] = {parsed(unrelated), parsed(authority)};
    STACK_OF(X509)* stack = sk_X509_new_null();
    for (const Certificate& one : others) sk_X509_push(stack, one.get());
    const Owned<PKCS12, PKCS12_free> store(
        PKCS12_create(password, "node", key_from_pem(node.key_pem)->get(), parsed(node).get(),
                      stack, cipher, cipher, 1, 1, 0));
    sk_X509_free(stack);
    return der_of(store.get(), i2d_PKCS12);
  }

  std::string protected_key(std::string_view password) {
    const Owned<PKCS8_PRIV_KEY_INFO, PKCS8_PRIV_KEY_INFO_free> info(
        EVP_PKEY2PKCS8(key_from_pem(node.key_pem)->get()));
    const std::string plain = der_of(info.get(), i2d_PKCS8_PRIV_KEY_INFO);
    std::string all(20, 's');
    std::string pad = all;
    for (size_t i = 0; i < plain.size(); ++i) {
      if (i % 20 == 0) pad = digest(Hash::kSha1, wide(password) + pad);
      all += static_cast<char>(plain[i] ^ pad[i % 20]);
    }
    all += digest(Hash::kSha1, wide(password) + plain);
    const Owned<X509_SIG, X509_SIG_free> wrapped(X509_SIG_new());
    X509_ALGOR* algorithm = nullptr;
    ASN1_OCTET_STRING* octets = nullptr;
    X509_SIG_getm(wrapped.get(), &algorithm, &octets);
    X509_ALGOR_set0(algorithm, OBJ_txt2obj("1.3.6.1.4.1.42.2.17.1.1", 1), V_ASN1_NULL, nullptr);
    ASN1_OCTET_STRING_set(octets, as_bytes(all).data(), static_cast<int>(all.size()));
    return der_of(wrapped.get(), i2d_X509_SIG);
  }

  /// The unrelated authority as a trusted entry, and `keys` entries with the node's key and chain.
  std::string jks(std::string_view password, std::string_view key_password, uint32_t keys = 1) {
    const UseLibrary use(entropy);
    ByteWriter out;
    const auto text = [&](std::string_view value) {
      out.u16(static_cast<uint16_t>(value.size()));
      out.bytes(as_bytes(value));
    };
    const auto certificate = [&](const KeyPair& pair) {
      text("X.509");
      out.sized(der_of(parsed(pair).get(), i2d_X509));
    };
    for (const uint32_t word : {0xfeedfeedu, 2u, keys + 1}) out.u32(word);
    for (uint32_t i = 0; i <= keys; ++i) {
      out.u32(i == 0 ? 2 : 1);
      text("alias");
      out.u64(0);
      if (i > 0) {
        out.sized(protected_key(key_password));
        out.u32(2);
        certificate(node);
      }
      certificate(i == 0 ? unrelated : authority);
    }
    const std::string body = out.take();
    return body + digest(Hash::kSha1, wide(password) + "Mighty Aphrodite" + body);
  }

  std::string refusal(std::string_view bytes, std::string_view store, std::string_view key = {}) {
    const auto pair = read_key_store(entropy, bytes, store, key);
    return pair ? "accepted" : pair.error().message;
  }

  SeededEntropy entropy{2};
  KeyPair authority = *make_authority(entropy, named("authority"));
  KeyPair unrelated = *make_authority(entropy, named("unrelated"));
  KeyPair node = *issue_certificate(entropy, authority, named("node"));
  KeyPair whole{node.chain_pem + authority.chain_pem, node.key_pem};
};

TEST_F(Stores, PemMayBeInAnyOrderAndWithoutLineBreaks) {
  std::string text = authority.chain_pem + unrelated.chain_pem + node.key_pem + node.chain_pem;
  EXPECT_EQ(read_key_store(entropy, text, "", "").value(), std::vector{whole});
  std::ranges::replace(text, '\n', ' ');
  EXPECT_EQ(read_key_store(entropy, text, "", "").value(), std::vector{whole});
  EXPECT_THAT(refusal(node.chain_pem, ""), HasSubstr("no private key"));
  EXPECT_THAT(refusal(authority.chain_pem + node.key_pem, ""), HasSubstr("does not belong"));
  EXPECT_THAT(refusal(text + authority.key_pem, ""), HasSubstr("2 private keys"));
  EXPECT_FALSE(read_trust_store(entropy, node.key_pem, ""));
}

TEST_F(Stores, AnEncryptedPemKeyNeedsItsPassword) {
  const UseLibrary use(entropy);
  const Owned<BIO, BIO_free> out(BIO_new(BIO_s_mem()));
  PEM_write_bio_PKCS8PrivateKey(out.get(), key_from_pem(node.key_pem)->get(), EVP_aes_256_cbc(),
                                "secret", 6, nullptr, nullptr);
  char* bytes = nullptr;
  const auto size = static_cast<size_t>(BIO_get_mem_data(out.get(), &bytes));
  const std::string text = std::string(bytes, size) + whole.chain_pem;
  EXPECT_EQ(read_key_store(entropy, text, "", "secret").value(), std::vector{whole});
  EXPECT_THAT(refusal(text, ""), HasSubstr("no password is set"));
  EXPECT_THAT(refusal(text, "secret", "other"), HasSubstr("is wrong"));
}

TEST_F(Stores, Pkcs12IsReadWithNewAndOldCiphers) {
  for (const int cipher : {NID_aes_256_cbc, NID_pbe_WithSHA1And40BitRC2_CBC}) {
    const std::string store = pkcs12("secret", cipher);
    EXPECT_EQ(read_key_store(entropy, store, "secret", "").value(), std::vector{whole});
    EXPECT_THAT(refusal(store, "other"), HasSubstr("password of the store is wrong"));
    EXPECT_THAT(refusal(store, ""), HasSubstr("needs a password"));
    EXPECT_EQ(read_trust_store(entropy, store, "secret").value(), node.chain_pem)
        << "Java does not trust the rest of a key's chain";
  }
  EXPECT_EQ(read_key_store(entropy, pkcs12("", NID_aes_256_cbc), "", "").value(),
            std::vector{whole});
}

TEST_F(Stores, JksHasAPasswordForTheStoreAndOneForTheKey) {
  const std::string store = jks("secret", "inner");
  EXPECT_EQ(read_key_store(entropy, store, "secret", "inner").value(), std::vector{whole});
  EXPECT_THAT(refusal(store, "secret"), HasSubstr("password of the private key is wrong"));
  EXPECT_THAT(refusal(store, "other", "inner"), HasSubstr("password of the store is wrong"));
  EXPECT_EQ(read_trust_store(entropy, store, "").value(), unrelated.chain_pem + node.chain_pem);
}

TEST_F(Stores, EveryKeyIsRead) {
  EXPECT_EQ(read_key_store(entropy, jks("secret", "secret", 2), "secret", "").value(),
            std::vector(2, whole));
}

TEST_F(Stores, TheChainOfTheKeysEntryIsPreferred) {
  for (const time_t expiry : {1'700'000'001L, 2'700'000'000L}) {
    const UseLibrary use(entropy);
    const Certificate twin = parsed(authority);
    ASN1_TIME_set(X509_getm_notAfter(twin.get()), expiry);
    ASSERT_GT(X509_sign(twin.get(), key_from_pem(authority.key_pem)->get(), EVP_sha256()), 0);
    unrelated.chain_pem = to_pem(*twin);
    EXPECT_EQ(read_key_store(entropy, jks("secret", "secret"), "secret", "").value(),
              std::vector{whole});
  }
}

TEST_F(Stores, AServersOwnCertificateMayBeSignedWithSha1) {
  const UseLibrary use(entropy);
  const Certificate old = parsed(node);
  ASSERT_GT(X509_sign(old.get(), key_from_pem(authority.key_pem)->get(), EVP_sha1()), 0);
  EXPECT_TRUE(make_server_context(entropy, {.own = KeyPair{to_pem(*old), node.key_pem}}));
}

TEST_F(Stores, ATruncatedStoreIsRefused) {
  for (const std::string& store : {jks("", "inner"), pkcs12("", NID_aes_256_cbc)})
    for (size_t size = 0; size < store.size(); size += 61)
      EXPECT_EQ(read_trust_store(entropy, store.substr(0, size), "").error().code, Errc::kInvalid);
}

TEST_F(Stores, NamesArePrintedAsJavaPrintsThem) {
  const UseLibrary use(entropy);
  const Certificate certificate = parsed(node);
  const Owned<X509_NAME, X509_NAME_free> name(X509_NAME_new());
  const auto add = [&](const char* field, std::string_view value, int set = 0) {
    ASSERT_EQ(X509_NAME_add_entry_by_txt(name.get(), field, MBSTRING_UTF8, as_bytes(value).data(),
                                         static_cast<int>(value.size()), -1, set),
              1);
  };
  add("C", "DE");
  add("O", "Müller, Söhne");
  add("OU", " a=b#c ");
  add("CN", "app");
  add("UID", "7", -1);
  add("emailAddress", "a@b");
  X509_set_subject_name(certificate.get(), name.get());
  EXPECT_EQ(
      describe(*certificate).value().subject,
      "1.2.840.113549.1.9.1=#1603614062,CN=app+UID=7,OU=\\ a\\=b\\#c\\ ,O=Müller\\, Söhne,C=DE");
}

TEST_F(Stores, ANewCertificateHasWhatWasAskedFor) {
  const NewCertificate wanted = named("tf-1", {"tf-1.example", "10.0.0.1", "::1", "fe80::1:0:0:2"});
  const KeyPair made = issue_certificate(entropy, authority, wanted).value();
  const CertificateInfo info = describe_certificates(entropy, made.chain_pem).value().at(0);
  EXPECT_EQ(info.subject, "CN=tf-1");
  EXPECT_EQ(info.hosts, wanted.hosts);
  EXPECT_EQ(info.not_before, wanted.not_before);
  EXPECT_EQ(info.not_after, wanted.not_after);
  EXPECT_FALSE(info.is_authority);
  EXPECT_TRUE(describe_certificates(entropy, authority.chain_pem)->at(0).is_authority);
  EXPECT_FALSE(issue_certificate(entropy, node, wanted));
  EXPECT_FALSE(issue_certificate(entropy, authority, named("x", {"a,IP:10.0.0.1"})));
  EXPECT_FALSE(issue_certificate(entropy, authority, named(std::string(65, 'x'))));
}

}  // namespace
}  // namespace taffrail::crypto
