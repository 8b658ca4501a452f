#include "protocol/describe_acls.h"

#include "api/common.h"

namespace taffrail::handlers {

// Mirroring tools and consoles ask for ACLs, and continue without them on this error.
Outcome<protocol::DescribeAclsResponse> describe_acls(const Request&,
                                                      protocol::DescribeAclsRequest) {
  protocol::DescribeAclsResponse response;
  response.error_code = protocol::ErrorCode::kSecurityDisabled;
  response.error_message = kNoAuthorizer;
  return response;
}

}  // namespace taffrail::handlers
