// Goal: only a token that the issuer has signed for this cluster is accepted, and only in its time.
// Method: the RSA and ECDSA examples were made with the openssl command; the other tokens are
// signed here.
#include "security/jwt.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "security/support/issuer.h"

namespace taffrail::security {
namespace {

using test::Issuer;
using test::url64;
using ::testing::HasSubstr;

constexpr const char* kClaims = R"({"iss":"https://issuer","aud":"kafka","sub":"a","exp":2000})";
constexpr const char* kRsa =
    R"("kty":"RSA","e":"AQAB","n":"tIUpDtmB7bFnqtzcNw3KABNK1O-CALOFSSsOIMZ7GvXsTNtedXPySOeSdI)"
    R"(amopTZ5fl5DNXFYujWZrraQcBUkeY2lCKSgolTgpBnIKUSfPld8746XjKyo23Tt5hqFY62ZtN-UWl31n0intxd)"
    R"(CpojmpSrpCCTg_YvZbDTuitYEqGIRQFFWOZeuyoASqcn9T9nZbiHg6EEvNOWV1asHqEwRM8m7fsLlba0hTYZWf)"
    R"(b1agPs6gQFhbljmBsYt8AfPP5lyzQj1HGFP2rdzz-W4xolM-xLJPPLoSg1-4YWXp4sNhyOebDWYS_gX6IFAXX5)"
    R"(5diru3KA89ji90ch3wZS8MJJoQ")";
constexpr const char* kP256 =
    R"("kty":"EC","crv":"P-256","x":"FCccxZJ1-d3CLJoo-8VINK3l5gmp28ljibAnrjSHmb8","y":"g-OouZ)"
    R"(Euaxrn6-BsvqQNF5ILhiKODNAGKOH5b2S65VA")";
constexpr const char* kP521 =
    R"("kty":"EC","crv":"P-521","x":"AeJNTvR4yWxUqxZYAtD62rkBmTr8d84fpFmhQ_oCLLwfNFeG7GuyGMw8)"
    R"(BpEUkgtIczB5fTtRebwOXGkO9ngyamVJ","y":"ARCc0DQ5dE7PBpxls1pZSjNieTalDbCKq8jsKpN1FK4L6s6)"
    R"(FujtRZjDjTELjh0Y-J0FYYYz9RaXHjZJ9XkSRnnr0")";
struct Example {
  const char* algorithm;
  const char* key;
  const char* signature;
};
constexpr Example kExamples[] = {
    {"RS256", kRsa,
     R"(Q7DX2PqhEPpIeHYy7MJ6g-QLH5rxuuyWCZ7zhXKcdh6dlv_PII-KC2e4mcGzFTqUOn0_zZWPyz0r1XNa6rBwub)"
     R"(92VPIKsZkoEQOOHJVfC-UvqXgevRlNX-lW4qEr4zXor_GBaiEluZZ8nQlrR1KA9IQmQiSmpvl-E7UnfkDfyKIA)"
     R"(X3eSQqiHNxNkWBLgIHZg8hbfiM0xIFAG1t1F_nAYRb6vOJ_cb71DcWHZT_FDg1CwCs2fKwfVAkZzKyzM8IBTQI)"
     R"(tek1KGcDCEx6Ms4ZDNIPIHStYY5dr-_THBpZsZXArHQPCI6rc7SQPlmt2qMUsgik0cfbpYj7fgclGVR1TXgQ)"},
    {"PS384", kRsa,
     R"(jvAi5NfcHnpyyDm8jpww8voUL9lMXriG1eMRai67IHdda2sKpc4XWH-QZ85bPHdGcUkPJ-XCfP2VCUNze5NDjw)"
     R"(2sF-zkwzm84tUGHAlMQ0wFFmPcfmogVOPBlZ8bmILHdDk0DlAm946ZGiShWNJ4YZWiMNUA5KJw3JYhXkvK9piB)"
     R"(dkWz6u7XYbnYyvki_pclML7linTq2LwEhNUDCocyEa5tHRE7U0Mz1_yiKZbcmCnFz3uy8gPJVwzkWunEKFcJO3)"
     R"(8Q_XeClEU_C_IArP3oRR89PFYljzS-S9ntPm20n3nSfes7NnCKsI3w-EbFPzT4sKJPQv3OXjuIVRhiH3HMSw)"},
    {"ES256", kP256,
     R"(jZT_FcdYXVg-zjAZKJ6yEeAG8lYmAVz0-6zwga-3isaW1rx4EkoL2NwG9eK_uVrlOsWxDRDtDWPFqdn0TP_ZQg)"},
    {"ES512", kP521,
     R"(AdQTnR-n0isK4MeKTgT3Q_HYAOxbIHhNHRziT-quEC6YPkHHAxebj4nFYrt3AEtTBMljnHnpjPzP7bnt6EU9HH)"
     R"(1fAA9jrc4YH4EZJol8Nu83Gr8xQf28n0IeYY2wyvOkgGTG6po72z4skWaa9GJLK9s6ITTXl6WRAyR7IN0AeeR_)"
     R"(GYMJ)"},
};

