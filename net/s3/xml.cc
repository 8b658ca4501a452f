#include "net/s3/xml.h"

#include <expat.h>
#include <fmt/core.h>

#include "base/check.h"

namespace taffrail::s3 {
namespace {

constexpr size_t kXmlDepthMax = 16;
constexpr size_t kXmlElementsMax = 50'000;  // A page of 1,000 keys has about 10,000.

struct XmlTree {
  XML_Parser parser;
  std::vector<Element> open = std::vector<Element>(1);
  size_t elements = 0;
};

void begin_element(void* data, const char* name, const char**) {
  XmlTree& tree = *static_cast<XmlTree*>(data);
  tree.open.push_back({name});
  if (tree.open.size() > kXmlDepthMax || ++tree.elements > kXmlElementsMax)
    XML_StopParser(tree.parser, XML_FALSE);
}

void end_element(void* data, const char*) {
  std::vector<Element>& open = static_cast<XmlTree*>(data)->open;
  open[open.size() - 2].children.push_back(std::move(open.back()));
  open.pop_back();
}

void add_text(void* data, const char* text, int size) {
  static_cast<XmlTree*>(data)->open.back().text.append(text, static_cast<size_t>(size));
}

void refuse_doctype(void* data, const char*, const char*, const char*, int) {
  XML_StopParser(static_cast<XmlTree*>(data)->parser, XML_FALSE);
}

}  // namespace

std::string Element::text_at(std::string_view path) const {
  const size_t slash = path.find('/');
  for (const Element& child : children)
    if (child.name == path.substr(0, slash))
      return slash == path.npos ? child.text : child.text_at(path.substr(slash + 1));
  return {};
}

Result<Element> parse_xml(std::string_view text, std::string_view root) {
  XmlTree tree{XML_ParserCreate("UTF-8")};
  CHECK(tree.parser != nullptr, "Expat makes a parser");
  XML_SetUserData(tree.parser, &tree);
  XML_SetElementHandler(tree.parser, begin_element, end_element);
  XML_SetCharacterDataHandler(tree.parser, add_text);
  XML_SetStartDoctypeDeclHandler(tree.parser, refuse_doctype);
  const auto status = XML_Parse(tree.parser, text.data(), static_cast<int>(text.size()), XML_TRUE);
  XML_ParserFree(tree.parser);
  std::vector<Element>& top = tree.open.front().children;
  if (status != XML_STATUS_OK || top.empty() || top.front().name != root)
    return fail(Errc::kCorrupt, fmt::format("the response is not a valid {}", root));
  return std::move(top.front());
}

}  // namespace taffrail::s3
