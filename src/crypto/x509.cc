#include "crypto/x509.h"

#include <fmt/core.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <cstring>

#include "base/bytes.h"
#include "base/check.h"
#include "base/text/strings.h"
#include "crypto/library.h"

namespace taffrail::crypto {
namespace {

using MemoryBio = Owned<BIO, BIO_free>;

struct PemBlock {
  std::string label;  // "CERTIFICATE".
  std::string text;   // The whole block, in lines as OpenSSL wants them.
  MemoryBio open() const {
    return MemoryBio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
  }
};

// Properties files and environment variables often lose the line breaks of a block.
std::string in_lines(std::string_view body) {
  if (body.contains("Proc-Type:")) return std::string(body);  // Its headers need their own lines.
  constexpr size_t kLineSize = 64;
  std::string lines;
  size_t count = 0;
  for (const char c : body) {
    if (c == ' ' || c == '\t' || c == '\r' || c == '\n') continue;
    if (count++ % kLineSize == 0) lines += '\n';
    lines += c;
  }
  return lines + '\n';
}

Result<std::vector<PemBlock>> pem_blocks(std::string_view pem) {
  constexpr std::string_view kBegin = "-----BEGIN ";
  constexpr std::string_view kDashes = "-----";
  std::vector<PemBlock> blocks;
  for (size_t at = pem.find(kBegin); at != pem.npos; at = pem.find(kBegin)) {
    pem.remove_prefix(at + kBegin.size());
    const std::string_view label = pem.substr(0, pem.find(kDashes));
    const std::string last_line = fmt::format("-----END {}-----", label);
    const size_t body = label.size() + kDashes.size();
    const size_t end = pem.find(last_line, body);
    if (end == pem.npos) return fail(Errc::kInvalid, "a PEM block has no END line");
    blocks.push_back(
        {std::string(label), fmt::format("{}{}-----{}{}\n", kBegin, label,
                                         in_lines(pem.substr(body, end - body)), last_line)});
    pem.remove_prefix(end + last_line.size());
  }
  return blocks;
}

// Without this callback OpenSSL would ask for a password at the terminal.
int give_password(char* into, int size_max, int, void* given) {
  const auto& password = *static_cast<const std::string_view*>(given);
  if (password.empty() || password.size() > static_cast<size_t>(size_max)) return -1;
  std::memcpy(into, password.data(), password.size());
  return static_cast<int>(password.size());
}

// The library of the present UseLibrary. Objects that are made with it keep using it afterwards.
OSSL_LIB_CTX* present_library() { return OSSL_LIB_CTX_set0_default(nullptr); }

std::string text_of(const MemoryBio& bio) {
  char* data = nullptr;
  const long size = BIO_get_mem_data(bio.get(), &data);
  return {data, static_cast<size_t>(size)};
}

ByteView bytes_of(const ASN1_STRING* value) {
  return {ASN1_STRING_get0_data(value), static_cast<size_t>(ASN1_STRING_length(value))};
}

// The attributes that RFC 2253 gives a keyword. Java writes all others by their number.
const char* java_keyword(int nid) {
  constexpr std::pair<int, const char*> kKeywords[] = {{NID_commonName, "CN"},
                                                       {NID_countryName, "C"},
                                                       {NID_localityName, "L"},
                                                       {NID_stateOrProvinceName, "ST"},
                                                       {NID_organizationName, "O"},
                                                       {NID_organizationalUnitName, "OU"},
                                                       {NID_streetAddress, "STREET"},
                                                       {NID_domainComponent, "DC"},
                                                       {NID_userId, "UID"}};
  for (const auto& [known, keyword] : kKeywords)
    if (known == nid) return keyword;
  return nullptr;
}

std::string java_escaped(std::string_view value) {
  const size_t first = value.find_first_not_of(" \r");
  const size_t last = value.find_last_not_of(" \r");
  std::string out;
  for (size_t i = 0; i < value.size(); ++i) {
    if (value[i] == '\0') {
      out += "\\00";
      continue;
    }
    if (i < first || i > last || std::string_view(",=+<>#;\"\\").contains(value[i])) out += '\\';
    out += value[i];
  }
  return out;
}

Result<std::string> java_attribute(const X509_NAME_ENTRY* entry) {
  const ASN1_OBJECT* type = X509_NAME_ENTRY_get_object(entry);
  const ASN1_STRING* value = X509_NAME_ENTRY_get_data(entry);
  const char* keyword = java_keyword(OBJ_obj2nid(type));
  constexpr unsigned long kTextTypes = B_ASN1_PRINTABLESTRING | B_ASN1_T61STRING |
                                       B_ASN1_IA5STRING | B_ASN1_GENERALSTRING | B_ASN1_BMPSTRING |
                                       B_ASN1_UTF8STRING;
  const bool as_words = keyword != nullptr && (ASN1_tag2bit(ASN1_STRING_type(value)) & kTextTypes);
  unsigned char* made = nullptr;
  const int size = as_words ? ASN1_STRING_to_UTF8(&made, value) : i2d_ASN1_PRINTABLE(value, &made);
  if (size < 0) return openssl_failure("the name in a certificate is malformed");
  const ByteView bytes(made, static_cast<size_t>(size));
  const std::string text = as_words ? java_escaped(as_text(bytes)) : "#" + to_hex(bytes);
  OPENSSL_free(made);
  if (keyword != nullptr) return fmt::format("{}={}", keyword, text);
  char number[128];
  const int length = OBJ_obj2txt(number, sizeof number, type, /*no_name=*/1);
  if (length <= 0 || length >= static_cast<int>(sizeof number))
    return fail(Errc::kInvalid, "the name in a certificate has a malformed attribute");
  return fmt::format("{}={}", static_cast<const char*>(number), text);
}

// The last part of a name comes first. The attributes within a part keep their order.
Result<std::string> java_name(const X509_NAME* name) {
  std::vector<std::string> parts;
  int part = -1;
  for (int i = 0; i < X509_NAME_entry_count(name); ++i) {
    const X509_NAME_ENTRY* entry = X509_NAME_get_entry(name, i);
    const std::string attribute = TRY(java_attribute(entry));
    if (std::exchange(part, X509_NAME_ENTRY_set(entry)) == X509_NAME_ENTRY_set(entry))
      parts.back() += "+" + attribute;
    else
      parts.push_back(attribute);
  }
  std::string out;
  for (auto it = parts.rbegin(); it != parts.rend(); ++it) append_item(out, *it, ",");
  return out;
}

Result<WallTime> wall_time_of(const ASN1_TIME* time) {
  const Owned<ASN1_TIME, ASN1_TIME_free> epoch(ASN1_TIME_set(nullptr, 0));
  int days = 0;
  int seconds = 0;
  if (epoch == nullptr || ASN1_TIME_diff(&days, &seconds, epoch.get(), time) != 1)
    return fail(Errc::kInvalid, "a time in a certificate is malformed");
  return WallTime{(int64_t{days} * 86'400 + seconds) * 1000};
}

// IPv6 as RFC 5952 writes it: the longest run of two or more zero groups is left out.
std::string address_text(ByteView address) {
  if (address.size() == 4)
    return fmt::format("{}.{}.{}.{}", address[0], address[1], address[2], address[3]);
  std::string text = ":";
  for (ByteReader in(address); in.left() >= 2;) text += fmt::format("{:x}:", in.u16());
  for (std::string zeros = ":0:0:0:0:0:0:0:0:"; zeros.size() >= 5; zeros.resize(zeros.size() - 2)) {
    const size_t at = text.find(zeros);
    if (at == text.npos) continue;
    text.replace(at, zeros.size(), "::");
    break;
  }
  if (!text.starts_with("::")) text.erase(0, 1);
  if (text.ends_with(':') && !text.ends_with("::")) text.pop_back();
  return text;
}

std::vector<std::string> hosts_of(const X509& certificate) {
  const Owned<GENERAL_NAMES, GENERAL_NAMES_free> names(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(&certificate, NID_subject_alt_name, nullptr, nullptr)));
  std::vector<std::string> hosts;
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type == GEN_DNS) hosts.emplace_back(as_text(bytes_of(name->d.dNSName)));
    if (name->type == GEN_IPADD) hosts.push_back(address_text(bytes_of(name->d.iPAddress)));
  }
  return hosts;
}

}  // namespace

