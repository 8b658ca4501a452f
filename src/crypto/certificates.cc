// Describes and makes certificates. stores.cc reads them.
#include "crypto/certificates.h"

#include <fmt/core.h>
#include <openssl/x509v3.h>

#include <algorithm>

#include "base/text/strings.h"
#include "crypto/library.h"
#include "crypto/x509.h"

namespace taffrail::crypto {
namespace {

bool is_host_name(std::string_view host) {
  if (host.starts_with("*.")) host.remove_prefix(2);
  return !host.empty() && is_alphanumeric(host, "-._");
}

Result<> add_hosts(X509& certificate, const std::vector<std::string>& hosts) {
  if (hosts.empty()) return {};
  const Owned<GENERAL_NAMES, GENERAL_NAMES_free> names(GENERAL_NAMES_new());
  for (const std::string& host : hosts) {
    const Owned<ASN1_OCTET_STRING, ASN1_OCTET_STRING_free> address(a2i_IPADDRESS(host.c_str()));
    if (host.contains('\0') || (address == nullptr && !is_host_name(host)))
      return fail(Errc::kInvalid,
                  fmt::format("\"{}\" is neither a host name nor an IP address", host));
    GENERAL_NAME* name = a2i_GENERAL_NAME(
        nullptr, nullptr, nullptr, address != nullptr ? GEN_IPADD : GEN_DNS, host.c_str(), 0);
    if (name == nullptr) return openssl_failure(fmt::format("cannot add the host {}", host));
    sk_GENERAL_NAME_push(names.get(), name);
  }
  if (X509_add1_ext_i2d(&certificate, NID_subject_alt_name, names.get(), 0, 0) != 1)
    return openssl_failure("cannot add the hosts to a certificate");
  return {};
}

// Strict verifiers, such as that of Python 3.13, require the key usage and both key identifiers.
Result<> add_extensions(X509& certificate, X509& issuer) {
  const bool is_authority = &certificate == &issuer;
  std::vector<std::pair<int, const char*>> extensions = {
      {NID_basic_constraints, is_authority ? "critical,CA:TRUE" : "critical,CA:FALSE"},
      {NID_key_usage, is_authority ? "critical,keyCertSign,cRLSign" : "critical,digitalSignature"},
      {NID_subject_key_identifier, "hash"}};
  if (!is_authority) {
    extensions.emplace_back(NID_authority_key_identifier, "keyid,issuer");
    extensions.emplace_back(NID_ext_key_usage, "serverAuth,clientAuth");
  }
  X509V3_CTX context{};
  X509V3_set_ctx(&context, &issuer, &certificate, nullptr, nullptr, 0);
  for (const auto& [nid, value] : extensions) {
    const Owned<X509_EXTENSION, X509_EXTENSION_free> extension(
        X509V3_EXT_nconf_nid(nullptr, &context, nid, value));
    if (extension == nullptr || X509_add_ext(&certificate, extension.get(), -1) != 1)
      return openssl_failure("cannot add an extension to a certificate");
  }
  return {};
}

// Without an issuer the certificate is that of an authority, and signs itself.
Result<KeyPair> make_certificate(Entropy& entropy, const NewCertificate& wanted, X509* issuer,
                                 EVP_PKEY* issuer_key) {
  if (wanted.not_after <= wanted.not_before)
    return fail(Errc::kInvalid, "a certificate must expire after it becomes valid");
  const PrivateKey key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"));
  const Certificate made(X509_new());
  if (key == nullptr || made == nullptr) return openssl_failure("cannot make a key");
  X509* certificate = made.get();
  if (X509_NAME_add_entry_by_NID(X509_get_subject_name(certificate), NID_commonName, MBSTRING_UTF8,
                                 as_bytes(wanted.common_name).data(),
                                 static_cast<int>(wanted.common_name.size()), -1, 0) != 1)
    return fail(Errc::kInvalid, "the name in a certificate must be 1 to 64 characters of UTF-8");
  std::string serial = entropy.bytes(16);
  serial[0] = static_cast<char>((serial[0] & 0x3f) | 0x40);  // Positive, without leading zeros.
  X509* signer = issuer != nullptr ? issuer : certificate;
  const bool filled =
      X509_set_version(certificate, X509_VERSION_3) == 1 &&
      ASN1_STRING_set(X509_get_serialNumber(certificate), serial.data(), 16) == 1 &&
      X509_set_issuer_name(certificate, X509_get_subject_name(signer)) == 1 &&
      ASN1_TIME_set(X509_getm_notBefore(certificate), wanted.not_before.ms / 1000) != nullptr &&
      ASN1_TIME_set(X509_getm_notAfter(certificate), wanted.not_after.ms / 1000) != nullptr &&
      X509_set_pubkey(certificate, key.get()) == 1;
  if (!filled) return openssl_failure("cannot make a certificate");
  TRY(add_extensions(*certificate, *signer));
  TRY(add_hosts(*certificate, wanted.hosts));
  EVP_PKEY* signing_key = issuer != nullptr ? issuer_key : key.get();
  const bool has_own_hash = EVP_PKEY_is_a(signing_key, "ED25519") == 1;
  if (X509_sign(certificate, signing_key, has_own_hash ? nullptr : EVP_sha256()) <= 0)
    return openssl_failure("cannot sign a certificate");
  std::string key_pem = TRY(to_pem(*key));
  return KeyPair{to_pem(*certificate), std::move(key_pem)};
}

}  // namespace

Result<std::vector<CertificateInfo>> describe_certificates(Entropy& entropy, std::string_view pem) {
  const UseLibrary use(entropy);
  const std::vector<Certificate> certificates = TRY(certificates_from_pem(pem));
  std::vector<CertificateInfo> all;
  for (const Certificate& certificate : certificates) all.push_back(TRY(describe(*certificate)));
  return all;
}

Result<bool> is_trusted_by(Entropy& entropy, std::string_view chain_pem,
                           std::string_view trusted_pem) {
  const UseLibrary use(entropy);
  const std::vector<Certificate> chain = TRY(certificates_from_pem(chain_pem));
  const std::vector<Certificate> trusted = TRY(certificates_from_pem(trusted_pem));
  X509* current = chain.front().get();
  const auto vouches = [&](const Certificate& other) {
    return X509_check_issued(other.get(), current) == X509_V_OK &&
           X509_verify(current, X509_get0_pubkey(other.get())) == 1;
  };
  const auto is_same = [&](const Certificate& other) {
    return X509_cmp(other.get(), current) == 0;
  };
  for (size_t steps = 0; steps < chain.size(); ++steps) {
    if (std::ranges::any_of(trusted, is_same) || std::ranges::any_of(trusted, vouches)) return true;
    const auto next = std::ranges::find_if(chain, vouches);
    if (next == chain.end()) break;
    current = next->get();
  }
  return false;
}

Result<KeyPair> make_authority(Entropy& entropy, const NewCertificate& wanted) {
  const UseLibrary use(entropy);
  return make_certificate(entropy, wanted, nullptr, nullptr);
}

Result<KeyPair> issue_certificate(Entropy& entropy, const KeyPair& authority,
                                  const NewCertificate& wanted) {
  const UseLibrary use(entropy);
  const std::vector<Certificate> chain = TRY(certificates_from_pem(authority.chain_pem));
  const PrivateKey key = TRY(key_from_pem(authority.key_pem));
  X509* issuer = chain.front().get();
  if (X509_check_ca(issuer) == 0)
    return fail(Errc::kInvalid, "the certificate that is to sign is not that of an authority");
  if (X509_check_private_key(issuer, key.get()) != 1)
    return fail(Errc::kInvalid, "the authority's key does not belong to its certificate");
  KeyPair made = TRY(make_certificate(entropy, wanted, issuer, key.get()));
  // Peers have the root, but need the authorities between it and the new certificate.
  for (const Certificate& above : chain)
    if (X509_self_signed(above.get(), 0) != 1) made.chain_pem += to_pem(*above);
  return made;
}

}  // namespace taffrail::crypto
