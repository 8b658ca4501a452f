// The causes of errors that some caller tells apart although they share a general code.
#pragma once

#include <string_view>

namespace taffrail {

enum class Cause : unsigned char {
  kNone,
  kUnknownTopic,
  kUnknownPartition,
  kUnknownGroup,
  kGroupHasMembers,
  kLogTruncated,         ///< The log has lost records that the consumer had read.
  kOtherEndOffset,       ///< A conditional append did not name the end of the log.
  kTransactionsRefused,  ///< The topic takes only conditional appends.
  kUnknownConfig,
  kConfigOutOfBounds,  ///< The brokers' configs bound this config of a group.
  kBadDeadLetterTopic,
  kNotConnected,      ///< No connection was made, so nothing was sent.
  kNoResponse,        ///< The server closed the connection before its response.
  kUnknownAuthority,  ///< No trusted authority has signed the peer's certificate.
  kBadCertificate,    ///< The peer's certificate is refused for another reason.
  kTimeLimit,
  kMemoryLimit,
  kDamagedSnapshot,
  kUnknownRequest,  ///< The peer could not decode the request, so it may be older.
  kStorageFailed,
  kUnusableDirectory,    ///< The node cannot start until this data directory is emptied.
  kFirstDirectoryEmpty,  ///< Only the node's other data directories belong to a cluster.
  kLeftCluster,
};

/// Brokers name some causes to each other and to clients only in words. Released programs look for
/// these words, so they are part of the protocol. Each is classified once, where it arrives.
namespace wire_phrase {
inline constexpr std::string_view kDamagedSnapshot = "this replica's snapshot is damaged too";
inline constexpr std::string_view kUnknownRequest = "the request for entries is malformed";
inline constexpr std::string_view kTransactionsRefused = "does not accept transactions";
inline constexpr std::string_view kUnknownConfig = "Unknown topic config";
inline constexpr std::string_view kSecondCluster = "there is a second cluster";
inline constexpr std::string_view kTwoHistories = "there are two histories";
inline constexpr std::string_view kUncleanStop = "stopped uncleanly with write.caching";
}  // namespace wire_phrase

}  // namespace taffrail