void FreeX509::operator()(X509* certificate) const { X509_free(certificate); }
void FreeX509::operator()(EVP_PKEY* key) const { EVP_PKEY_free(key); }

Result<Certificate> certificate_from_der(std::string_view der) {
  const uint8_t* at = as_bytes(der).data();
  X509* read = X509_new_ex(present_library(), nullptr);
  const bool done = d2i_X509(&read, &at, static_cast<long>(der.size())) != nullptr;
  Certificate certificate(read);
  if (!done) return openssl_failure("a certificate is malformed");
  return certificate;
}

Result<std::vector<Certificate>> certificates_from_pem(std::string_view pem) {
  const std::vector<PemBlock> blocks = TRY(pem_blocks(pem));
  std::vector<Certificate> certificates;
  for (const PemBlock& block : blocks) {
    if (block.label != "CERTIFICATE" && block.label != "X509 CERTIFICATE") continue;
    std::string_view no_password;
    X509* read = X509_new_ex(present_library(), nullptr);
    const bool done =
        PEM_read_bio_X509(block.open().get(), &read, give_password, &no_password) != nullptr;
    certificates.emplace_back(read);
    if (!done)
      return openssl_failure(fmt::format("certificate {} is malformed", certificates.size()));
  }
  if (certificates.empty()) return fail(Errc::kInvalid, "no certificate was found");
  return certificates;
}

