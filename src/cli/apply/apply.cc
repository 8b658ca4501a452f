// taffrail apply | export.
#include "cli/apply/apply.h"

#include <fmt/core.h>

#include "admin/format_level.h"
#include "admin/survey.h"
#include "base/text/strings.h"
#include "cli/access/refusals.h"
#include "cli/apply/plan.h"
#include "cli/commands.h"
#include "cli/completion.h"
#include "cli/records/input.h"
#include "cli/schema/address.h"
#include "cli/with_cluster.h"
#include "client/admin/access_admin.h"
#include "schema/schema.h"

namespace taffrail::cli {
namespace declared {
namespace {

struct Section {
  std::string_view name;
  Result<> (*plan)(Task&, Plan&, const YamlNode&);
  Result<json::Value> (*exported)(Task&, Target&);  ///< Null for a section's second part.
};

/// In the order of their steps. The last three can restrict the command's own user.
constexpr Section kSections[] = {
    {"cluster", plan_cluster, export_cluster},    {"topics", plan_topics, export_topics},
    {"groups", plan_groups, export_groups},       {"queues", plan_queues, export_queues},
    {"registry", plan_registry, export_registry}, {"schemas", plan_schemas, export_schemas},
    {"cluster", plan_topic_limits, nullptr},      {"quotas", plan_quotas, export_quotas},
    {"rules", plan_rules, export_rules},          {"users", plan_users, export_users}};

std::vector<std::string> section_names() {
  std::vector<std::string> names;
  for (const Section& section : kSections)
    if (section.exported != nullptr) names.emplace_back(section.name);
  return names;
}

Result<YamlNode> read_file(Task& task, Host& host, const std::string& path) {
  const std::string text = TRY(path == "-" ? PieceReader(host, kYamlBytesMax).rest(task)
                                           : host.read_whole_file(task, path, kYamlBytesMax));
  YamlNode file = TRY(parse_yaml(text, path == "-" ? "standard input" : path));
  // A failed program before a pipe must not look like success.
  if (!file) return file.mistake("the file is empty");
  // As in a compose file, such keys only hold anchors.
  std::erase_if(file.children, [](const YamlNode& node) { return node.key.starts_with("x-"); });
  TRY(file.check_keys(section_names()));
  return file;
}

Result<ExitCode> refuse_file(Task& task, Session& session, const Error& error) {
  if (error.code != Errc::kInvalid) return std::unexpected(error);
  TRY(session.out.note(task, printable(error.message) + " (nothing was changed)"));
  return ExitCode::kConfig;
}

/// A new cluster raises its format level moments after its start, and refuses newer configs until
/// then. An older cluster stays at its level.
Result<> await_format_level(Task& task, Target& at) {
  Runtime& runtime = at.session.runtime;
  for (const Instant give_up = runtime.now() + 5_s; runtime.now() < give_up;) {
    if (TRY(admin::format_level_of(task, at.cluster, at.session.deadline())) >=
        kOperationsFormatLevel)
      break;
    TRY(runtime.sleep_for(task, 100_ms));
  }
  return {};
}

/// The requests for users and rules have no form that only validates.
Result<> check_right_to_change_access(Task& task, Plan& plan) {
  const auto first = std::ranges::find_if(
      plan.steps, [](const Step& step) { return step.kind == "user" || step.kind == "rules"; });
  if (first == plan.steps.end()) return {};
  client::AccessAdmin access(plan.cluster);
  const security::Operations rights =
      TRY(access.own_rights(task, security::ResourceType::kCluster, "", plan.session.deadline()));
  if ((rights & bit_of(security::Operation::kAlter)) != 0) return {};
  return first->node->blame<void>(fail(Errc::kRefused, "this needs Alter on the cluster"));
}

Result<ExitCode> plan_and_run(Task& task, Plan& plan, bool dry_run) {
  Out& out = plan.session.out;
  TRY(admin::choose_current_broker(task, plan.cluster, plan.session.deadline()));
  TRY(await_format_level(task, plan));
  for (const Section& section : kSections) {
    const YamlNode& node = plan.file[section.name];
    if (node.children.empty() && node.kind != YamlNode::kScalar) continue;
    if (const Result<> planned = section.plan(task, plan, node); !planned)
      return refuse_file(task, plan.session, planned.error());
  }
  TRY(check_right_to_change_access(task, plan));
  Table table{{"ACTION", "KIND", "NAME", "DETAILS"}, {}};
  for (const Step& step : plan.steps)
    table.rows.push_back(
        {step.action, step.kind, text_or_null(step.name), text_or_null(step.details)});
  // A closed output would otherwise end the command with success.
  if (const Result<> shown = out.rows(task, table, "nothing to change"); !shown)
    return dry_run ? std::unexpected(shown.error())
                   : fail(Errc::kIo, "the plan could not be printed, so nothing was changed");
  if (plan.steps.empty()) return ExitCode::kOk;
  const std::string changes = count_of(plan.steps.size(), "change");
  for (size_t done = 0; !dry_run && done < plan.steps.size(); ++done) {
    const Step& step = plan.steps[done];
    const Result<> ran = step.node->blame(step.run(task));
    if (!ran)
      out.suggest(
          fmt::format("{} of {} made; remove the cause, and apply the file again", done, changes));
    TRY(ran);
  }
  TRY(out.note(task, changes + (dry_run ? " planned; nothing was changed" : " made")));
  return ExitCode::kOk;
}

struct ExportOptions {
  std::vector<std::string> sections;  ///< Empty: all.
  std::string registry;
};

Result<ExitCode> export_file(Task& task, Session& session, const ExportOptions& options) {
  using enum security::Operation;
  const Needs needs = needs_to_see_all() + needs_on_cluster(kDescribeConfigs) +
                      needs_on_topics(kDescribeConfigs, {"*"}) + needs_on_groups(kDescribe, {"*"}) +
                      needs_on_groups(kDescribeConfigs, {"*"});
  return with_cluster(
      task, session, needs, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        TRY(cluster.refresh(task, {}, deadline));
        // An operator may want to save what is left of a cluster without a majority.
        if (const auto chosen = admin::choose_current_broker(task, cluster, deadline); !chosen)
          TRY(session.out.note(task,
                               "warning: the export may be outdated: " + chosen.error().message));
        if (options.sections.empty()) TRY(refuse_partial_view(task, cluster));
        Target from{session, cluster, options.registry};
        const auto chosen = options.sections.empty() ? section_names() : options.sections;
        json::Object sections;
        for (const Section& section : kSections) {
          if (section.exported == nullptr || std::ranges::count(chosen, section.name) == 0)
            continue;
          Result<json::Value> part = section.exported(task, from);
          if (!part) return fail(part.error(), fmt::format("the section {}", section.name));
          if (*part != json::Object() && *part != json::Array())
            sections.emplace_back(section.name, *std::move(part));
        }
        const json::Value file(std::move(sections));
        const std::string yaml = TRY(write_yaml(file));
        TRY(session.out.raw(
            task, session.out.json() ? escape_json_for_terminal(file.text()) + "\n" : yaml));
        return ExitCode::kOk;
      });
}

Result<> use_stack_for_schemas(Parsed& parsed) {
  parsed.invocation.stack_bytes = schema::kStackBytes;
  return {};
}

}  // namespace
}  // namespace declared

