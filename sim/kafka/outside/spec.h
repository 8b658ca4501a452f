// What a run with real clients is given, and what it finds. Both are plain data.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/units.h"

namespace taffrail::sim::outside {

inline constexpr uint32_t kBrokers = 3;
/// The bytes and the requests that the clients of a run may send. Inputs count as sent.
inline constexpr ByteCount kSentBytesMax = 16_MiB;
inline constexpr uint64_t kRequestsMax = 20'000;
/// No journal, and no result of encode(), is larger.
inline constexpr ByteCount kJournalBytesMax = 128_MiB;

/// The progress of a run, until the first request of its application.
inline constexpr std::string_view kAwaitingConnection = "waiting for the application to connect";

/// Each line is the value of a record.
struct InputTopic {
  std::string topic;
  std::vector<std::string> lines;
  std::vector<std::string> keys = {};  ///< One for each line, or none.
  /// The body of the request that registers TOPIC-value. With it, each line is a record's value
  /// without the schema's id.
  std::string schema = {};
};
/// Splits a file's `text`. Empty lines are skipped. Errors: kInvalid if there is no line, and
/// kTooLarge with the number of a line that no broker would accept.
Result<InputTopic> parse_input(std::string topic, std::string_view text);

enum class Promise : uint8_t { kAtLeastOnce, kExactlyOnce, kLatest };
/// "at-least-once", "exactly-once" or "latest". Errors: kInvalid, with the choices.
Result<Promise> parse_promise(std::string_view text);
std::string_view promise_name(Promise promise);

struct Expectation {
  std::string topic;
  Promise promise = Promise::kAtLeastOnce;
  std::string id = {};  ///< An expression of SQL. Empty: the key and the value.
  /// It prints the rows of a sink outside Kafka, whose name `topic` then is. Empty for a topic.
  std::string command = {};

  bool is_sink() const { return !command.empty(); }
};

/// How often each id is among the committed records of a topic. Under kLatest only the last record
/// of each key counts. An id is a short text for people.
using IdCounts = std::map<std::string, uint64_t>;

/// What an application does in a run.
struct Behaviour {
  std::map<std::string, IdCounts> ids;       ///< By topic of an Expectation.
  std::map<std::string, uint64_t> read;      ///< The records in each topic that is its input.
  std::map<std::string, uint64_t> written;   ///< The committed records of each topic it writes.
  std::map<std::string, uint64_t> requests;  ///< By the aim of a fault: "produce:invoices".
  std::vector<std::string> committed;        ///< The topics that its groups commit to their ends.
  bool exits = false;                        ///< It ends without a signal.
  bool has_weak_acks = false;                ///< It writes with acks=0 or acks=1.
  bool lacks_idempotence = false;            ///< It writes without a producer id.
  IdCounts dead_letters;                     ///< By key and value.
};

struct RunSpec {
  /// Names the program exactly. A journal is replayed only by the same build.
  std::string build;
  WallTime wall_start;  ///< The real time.
  /// The real addresses that the brokers advertise. Faults spare the requests at `spared_ports`,
  /// which are 0 if nothing listens there.
  std::string host = "127.0.0.1";
  std::array<uint16_t, kBrokers> ports{};
  std::array<uint16_t, kBrokers> spared_ports{};

  /// `sim test`. Otherwise the run lasts until the application exits or finish() is called, and
  /// the fields from `has_setup` on are not used.
  bool is_test = false;
  /// The application's command line, only to be shown. Empty: there is none to start or to strike.
  std::string command;
  /// Lines of faults. They are armed before the application starts, with the numbers from 1.
  std::vector<std::string> faults;
  /// Faults are drawn from it for as long as the run lasts. None of them strikes the application.
  std::optional<uint64_t> seed;
  std::vector<InputTopic> inputs;
  std::vector<std::string> topics;  ///< They are created, like those of inputs and expectations.
  /// The disks of all brokers are in memory, so the run ends when they hold more.
  ByteCount stored_bytes_max = 1_GiB;