Result<PrivateKey> key_from_pem(std::string_view pem, std::string_view password) {
  std::vector<PemBlock> blocks = TRY(pem_blocks(pem));
  std::erase_if(blocks,
                [](const PemBlock& block) { return !block.label.ends_with("PRIVATE KEY"); });
  if (blocks.empty()) return fail(Errc::kInvalid, "no private key was found");
  if (blocks.size() > 1)
    return fail(Errc::kInvalid,
                fmt::format("{} private keys were found, but only one can be used", blocks.size()));
  const PemBlock& block = blocks.front();
  PrivateKey key(PEM_read_bio_PrivateKey_ex(block.open().get(), nullptr, give_password, &password,
                                            present_library(), nullptr));
  if (key != nullptr) return key;
  if (!block.label.starts_with("ENCRYPTED") && !block.text.contains("Proc-Type:"))
    return openssl_failure("the private key is malformed");
  return fail(Errc::kInvalid, password.empty()
                                  ? "the private key is encrypted, and no password is set"
                                  : "the password of the private key is wrong");
}

std::string to_pem(const X509& certificate) {
  const MemoryBio out(BIO_new(BIO_s_mem()));
  const int written = PEM_write_bio_X509(out.get(), &certificate);
  CHECK(written == 1, "OpenSSL writes a certificate that it has read or made");
  return text_of(out);
}

Result<std::string> to_pem(const EVP_PKEY& key) {
  const MemoryBio out(BIO_new(BIO_s_mem()));
  if (PEM_write_bio_PrivateKey(out.get(), &key, nullptr, nullptr, 0, nullptr, nullptr) != 1)
    return openssl_failure("the private key cannot be used");
  return text_of(out);
}

Result<CertificateInfo> describe(X509& certificate) {
  CertificateInfo info;
  info.subject = TRY(java_name(X509_get_subject_name(&certificate)));
  info.issuer = java_name(X509_get_issuer_name(&certificate)).value_or("");
  info.hosts = hosts_of(certificate);
  info.not_before = TRY(wall_time_of(X509_get0_notBefore(&certificate)));
  info.not_after = TRY(wall_time_of(X509_get0_notAfter(&certificate)));
  info.is_authority = X509_check_ca(&certificate) != 0;
  return info;
}

}  // namespace taffrail::crypto
