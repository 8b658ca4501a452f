// Goal: what is shipped does what Kafka's users and service managers expect of it. Method: the
// build is installed below a prefix, and used from a shell.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <string>

#include "cli/support/shell.h"
#include "support/tree_paths.h"

namespace taffrail {
namespace {

using testing::HasSubstr;

/// Installs into a new directory, which the caller removes. With a `prefix` it stands for "/".
std::string install_tree(const std::string& prefix = {}) {
  const std::string root = tests::make_empty_directory("shipped-test");
  const tests::Ran ran =
      tests::run_shell((prefix.empty() ? "" : "DESTDIR=" + root) + " cmake --install " +
                       tests::binary_dir() + " --prefix " + (prefix.empty() ? root : prefix));
  EXPECT_EQ(ran.status, 0) << ran.text;
  return root;
}

TEST(Shipped, KafkasQuickstartWorksFromItsFirstLine) {
  const std::string root = install_tree();
  const tests::Ran ran =
      tests::run_shell(tests::source_dir() + "/tests/cli/support/quickstart " + root);
  std::filesystem::remove_all(root);
  if (ran.status == 77) GTEST_SKIP() << "this system allows no namespaces";
  EXPECT_EQ(ran.status, 0) << ran.text;
}

TEST(Shipped, ThePackageHidesNoKafkaAndItsServiceKeepsRecordsPrivate) {
  const std::string root = install_tree("/usr");
  EXPECT_EQ(tests::run_shell("ls " + root + "/usr/bin").text, "taffrail\n");
  const std::string home = root + "/usr/lib/taffrail/kafka";
  EXPECT_TRUE(std::filesystem::is_regular_file(home + "/config/kraft/server.properties"));
  const tests::Ran helped =
      tests::run_shell("for tool in " + home + "/bin/*; do $tool --help || exit; done");
  EXPECT_EQ(helped.status, 0) << helped.text;
  const std::string unit =
      tests::run_shell("cat " + root + "/usr/lib/systemd/system/taffrail.service").text;
  EXPECT_LT(unit.find("\nStartLimitIntervalSec=0\n"), unit.find("[Service]"));
  EXPECT_THAT(unit, HasSubstr("\nStateDirectoryMode=0750\nUMask=0027\n"));
  std::filesystem::remove_all(root);
}

TEST(Shipped, TheImageHasTheVolumesOfKafkasImages) {
  const std::string root = tests::make_empty_directory("image-test");
  const tests::Ran ran = tests::run_shell(tests::source_dir() + "/deploy/rootfs " +
                                          tests::binary_dir() + "/taffrail " + root);
  EXPECT_EQ(ran.status, 0) << ran.text;
  const std::string user = tests::run_shell("id -u").text;
  for (const char* data :
       {"/var/lib/kafka/data", "/bitnami/kafka/data", "/tmp/kraft-combined-logs"}) {
    EXPECT_TRUE(std::filesystem::is_directory(root + data)) << data;
    // Only root can give a directory away. The Dockerfile builds as root.
    EXPECT_EQ(tests::run_shell("stat -c %u " + root + data).text, user == "0\n" ? "10001\n" : user);
  }
  EXPECT_TRUE(std::filesystem::exists(root + "/etc/ssl/certs/ca-certificates.crt"));
  EXPECT_EQ(tests::run_shell("ls " + root + "/usr/lib/*/ossl-modules/legacy.so").status, 0);
  EXPECT_EQ(tests::run_shell(root + "/opt/kafka/bin/kafka-storage.sh random-uuid").status, 0);
  std::filesystem::remove_all(root);
}

void run_on_private_machine(const std::string& script) {
  const tests::Ran ran = tests::run_shell(tests::source_dir() + "/tests/cli/support/" + script +
                                          " " + tests::binary_dir() + "/taffrail");
  if (ran.status == 77) GTEST_SKIP() << "this system allows no namespaces";
  EXPECT_EQ(ran.status, 0) << ran.text;
}

TEST(Shipped, AContainerKeepsItsDataAndItsProtection) { run_on_private_machine("containers"); }

TEST(Shipped, TheImageRunsTheCommandsOfKafkasImages) { run_on_private_machine("image_commands"); }

TEST(Shipped, TheSecuredSettingsOfKafkasImagesApply) { run_on_private_machine("image_settings"); }

TEST(Shipped, AWrongCertificateIsRefusedOrReported) { run_on_private_machine("certificates"); }

}  // namespace
}  // namespace taffrail
