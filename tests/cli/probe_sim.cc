// Goal: `taffrail probe` asks where the node of its machine listens. Method: a site on a
// simulated broker's machine.
#include <gtest/gtest.h>

#include "cli/node/node_file.h"
#include "cli/support/typed.h"
#include "net/http/server.h"

namespace taffrail::cli::test {
namespace {

TEST(Probe, FindsTheAddressAsServeDoes) {
  Terminal t(3);
  t.world.spawn(t.cluster.broker(0), "site", [](Task& task, Runtime& runtime) {
    http::HttpServer server(
        runtime, [](Task&, const http::Request&) { return http::Response{200, "ready\n"}; });
    EXPECT_TRUE(server.start(task, {"n1", 7000}));
    (void)runtime.sleep_until(task, Instant::never());
    server.stop(task);
  });
  t.world.run_for(1_s);
  t.host.set_variables["TAFFRAIL_HTTP"] = "n1:7000";
  EXPECT_EQ(t.ok({"probe"}), "ready\n");

  t.host.set_variables["TAFFRAIL_HTTP"] = "n1:7001";
  EXPECT_NE(t.type({"probe"}).code, ExitCode::kOk);
  const std::string set[] = {"http.bind=n1:7000"};
  t.host.files[kInstalledFile] =
      write_node_file(parse_node_file(example_node_file(), "", set).value());
  EXPECT_EQ(t.ok({"probe"}), "ready\n");
  EXPECT_NE(t.type({"probe", "n1:7001"}).code, ExitCode::kOk);
}

}  // namespace
}  // namespace taffrail::cli::test