std::string set_of(const std::string& fields) { return R"({"keys":[{)" + fields + "}]}"; }

std::string outcome(const std::string& key_set, const std::string& token) {
  const auto identity =
      TokenKeys::parse(key_set).value().verify(token, Issuer::config(), WallTime{1'000'000});
  return identity ? identity->principal : identity.error().message;
}

std::string token_with(const std::string& algorithm, const std::string& signature) {
  return url64(R"({"alg":")" + algorithm + R"("})") + "." + url64(kClaims) + "." + signature;
}

TEST(Jwt, EachAlgorithmAcceptsItsSignatureAndNoOther) {
  for (const Example& example : kExamples) {
    SCOPED_TRACE(example.algorithm);
    const std::string keys = set_of(example.key);
    std::string signature = example.signature;
    EXPECT_EQ(outcome(keys, token_with(example.algorithm, signature)), "User:a");
    signature[9] = signature[9] == 'A' ? 'B' : 'A';
    const std::string zeros(signature.size(), 'A');
    for (const std::string& wrong : {signature, zeros, std::string(), std::string("AAAA")})
      EXPECT_THAT(outcome(keys, token_with(example.algorithm, wrong)), HasSubstr("signature"));
  }
}

TEST(Jwt, TheKeyFixesTheAlgorithm) {
  const std::string keys = set_of(std::string(R"("alg":"RS256",)") + kRsa);
  EXPECT_EQ(outcome(keys, token_with("RS256", kExamples[0].signature)), "User:a");
  EXPECT_THAT(outcome(keys, token_with("PS384", kExamples[1].signature)), HasSubstr("no key"));
  EXPECT_THAT(outcome(set_of(kP256), token_with("ES512", "AAAA")), HasSubstr("no key"));
  for (const char* algorithm : {"none", "None", "HS256", ""})
    EXPECT_THAT(outcome(keys, token_with(algorithm, "")), HasSubstr("is not accepted"));
}

TEST(Jwt, ClaimsAreReadOnlyAfterTheSignature) {
  const Issuer ours{"one"};
  const Issuer foreign{"two"};
  const std::string keys = ours.key_set();
  const std::string header = R"({"alg":"EdDSA","kid":"one"})";
  EXPECT_THAT(outcome(keys, foreign.sign(header, kClaims)), HasSubstr("signature"));
  EXPECT_THAT(outcome(keys, foreign.sign(header, "{")), HasSubstr("signature"));
  EXPECT_THAT(outcome(keys, ours.sign("{")), HasSubstr("not valid JSON"));
  EXPECT_THAT(outcome(keys, ours.sign(R"({"alg":"EdDSA","crit":["b64"]})", kClaims)),
              HasSubstr("extension"));
  EXPECT_TRUE(TokenKeys::parse(keys)->lacks_key_for(foreign.sign(kClaims)));
  EXPECT_FALSE(TokenKeys::parse(keys)->lacks_key_for(foreign.sign(header, kClaims)));
  EXPECT_FALSE(TokenKeys::parse(keys)->lacks_key_for("nonsense"));
}

