// CreateAcls fails: ACLs are not enforced, so they must not appear to be accepted.
#include "protocol/create_acls.h"

#include "api/common.h"

namespace taffrail::handlers {

Outcome<protocol::CreateAclsResponse> create_acls(const Request&,
                                                  protocol::CreateAclsRequest message) {
  protocol::CreateAclsResponse response;
  response.results.resize(message.creations.size());
  for (auto& result : response.results) {
    result.error_code = protocol::ErrorCode::kSecurityDisabled;
    result.error_message = kNoAuthorizer;
  }
  return response;
}

}  // namespace taffrail::handlers