Result<ExitCode> apply_file(Task& task, Session& session, const ApplyOptions& options) {
  const std::string& path = options.path;
  const Result<YamlNode> file = declared::read_file(task, session.host, path);
  if (!file) return declared::refuse_file(task, session, file.error());
  return with_cluster(task, session, [&](client::Cluster& cluster, Instant) {
    declared::Plan plan{
        {session, cluster, options.registry}, *file, path.substr(0, path.rfind('/') + 1)};
    return declared::plan_and_run(task, plan, options.dry_run);
  });
}

void add_apply(Subcommand root) {
  const Subcommand c =
      root.add("apply", "Make the topics, queues, schemas and users that a file declares");
  ApplyOptions& o = c.runs(&apply_file);
  c.option("FILE", o.path, "A file of YAML or JSON; - is standard input")
      .required()
      .completes(kFileNames);
  c.flag("--dry-run", o.dry_run, "Check the file and show the plan, but change nothing");
  add_registry_flag(c, o.registry);
  c.after_parsing(declared::use_stack_for_schemas);
}

void add_export(Subcommand root) {
  const Subcommand c = root.add("export", "Describe the cluster as a file for `taffrail apply`");
  declared::ExportOptions& o = c.runs(&declared::export_file);
  c.option("SECTION", o.sections, "Print only these sections").one_of(declared::section_names());
  add_registry_flag(c, o.registry);
  c.after_parsing(declared::use_stack_for_schemas);
}

}  // namespace taffrail::cli
