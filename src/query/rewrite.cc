#include "query/rewrite.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

namespace taffrail::query {

Edited::Edited(std::string_view original, std::vector<Edit> edits) : edits_(std::move(edits)) {
  std::ranges::stable_sort(edits_, {}, [](const Edit& e) { return std::pair(e.begin, e.end); });
  size_t done = 0;
  for (const Edit& edit : edits_) {
    text_.append(original.substr(done, std::max(edit.begin, done) - done)).append(edit.text);
    done = edit.end;
  }
  text_ += original.substr(done);
}

size_t Edited::original_place(size_t at) const {
  for (const Edit& edit : edits_) {
    if (at < edit.begin) break;
    if (at < edit.begin + edit.text.size()) return edit.begin;
    // From here on, `at` counts as if this edit had not been made.
    at = at - edit.text.size() + (edit.end - edit.begin);
  }
  return at;
}

Rewriting::Rewriting(const Tree& tree, std::span<const Edit> renames) : tree_(&tree) {
  for (const Edit& edit : renames) renames_[edit.begin] = edit;
}

void Rewriting::replace(const Node& node, Pieces pieces) {
  changes_[&node].replacement = std::move(pieces);
}

void Rewriting::enclose(const Node& node, std::string before, Pieces after) {
  Change& change = changes_[&node];
  change.before = std::move(before) + change.before;
  change.after.insert(change.after.end(), after.begin(), after.end());
}

void Rewriting::pass_to(std::string_view function, const Node& node, std::string_view more) {
  enclose(node, quoted_name(function) + "(", {fmt::format("{})", more)});
}

void Rewriting::call(const Node& node, std::string_view function, const Pieces& arguments) {
  Pieces pieces = {quoted_name(function) + "("};
  for (const Piece& argument : arguments) pieces.insert(pieces.end(), {argument, ","});
  pieces.back() = ")";
  replace(node, std::move(pieces));
}

void Rewriting::respell(size_t token, std::string text) {
  const Token old = tree_->tokens()[token];
  renames_[old.at] = {old.at, old.end(), " " + std::move(text) + " "};
}

std::string Rewriting::text() const {
  std::string out;
  append(out, tree_->root());
  return out;
}

std::string Rewriting::qualifier_of(const Node& column) const {
  std::string out;
  append_source(out, tree_->place_of(column), tree_->word_of(column).at);
  return out;
}

void Rewriting::append_source(std::string& out, size_t begin, size_t end) const {
  const std::string_view sql = tree_->tokens().sql();
  for (auto next = renames_.lower_bound(begin); next != renames_.end() && next->first < end;
       ++next) {
    out.append(sql.substr(begin, next->first - begin)).append(next->second.text);
    begin = std::min(next->second.end, end);
  }
  out += sql.substr(begin, end - begin);
}

void Rewriting::append(std::string& out, const Pieces& pieces) const {
  for (const Piece& piece : pieces) {
    if (const std::string* text = std::get_if<std::string>(&piece))
      out += *text;
    else
      append(out, *std::get<const Node*>(piece));
  }
}

void Rewriting::append_parts(std::string& out, const Node& node) const {
  const Tokens& tokens = tree_->tokens();
  size_t done = tree_->place_of(node);
  for (const Node* part : node.parts) {
    append_source(out, done, tree_->place_of(*part));
    append(out, *part);
    done = tokens[part->tokens.end - 1].end();
  }
  append_source(out, done, tokens[node.tokens.end - 1].end());
}

void Rewriting::append(std::string& out, const Node& node) const {
  const size_t begin = out.size();
  if (const auto found = changes_.find(&node); found != changes_.end()) {
    const Change& change = found->second;
    out.append(" ").append(change.before);
    change.replacement ? append(out, *change.replacement) : append_parts(out, node);
    append(out, change.after);
    out += ' ';
    return;
  }
  append_parts(out, node);
  // A result without an alias is named by its text.
  if (node.kind != Node::kResult || node.alias != kNoToken ||
      std::string_view(out).substr(begin) == tree_->text_of(node))
    return;
  const Node& named = node.parts[0]->without_collation();
  out += " as " + quoted_name(named.kind == Node::kColumn ? tree_->word_of(named).unquoted()
                                                          : std::string(tree_->text_of(node)));
}

}  // namespace taffrail::query