TEST(Jwt, IssuerAudienceAndTimesMustFit) {
  const Issuer issuer{"one"};
  const auto with = [&](std::string_view from, std::string_view to) {
    std::string claims = kClaims;
    claims.replace(claims.find(from), from.size(), to);
    return outcome(issuer.key_set(), issuer.sign(claims));
  };
  EXPECT_EQ(with(R"("kafka")", R"([1,"x","kafka"])"), "User:a");
  EXPECT_EQ(with("2000", "971.5"), "User:a");
  EXPECT_EQ(with("2000", R"(2000,"nbf":1030)"), "User:a");
  EXPECT_THAT(with("2000", R"(2000,"nbf":1031)"), HasSubstr("not valid yet"));
  EXPECT_THAT(with("2000", "970"), HasSubstr("expired"));
  for (const char* time : {"null", R"("2000")", "-1", "1e300", "18446744073709551615"})
    EXPECT_THAT(with("2000", time), HasSubstr("no valid exp")) << time;
  EXPECT_THAT(with("exp", "x"), HasSubstr("no valid exp"));
  EXPECT_THAT(with("issuer", "issuer/"), HasSubstr("issuer"));
  EXPECT_THAT(with("kafka", "kafka2"), HasSubstr("audience"));
  EXPECT_THAT(with("aud", "x"), HasSubstr("audience"));
  EXPECT_THAT(with(R"("a")", "7"), HasSubstr("no valid sub"));
  EXPECT_THAT(with(R"("a")", std::string(20, '[') + std::string(20, ']')), HasSubstr("nest"));
  EXPECT_THAT(with("kafka", std::string(kTokenBytesMax, 'x')), HasSubstr("too long"));
}

TEST(Jwt, AnUnverifiedAddressNamesNoUser) {
  const Issuer issuer{"one"};
  const TokenKeys keys = TokenKeys::parse(issuer.key_set()).value();
  const auto token = [&](const std::string& more) {
    return issuer.sign(
        R"({"iss":"https://issuer","aud":"kafka","sub":"a","exp":2000,"email":"a@b")" + more + "}");
  };
  OauthConfig by_email = Issuer::config();
  by_email.subject_claim = "email";
  const SsoConfig console{.issuer = "https://issuer", .client_id = "kafka"};
  const WallTime now{1'000'000};
  for (const char* more : {"", R"(,"email_verified":true)", R"(,"email_verified":"true")"}) {
    EXPECT_EQ(keys.verify(token(more), by_email, now).value().principal, "User:a@b");
    EXPECT_EQ(keys.verify_id(token(more), console, now).value().name, "a@b");
  }
  for (const std::string value : {"false", R"("false")", "0", "null"}) {
    const std::string unverified = token(R"(,"email_verified":)" + value);
    EXPECT_EQ(outcome(issuer.key_set(), unverified), "User:a");
    EXPECT_EQ(keys.verify_id(unverified, console, now).value().name, "a");
    const auto identity = keys.verify(unverified, by_email, now);
    ASSERT_FALSE(identity) << value;
    EXPECT_THAT(identity.error().message, HasSubstr("has not verified the token's email"));
  }
}

TEST(Jwt, ASetWithoutAUsableKeyIsAnError) {
  std::string off_curve = kP256;
  char& digit = off_curve[off_curve.size() - 9];
  digit = digit == 'A' ? 'B' : 'A';
  std::string exponent_one = kRsa;
  exponent_one.replace(exponent_one.find("AQAB"), 4, "AQ");
  for (const std::string& set : std::vector<std::string>{
           "", "[]", R"({"keys":{}})", R"({"keys":[1,null,[]]})",
           set_of(R"("kty":"oct","k":"AAAA")"), set_of(R"("kty":"RSA","e":"AQAB","n":"AQAB")"),
           set_of(off_curve), set_of(exponent_one), set_of(std::string(R"("use":"enc",)") + kRsa),
           set_of(std::string(R"("alg":"HS256",)") + kRsa)})
    EXPECT_FALSE(TokenKeys::parse(set)) << set;
  const auto mixed = TokenKeys::parse(set_of(off_curve + "},{" + kRsa));
  EXPECT_EQ(mixed->size(), 1u);
  EXPECT_EQ(mixed->left_out().size(), 1u);
}

}  // namespace
}  // namespace taffrail::security
