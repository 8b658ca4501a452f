#include "gateway/support/gateway_world.h"

#include "base/base64.h"
#include "client/security.h"
#include "gateway/gateway.h"
#include "schema/schema.h"
#include "security/credentials.h"
#include "security/scram.h"
#include "sim/kafka/cluster.h"

namespace taffrail::test {
namespace {

void submit_to(sim::SimCluster& cluster, const ControllerCommand& command) {
  uint32_t i = 0;
  while (i + 1 < cluster.broker_count() && !cluster.serving(i)) ++i;
  EXPECT_TRUE(cluster.world().run_fiber(cluster.broker(i), [&](Task& task, Runtime& runtime) {
    const auto reply =
        cluster.node(i)->context().controller().submit(task, command, runtime.now() + 20_s);
    ASSERT_TRUE(reply.has_value()) << reply.error().text();
    for (const ItemReply& item : reply->items)
      EXPECT_EQ(item.error, protocol::ErrorCode::kNone) << item.message;
  }));
  cluster.world().run_for(300_ms);
}

std::shared_ptr<const client::ClientSecurity> admin_login() {
  return std::make_shared<client::ClientSecurity>(client::ClientSecurity{
      .mechanism = security::Mechanism::kScramSha256, .user = "admin", .password = "secret"});
}

}  // namespace

json::Value Reply::json() const { return json::parse(body).value_or(json::Value()); }

int Reply::code() const {
  const json::Value value = json();
  const json::Value* number = status >= 400 ? value.find("error_code") : nullptr;
  return number == nullptr ? status : static_cast<int>(number->integer().value_or(status));
}

struct GatewayWorld::Stopping {
  Event asked;
  bool is_done = false;
};

GatewayWorld::GatewayWorld(GatewaySetup setup)
    : world(setup.seed, {}, std::make_shared<StackPool>(schema::kStackBytes)),
      setup_(std::move(setup)) {
  world.on_warning = [this](sim::NodeId, std::string_view line) {
    warnings.append(line).append("\n");
  };
  sim::ClusterOptions options;
  options.brokers = setup_.brokers;
  options.config.groups.offsets_partitions = 3;
  options.config.transactions.partitions = 3;
  const auto credentials = std::make_shared<security::Credentials>();
  credentials->gateway_keys = {std::string(32, 'k')};
  security::ListenerSecurity& listener = options.config.listeners["PLAINTEXT"].security;
  if (setup_.logins) {
    using enum security::Mechanism;
    listener.protocol = security::Protocol::kSaslPlaintext;
    listener.mechanisms = {kScramSha256, kScramSha512};
    options.config.security.super_users = {"User:admin"};
    credentials->users["admin"][security::ScramHash::kSha256] =
        security::make_scram_keys(security::ScramHash::kSha256, "secret", "salt", 4096);
  }
  if (setup_.rules) options.config.security.acls = security::AclMode::kEnforce;
  if (setup_.adjust_cluster) setup_.adjust_cluster(options, *credentials);
  for (const security::Mechanism mechanism : listener.mechanisms)
    mechanisms_.emplace_back(security::name_of(mechanism));
  options.credentials = [credentials](uint32_t, const std::string&) { return credentials; };
  cluster_ = std::make_unique<sim::SimCluster>(world, std::move(options));
  EXPECT_TRUE(cluster_->await_serving(60_s));
  world.run_for(10_s);  // The cluster raises taffrail.version.
  for (uint32_t i = 0; i < setup_.gateways; ++i) {
    machines_.push_back(world.add_node({.name = "gateway" + std::to_string(i + 1)}));
    stopping_.emplace_back();
    restart_gateway(i);
  }
}

GatewayWorld::~GatewayWorld() {
  EXPECT_FALSE(world.failure().has_value());
  for (uint32_t i = 0; i < machines_.size() && !world.failure(); ++i) {
    if (!world.up(machines_[i]) || world.paused(machines_[i])) continue;
    begin_stop(i);
    EXPECT_TRUE(world.run_until([&] { return stopping_[i]->is_done; }, 60_s))
        << "the gateway does not stop";
  }
}

void GatewayWorld::begin_stop(uint32_t i) {
  world.run_fiber(machines_[i], [&](Task&, Runtime&) { stopping_[i]->asked.set(); });
}

void GatewayWorld::restart_gateway(uint32_t i) {
  if (world.up(machines_[i])) world.kill(machines_[i]);
  world.start(machines_[i]);
  gateway::GatewayOptions options{.bind = {"0.0.0.0", kPort},
                                  .own = nullptr,
                                  .callers = [plain = cluster_->bootstrap()] { return plain; },
                                  .mechanisms = mechanisms_};
  client::ClusterOptions own = cluster_->bootstrap();
  own.connection.security = std::make_shared<client::ClientSecurity>(
      client::ClientSecurity{.gateway_key = [] { return std::string(32, 'k'); }});
  options.own = [own] { return own; };
  if (setup_.adjust_gateway) setup_.adjust_gateway(options);
  stopping_[i] = std::make_shared<Stopping>();
  world.spawn(machines_[i], "gateway",
              [options, stopping = stopping_[i]](Task& task, Runtime& runtime) {
                gateway::Gateway gateway(runtime, options);
                EXPECT_TRUE(gateway.start(task));
                (void)stopping->asked.wait(task);
                gateway.stop(task);
                stopping->is_done = true;
              });
  world.run_for(100_ms);
}

Reply GatewayWorld::send(http::Request request, uint32_t gateway) {
  if (!request.body.empty() && !request.header("content-type"))
    request.headers.push_back({"Content-Type", "application/json"});
  Reply reply{{0}};
  run([&](Task& task, Runtime& runtime) {
    http::Client client(runtime, url(gateway), {.body_size_max = 256_MiB});
    Result<http::Response> response = client.send(task, request, runtime.now() + 300_s);
    reply = {response ? *std::move(response) : http::Response{0, response.error().text()}};
  });
  return reply;
}

Reply GatewayWorld::send(std::string method, std::string_view target, std::string body,
                         std::string authorization, uint32_t gateway) {
  const size_t question = target.find('?');
  return send({.method = std::move(method),
               .path = std::string(target.substr(0, question)),
               .authorization = std::move(authorization),
               .query = question == target.npos ? "" : std::string(target.substr(question + 1)),
               .body = std::move(body)},
              gateway);
}

void GatewayWorld::run(const std::function<void(Task&, Runtime&)>& body, Duration limit) {
  EXPECT_TRUE(world.run_fiber(cluster_->client(0), body, limit)) << "the fiber did not end";
}

void GatewayWorld::with_kafka(const std::function<void(Task&, client::Cluster&)>& body) {
  run([&](Task& task, Runtime& runtime) {
    client::Cluster kafka(runtime, admin());
    body(task, kafka);
    kafka.close(task);
  });
}

void GatewayWorld::create_topic(const std::string& name, int32_t partitions) {
  submit_to(*cluster_, CreateTopicsCommand{{{.name = name, .partition_count = partitions}}});
  EXPECT_EQ(cluster_->await_settled(60_s), std::nullopt);
}

void GatewayWorld::set_user(const std::string& name, const std::string& password) {
  constexpr auto kHash = security::ScramHash::kSha512;
  submit_to(*cluster_,
            AlterCredentialsCommand{
                {{name, kHash, security::make_scram_keys(kHash, password, "salt", 4096)}},
                std::string(32, 's')});
}

void GatewayWorld::remove_user(const std::string& name) {
  submit_to(*cluster_,
            AlterCredentialsCommand{{{name, security::ScramHash::kSha512}}, std::string(32, 's')});
}

void GatewayWorld::add_rule(const security::Rule& rule) {
  submit_to(*cluster_, CreateRulesCommand{{rule}});
}

void GatewayWorld::grant(const std::string& user, security::Operation operation,
                         std::string_view name, security::ResourceType type) {
  add_rule({.type = type,
            .name = std::string(name),
            .principal = "User:" + user,
            .operation = operation});
}

void GatewayWorld::revoke_all(const std::string& user) {
  submit_to(*cluster_, DeleteRulesCommand{{{.principal = "User:" + user}}});
}

std::string GatewayWorld::basic(const std::string& user, const std::string& password) {
  return "Basic " + to_base64(user + ":" + password);
}

http::Url GatewayWorld::url(uint32_t gateway) const {
  return {false, {world.name(machines_[gateway]), kPort}, "/"};
}

sim::NodeId GatewayWorld::broker(uint32_t i) const { return cluster_->broker(i); }

client::ClusterOptions GatewayWorld::admin() const {
  client::ClusterOptions options = cluster_->bootstrap();
  if (setup_.logins) options.connection.security = admin_login();
  return options;
}

uint64_t GatewayWorld::noted(std::string_view name) const {
  const NoteKind* kind = NoteKind::find(name);
  EXPECT_NE(kind, nullptr) << "no note is named " << name;
  return kind == nullptr ? 0 : world.noted(*kind);
}

}  // namespace taffrail::test
