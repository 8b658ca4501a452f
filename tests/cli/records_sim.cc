// Goal: what is typed to write and read records does what it says, and says what it did. Method: a
// terminal in a simulated world, with real brokers in it.
#include <fmt/core.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "cli/support/typed.h"

namespace taffrail::cli::test {
namespace {

using testing::HasSubstr;
using testing::Not;

std::string lines(int first, int last) {
  std::string text;
  for (int i = first; i <= last; ++i) text += fmt::format("{}\n", i);
  return text;
}

TEST(Produce, CountsWhatGotThereAndNamesTheLineThatDidNot) {
  Terminal t(1);
  t.ok({"topic", "create", "w"});
  const Said said =
      t.type({"produce", "w"}, lines(1, 10) + std::string(2'000'000, 'x') + "\n" + lines(11, 20));
  EXPECT_EQ(said.code, ExitCode::kFailed);
  EXPECT_THAT(said.error, HasSubstr("20 records delivered to w; not delivered: line 11. The input "
                                    "was read up to line 21"));
  EXPECT_THAT(said.error, HasSubstr("max.message.bytes=BYTES"));
  EXPECT_EQ(t.ok({"consume", "w", "-e"}), lines(1, 20));
}

TEST(Produce, SendsTheRowsOfAFileOrNotesWhatItHasSentInstead) {
  Terminal t(1);
  EXPECT_THAT(t.type({"topic", "create", "w", "-p", "1", "-C", "retention.ms=7"}).error,
              HasSubstr("retention.ms=7 means 7 milliseconds; for days, write 7d"));
  t.ok({"topic", "create", "s", "-p", "1"});
  t.host.files["s.csv"] = "item;total\ntea;9\npot;80\n";
  t.host.files["bad.csv"] = "item,total\ntea,9\npot\n";
  EXPECT_THAT(t.type({"produce", "s", "--rows", "bad.csv"}).error, HasSubstr("line 3"));
  t.ok({"produce", "s", "--rows", "s.csv", "--key-field", "item"});
  EXPECT_EQ(t.ok({"consume", "s", "-e", "-f", "%k %v,"}),
            R"(tea {"item":"tea","total":9},pot {"item":"pot","total":80},)");
  EXPECT_THAT(t.type({"produce", "s", "s.csv"}).error, HasSubstr("--rows FILE"));
  EXPECT_THAT(t.type({"produce", "s"}, "[\n1\n]\n").error, HasSubstr("--rows -"));
  EXPECT_THAT(t.type({"produce", "s"}, "a\n\nb\n").error, HasSubstr("1 blank line was sent"));
}

TEST(Produce, SaysThatATopicIsMadeAndWhichOneWasMeant) {
  Terminal t(2);
  t.ok({"topic", "create", "hello"});
  EXPECT_THAT(t.type({"produce", "helo", "-v", "x"}).error,
              HasSubstr("topic helo does not exist yet, so the cluster is asked to create it; did "
                        "you mean hello?"));
  EXPECT_EQ(t.type({"produce", "helo", "-v", "x"}).error, "");
}

TEST(Produce, NotesAScheduleInAnotherUnit) {
  Terminal t(1);
  t.ok({"topic", "create", "w"});
  const auto note_for = [&](const std::string& time) {
    return t.type({"produce", "w", "-v", "x", "-H", "taffrail-deliver-at=" + time}).error;
  };
  EXPECT_THAT(note_for("1800000000"), HasSubstr("delivers this at once"));
  EXPECT_EQ(note_for("1800000000000"), "");
  EXPECT_THAT(note_for("1800000000000000000"), HasSubstr("never delivers this"));
}

TEST(Produce, TakesFilesWhole) {
  Terminal t(3);
  t.host.files["photo"] = std::string("\x89PNG\r\n\0end", 10);
  t.ok({"topic", "create", "f"});
  EXPECT_THAT(t.type({"produce", "f", "photo", "-"}, "all\nof it").error,
              HasSubstr("2 records delivered to f"));
  EXPECT_EQ(t.ok({"consume", "f", "-e", "-f", "%V "}), "10 9 ");
  const Said none = t.type({"produce", "f", "ahoy"});
  EXPECT_EQ(none.code, ExitCode::kNotFound);
  EXPECT_THAT(none.error,
              HasSubstr("there is no file ahoy; to send this text as the value, use -v"));
}

TEST(Produce, MakesTombstones) {
  Terminal t(4);
  t.ok({"topic", "create", "z"});
  t.ok({"produce", "z", "-k", "gone", "-Z"});
  t.ok({"produce", "z", "-K", ":", "-Z"}, "a:1\nb:\n");
  t.ok({"produce", "z", "-k", "empty", "-v", ""});
  EXPECT_EQ(t.ok({"consume", "z", "-e", "-f", "%k %V\\n"}), "gone -1\na 1\nb -1\nempty 0\n");
}

TEST(Produce, ReadsWhatConsumePrints) {
  Terminal t(5);
  t.ok({"topic", "create", "a"});
  t.ok({"topic", "create", "b"});
  const std::string format = "%p|%d|%h|%k{hex}|%v{base64}\\n";
  t.ok(
      {"produce", "a", "-k", std::string("k\n\xff"), "-H", "x=1", "-H", "x=2", "-v", "two\nlines"});
  const std::string printed = t.ok({"consume", "a", "-e", "-f", format});
  EXPECT_THAT(printed, HasSubstr("|x=1,x=2|6b0aff|dHdvCmxpbmVz\n"));
  t.ok({"produce", "b", "-f", format}, printed);
  EXPECT_EQ(t.ok({"consume", "b", "-e", "-f", format}), printed);
}

TEST(Produce, TellsALineThatDoesNotHaveTheFormat) {
  Terminal t(6);
  t.ok({"topic", "create", "f"});
  const Said said = t.type({"produce", "f", "-f", "%k %v"}, "a 1\nb\nc 3\n");
  EXPECT_EQ(said.code, ExitCode::kFailed);
  EXPECT_THAT(said.error, HasSubstr("1 record delivered to f"));
  EXPECT_THAT(said.error, HasSubstr("line 2: the format expects \" \" after %k"));
  EXPECT_EQ(t.ok({"consume", "f", "-e", "-K", "="}), "a=1\n");
  EXPECT_THAT(t.type({"produce", "f", "-f", "%k%v"}, "x").error,
              HasSubstr("%k and %v need a separator"));
}

TEST(Produce, KnowsATabAndTellsOfLinesWithoutOne) {
  Terminal t(7);
  t.ok({"topic", "create", "t"});
  const Said said = t.type({"produce", "t", "-K", "\\t"}, "k\tv\nwhole line\n");
  EXPECT_EQ(said.code, ExitCode::kOk);
  EXPECT_THAT(said.error, HasSubstr("1 line had no key separator"));
  EXPECT_EQ(t.ok({"consume", "t", "-e", "-f", "%k,%v;"}), "k,v;,whole line;");
  EXPECT_EQ(t.ok({"consume", "t", "-n", "1", "-K", "\\t"}), "k\tv\n");
}

TEST(Produce, ReadsTextAsItIsSavedElsewhere) {
  Terminal t(8);
  t.ok({"topic", "create", "t"});
  const std::string saved =
      "\xef\xbb\xbf"
      "a:1\r\nb:2\r\nc:3";
  EXPECT_THAT(
      t.type({"produce", "t", "-K", ":"}, saved).error,
      HasSubstr("note: the input's byte-order mark and Windows line ends (\\r) were removed"));
  EXPECT_EQ(t.ok({"consume", "t", "-e", "-K", ":"}), "a:1\nb:2\nc:3\n");
  t.ok({"produce", "t", "-D", "\\n"}, "\xef\xbb\xbfraw\r\n");
  EXPECT_EQ(t.ok({"consume", "t", "-e", "--from", "3"}), "\xef\xbb\xbfraw\r\n");
  const Said wide = t.type({"produce", "t"}, std::string("\xff\xfe"
                                                         "a\0\n\0",
                                                         6));
  EXPECT_EQ(wide.code, ExitCode::kFailed);
  EXPECT_THAT(wide.error, HasSubstr("iconv -f UTF-16"));
  EXPECT_EQ(t.ok({"consume", "t", "-e", "--from", "4"}), "");
}

TEST(Produce, NamesAllLinesThatDidNotGetThere) {
  Terminal t(17);
  t.ok({"topic", "create", "t"});
  const std::string large = std::string(1'100'000, 'x') + "\n";
  EXPECT_THAT(
      t.type({"produce", "t"}, "1\n" + large + large + "4\n" + large).error,
      HasSubstr("2 records delivered to t; not delivered: line 2 to line 3, line 5. The input "
                "was read up to line 5"));
}

TEST(Produce, BlamesTheLineForWhichItsBatchWasRefused) {
  Terminal t(18);
  t.ok({"topic", "create", "users", "-p", "1", "-C", "cleanup.policy=compact"});
  const std::string input = "x:1\nnosep\ny:2\nnor here\n";
  const Said plain = t.type({"produce", "users", "-K", ":"}, input);
  EXPECT_THAT(plain.error, HasSubstr("not delivered: line 1 to line 4"));
  EXPECT_THAT(plain.error, HasSubstr("line 2: INVALID_RECORD"));
  EXPECT_THAT(t.type({"produce", "users", "-K", ":", "--txn", "x"}, input).error,
              HasSubstr("line 2: INVALID_RECORD"));
}

TEST(Produce, SaysAtOnceWhatItWaitsFor) {
  Terminal t(9, 3);
  t.ok({"topic", "create", "t", "-r", "3"});
  t.ok({"produce", "t", "-v", "one"});
  t.world.kill(t.cluster.broker(1));
  t.world.kill(t.cluster.broker(2));
  t.world.run_for(60_s);
  const Said said = t.type({"produce", "t", "-v", "two", "-b", "n1:9092", "--timeout", "8"});
  EXPECT_EQ(said.code, ExitCode::kTimedOut) << said.error;
  EXPECT_THAT(said.error, HasSubstr("trying for 8 s"));
  EXPECT_THAT(said.error, HasSubstr("cluster health"));
}

TEST(Consume, JsonIsTheWholeRecord) {
  Terminal t(10);
  t.ok({"topic", "create", "k"});
  t.ok({"produce", "k", "-H", "a=1", "-H", "a=2", "-H", "trace id=x", "-v", "\xff\x01"});
  const auto record = nlohmann::json::parse(t.ok({"consume", "k", "-e", "-o", "json"}));
  EXPECT_EQ(record["headers"], nlohmann::json::parse(R"([{"name":"a","value":"1"},
      {"name":"a","value":"2"},{"name":"trace id","value":"x"}])"));
  EXPECT_EQ(record["value_base64"], "/wE=");
  EXPECT_FALSE(record.contains("key_base64"));
  // As release 0.1.0 had them.
  EXPECT_EQ(record["header.a"], "2");
  EXPECT_EQ(record["header.trace_id"], "x");
  EXPECT_EQ(record["topic"], "k");
  EXPECT_EQ(record["partition"], 0);
  EXPECT_EQ(record["offset"], 0);
  EXPECT_TRUE(record["timestamp"].is_number());
  EXPECT_TRUE(record["key"].is_null());
}

TEST(Consume, JsonEscapesWhatWouldDriveATerminal) {
  Terminal t(19);
  t.ok({"topic", "create", "k"});
  for (const char* odd : {"\x7f", "\xc2\x9b", "\xe2\x80\xae"}) {
    t.ok({"produce", "k", "-p", "0", "-v", odd});
    const std::string json = t.ok({"consume", "k", "-e", "--from", "-1", "-o", "json"});
    EXPECT_FALSE(json.contains(odd));
    EXPECT_EQ(nlohmann::json::parse(json)["value"], odd);
  }
}

TEST(Consume, SaysThatNothingIsThereYet) {
  Terminal t(11);
  t.ok({"topic", "create", "t"});
  t.ok({"produce", "t"}, lines(1, 3));
  const Said said = t.type({"consume", "t", "--from", "99", "-e"});
  EXPECT_EQ(said.code, ExitCode::kOk);
  EXPECT_EQ(said.out, "");
  EXPECT_THAT(said.error,
              HasSubstr("offset 99 is out of range: t-0 ends at 3; reading from there"));
  const Said waiting = t.type({"consume", "t", "--from", "99"}, "", 5_s);
  EXPECT_EQ(waiting.code, ExitCode::kInterrupted);
  EXPECT_EQ(waiting.out, "");
}

TEST(Consume, ReadsTimesAsPeopleWriteThem) {
  Terminal t(12);
  t.ok({"topic", "create", "t", "-C", "retention.ms=-1"});
  const auto produced_at = [&](const std::string& time, const std::string& value) {
    t.ok({"produce", "t", "-f", "%d %v"}, time + " " + value + "\n");
  };
  // The clock of a simulated world begins in 2026; records are of its past.
  produced_at("2020-05-01T10:00Z", "may");
  produced_at("1593597600", "july");          // 2020-07-01T10:00Z in seconds,
  produced_at("1598954400000", "september");  // 2020-09-01T10:00Z in milliseconds.
  const auto from = [&](const std::string& place) {
    return t.ok({"consume", "t", "-e", "--from", place});
  };
  EXPECT_EQ(from("@2020-06-01"), "july\nseptember\n");
  EXPECT_EQ(from("@1593597600"), "july\nseptember\n");
  EXPECT_EQ(from("@1593597600001"), "september\n");
  // This machine is an hour ahead of UTC.
  EXPECT_EQ(from("@2020-07-01T11:00"), "july\nseptember\n");
  EXPECT_EQ(from("@2020-07-01T11:01"), "september\n");
  EXPECT_EQ(from("@2020-07-01T10:01+00:00"), "september\n");
  EXPECT_EQ(from("-1"), "september\n");
  EXPECT_EQ(t.ok({"consume", "t", "--from", "@2020-05-02", "--to", "@2020-08-01"}), "july\n");
  EXPECT_EQ(t.ok({"consume", "t", "--to", "2"}), "may\njuly\n");
  EXPECT_THAT(t.type({"consume", "t", "--from", "@2020-13-01"}).error, HasSubstr("is not a time"));
  EXPECT_THAT(t.type({"consume", "t", "--from", "yesterday"}).error, HasSubstr("-1h (time ago)"));
}

TEST(Consume, GoesBackByTheClock) {
  Terminal t(13);
  t.ok({"topic", "create", "t"});
  t.ok({"produce", "t", "-v", "old"});
  t.world.run_for(7200_s);
  t.ok({"produce", "t", "-v", "new"});
  EXPECT_EQ(t.ok({"consume", "t", "-e", "--from", "-1h"}), "new\n");
  EXPECT_EQ(t.ok({"consume", "t", "-e", "--from", "-3h"}), "old\nnew\n");
}

TEST(Consume, SaysWhereRecordsAre) {
  Terminal t(14);
  t.ok({"topic", "create", "t", "-p", "2"});
  t.ok({"produce", "t", "-p", "1", "-v", "x"});
  EXPECT_EQ(t.ok({"consume", "t", "-e", "-w"}), "t-1@0\tx\n");
  EXPECT_EQ(t.ok({"consume", "t", "-e", "-f", "%t %p %o %v{hex}%%\\n"}), "t 1 0 78%\n");
  EXPECT_THAT(t.type({"consume", "t", "-f", "%q"}).error, HasSubstr("%q is not a known field"));
}

TEST(Output, ThatNobodyWantsEndsACommandInSilence) {
  Terminal t(15);
  t.ok({"topic", "create", "t"});
  t.host.broken_output = Error{Errc::kClosed, "nobody reads the output any more"};
  const Said head = t.type({"topic", "ls"});
  EXPECT_EQ(head.code, ExitCode::kOk);
  EXPECT_EQ(head.error, "");
  t.host.broken_output = Error{Errc::kNoSpace, "no space left on device"};
  const Said full = t.type({"topic", "ls"});
  EXPECT_EQ(full.code, ExitCode::kFailed);
  EXPECT_THAT(full.error, HasSubstr("the output could not be written: no space left on device"));
  EXPECT_THAT(full.error, Not(HasSubstr("data directory")));
}

TEST(Address, IsReadAsPeopleWriteIt) {
  Terminal t(16);
  t.ok({"topic", "create", "t"});
  EXPECT_EQ(t.ok({"topic", "ls", "--names", "-b", "n1, n1:9092"}), "t\n");
  EXPECT_EQ(t.ok({"topic", "ls", "--names", "-b", "n1:9092\nn1:9092\n"}), "t\n");
  EXPECT_THAT(t.type({"topic", "ls", "-b", "http://n1:9092"}).error,
              HasSubstr("leave http:// out"));
  const Said nobody = t.type({"topic", "ls", "-b", "n1:7", "--timeout", "3"});
  EXPECT_EQ(nobody.code, ExitCode::kCannotConnect);
  EXPECT_THAT(nobody.error, HasSubstr("trying for 3 s\n"));
}

}  // namespace
}  // namespace taffrail::cli::test
