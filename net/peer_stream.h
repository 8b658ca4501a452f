// One connection between brokers, seen from either end: frames in, and a queue of frames out that
// one fiber writes, all that is there in one write.
//
// A large frame travels in pieces, if both ends take them. It is then not bound by the size of a
// frame, and heartbeats and short answers pass between its pieces. Otherwise a long transfer would
// look like a dead broker. All other frames keep their order.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "net/frame_buffer.h"
#include "net/peers.h"
#include "runtime/sync.h"

namespace taffrail {

class TlsConnection;

/// Outgoing frames. Headers and small slices are coalesced, so that a thousand small messages take
/// a few buffers. Larger slices are not copied.
class Outbox {
 public:
  static constexpr size_t kCopyMax = 512;

  void add(PeerKind kind, Chain parts, bool summed = false);
  /// Takes the first `max` bytes, splitting a slice if necessary.
  Chain take(size_t max);
  void clear();
  ByteCount size() const { return size_; }

 private:
  void gather();
  std::deque<Slice> ready_;
  ByteWriter small_;  ///< Behind `ready_`.
  ByteCount size_ = 0;
};

/// Whether the sender of a frame waits for space before it sends another (PeerChannel::send_paced).
enum class Pacing : uint8_t { kNone, kPaced };

/// A stream on its way to another shard.
struct MovingStream {
  std::unique_ptr<Connection> socket;
  FrameBuffer in;
  std::string secret_id;
  bool in_pieces = false;
  bool summed = false;
};

class PeerStream {
 public:
  PeerStream(Runtime& runtime, const PeerOptions& options, std::unique_ptr<Connection> socket);
  /// Continues a stream on the shard of `runtime`.
  PeerStream(Runtime& runtime, const PeerOptions& options, MovingStream moving);
  /// Takes the connection out of an open stream, directly after its greeting. The stream then
  /// counts as closed, and has no peer().
  MovingStream detach();

  // Before the first frame. Errors: as TlsConnection::connect.

  /// Proves the secret to the node that was dialled.
  Result<> dial_with(Task& task, std::shared_ptr<const crypto::TlsContext> secret,
                     Instant deadline);
  /// Lets the node that dialled prove the secret, if its first bytes are those of TLS.
  Result<> accept_with(Task& task, std::shared_ptr<const crypto::TlsContext> secret,
                       Instant deadline);
  /// The secret that both ends have proved (crypto::secret_ids); empty for plain text.
  const std::string& secret_id() const { return secret_id_; }
  /// Why TLS failed, if this stream was dialled in its place.
  std::string plain_because;
  /// What the greeting of the other side has stated.
  uint64_t restore_id = 0;

  /// The next frame without its length. After kTimedOut it may be called again; any other error
  /// ends the stream. Errors: kTimedOut, kClosed, kCancelled, kCorrupt (a length past the limit,
  /// or a wrong checksum).
  Result<Slice> read(Task& task, Instant deadline);
  /// Past the queue: for the greeting.
  Result<> write(Task& task, const Slice& bytes, Instant deadline);
  /// Writes one whole frame on a stream that has no writer's fiber.
  Result<> write_frame(Task& task, PeerKind kind, Chain parts, Instant deadline);
  /// After the handshake: allows frames of the full configured size, and pieces if both ends take
  /// them. `summed`: Greeting::summed of the welcome.
  void trust(bool other_takes_pieces, bool summed);
  bool in_pieces() const { return in_pieces_; }
  /// The largest frame that the other end takes.
  ByteCount frame_size_max() const;
  /// Bytes read so far, including those of frames that are not whole yet.
  uint64_t received() const { return received_; }
  /// Connection::taken_bytes().
  uint64_t taken() const { return socket_->taken_bytes(); }

  /// Queues a frame. False: the queue is full, the stream is closed for it, and the frame is lost.
  bool send(PeerKind kind, Chain parts, Pacing pacing = Pacing::kNone);
  /// Waits until at most `window` bytes are left of what is queued at the time of the call, or the
  /// stream closes. The stream may be destroyed during the wait. Errors: kCancelled.
  Result<> await_space(Task& task, ByteCount window);
  /// The writer's fiber: writes what is queued until the stream closes.
  void write_queued(Task& task);
  /// Bytes queued or being written.
  ByteCount queued() const;

  /// Closes; the first reason stays. An empty one: the end is not worth telling.
  void close(std::string why);
  bool closed() const { return closed_; }
  const std::string& why() const { return why_; }
  Endpoint peer() const { return socket_->peer(); }

 private:
  // A position counts the bytes of all frames that keep their order, from the first one on.

  /// Shared with the fibers that wait for space.
  struct Flow {
    uint64_t written = 0;  ///< The position up to which the transport has the bytes.
    bool closed = false;
    WaitQueue moved;
  };
  struct Span {
    uint64_t begin = 0;
    uint64_t end = 0;
  };
  struct LargeFrame {
    uint64_t begin = 0;
    Outbox rest;
  };

  TlsConnection& wrap(std::shared_ptr<const crypto::TlsContext> secret);
  Result<std::optional<Slice>> next_frame();
  Result<std::optional<Slice>> next_verified();
  Result<std::optional<Slice>> add_piece(Slice piece);
  ByteCount queued_unpaced() const;
  std::pair<Chain, ByteCount> next_write();
  void advance(ByteCount bytes);

  Runtime& runtime_;
  const PeerOptions& options_;
  std::unique_ptr<Connection> socket_;
  std::string secret_id_;
  FrameBuffer in_;
  uint32_t reads_ = 0;
  uint64_t received_ = 0;
  bool in_pieces_ = false;
  bool summed_ = false;
  Chain pieces_;                  ///< What has arrived of a large frame, without its length,
  ByteCount pieces_missing_ = 0;  ///< and how much has not.
  Outbox out_;
  std::deque<LargeFrame> large_;
  Outbox passing_;         ///< Frames that go before the next piece.
  uint64_t accepted_ = 0;  ///< The position behind the last frame.
  std::deque<Span> paced_;
  ByteCount paced_bytes_ = 0;  ///< The sum of `paced_`.
  const std::shared_ptr<Flow> flow_ = std::make_shared<Flow>();
  bool closed_ = false;
  std::string why_;
  WaitQueue to_write_;
};

}  // namespace taffrail
