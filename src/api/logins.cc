#include "api/logins.h"

namespace taffrail {

const security::TokenKeys& Logins::token_keys(const std::string& file_text) {
  if (file_text.empty()) return fetched;
  // The loader refuses a set that cannot be read. Without keys, every token is refused.
  if (file_text != file_text_) {
    file_keys_ = security::TokenKeys::parse(file_text).value_or(security::TokenKeys());
    file_text_ = file_text;
  }
  return file_keys_;
}

}  // namespace taffrail