  bool has_setup = false;
  bool has_feed = false;
  bool has_check = false;
  std::vector<Expectation> expectations;
  /// Each record that this topic has beyond the calm runs excuses a missing one. Empty: none.
  std::string dead_letters;
  /// Baseline::behaviour (plan.h). A test without it is a calm run.
  std::optional<Behaviour> calm;
  /// For the second calm run: the records that the first has written to the topics of --expect.
  std::optional<uint64_t> first_output;
  Duration settle = 10_s;
  Duration timeout = 120_s;  ///< For the application, and for each command but --feed.
  bool is_planned = false;   ///< Its faults were not named by the user.

  /// Whether the verdict depends on something that is only seen once the application has ended.
  bool is_judged_outside() const;
};

/// Checks all that a user can get wrong: names and repetitions of topics, the size of the inputs,
/// the expressions and the faults. It needs no ports. Errors: kInvalid and kTooLarge, with the
/// flag.
Result<> check_spec(const RunSpec& spec);

struct FaultStatus {
  enum class State : uint8_t { kArmed, kStruck, kMissed, kCancelled };
  uint32_t number = 0;  ///< From 1.
  std::string line;
  /// kMissed: its request came, but the fault could not act. Only kArmed changes.
  State state = State::kArmed;
  std::string detail = {};  ///< Why it has not struck; may be empty.
};
/// "armed", "struck", "missed" or "cancelled".
std::string_view state_name(FaultStatus::State state);

/// The values are the exit statuses.
enum class Status : uint8_t {
  kOk = 0,
  kBroken = 20,     ///< A promise is broken, or --check fails.
  kUnended = 21,    ///< The application does not connect or end in time, or it fails too often.
  kUnusable = 22,   ///< A calm run fails or is empty.
  kBrokerBug = 23,  ///< An oracle of the brokers is violated.
  kNoVerdict = 24,  ///< A limit is exceeded, or the run could not be carried out.
  kNotStruck = 25,  ///< None of a test's faults has struck, or under `serve` not all have.
};

/// One step of an explanation.
struct Step {
  Instant at;
  char mark = ' ';  ///< '*' for a fault, and '!' for a decisive fact.
  std::string who;
  std::string text;
};

/// Records with one id that break a promise.
struct Damage {
  std::string kind;  ///< "missing", "duplicated" or "unexpected".
  std::string topic;
  std::string id;
  uint64_t count = 0;
};

/// All its texts are single lines that have passed printable().
struct Outcome {
  Status status = Status::kOk;
  /// For a row of the table: "5 duplicates, which are allowed". Empty only with kOk.
  std::string summary;
  /// For programs, with kBroken: a word such as "commit-before-write".
  std::string cause;
  std::vector<Step> steps;
  std::vector<Damage> damage;
  std::vector<std::string> conclusion;  ///< Sentences: what is wrong, why, and what to do.
  std::vector<std::string> remarks;     ///< Sentences about observations that break no promise.
  /// Unless the status is kOk, the last lines of the process that matters for it.
  std::vector<std::string> output;
  std::vector<FaultStatus> faults;
  Behaviour behaviour;
  uint64_t requests = 0;
  uint64_t restarts = 0;
  Duration length;
  std::string hash;  ///< The world's trace hash, which a replay reaches too.
};
/// The steps and the conclusion, in at most fifteen lines that each end with a newline.
std::string print_explanation(const Outcome& outcome);
/// A line for each of the first `most` damaged records. Empty if the conclusion names the only one.
std::string print_damage(const Outcome& outcome, size_t most = SIZE_MAX);

/// Bytes that pass between processes of the same build. Errors of decoding: kCorrupt.
std::string encode(const RunSpec& spec);
std::string encode(const Outcome& outcome);
Result<RunSpec> decode_spec(std::string_view bytes);
Result<Outcome> decode_outcome(std::string_view bytes);

}  // namespace taffrail::sim::outside
