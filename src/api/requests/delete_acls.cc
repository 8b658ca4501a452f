// DeleteAcls: no rules are kept.
#include "protocol/delete_acls.h"

#include "api/common.h"

namespace taffrail::handlers {

Outcome<protocol::DeleteAclsResponse> delete_acls(const Request&,
                                                  protocol::DeleteAclsRequest message) {
  protocol::DeleteAclsResponse response;
  response.filter_results.resize(message.filters.size());
  for (auto& result : response.filter_results) {
    result.error_code = protocol::ErrorCode::kSecurityDisabled;
    result.error_message = kNoAuthorizer;
  }
  return response;
}

}  // namespace taffrail::handlers
