# Joins the files of sim/viewer into one page, and compiles that into the library as a string.
set(viewer ${PROJECT_SOURCE_DIR}/sim/viewer)
foreach(part page.html page.css run.js lanes.js application.js page.js)
  file(READ ${viewer}/${part} text_of_${part})
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${viewer}/${part})
endforeach()
string(REPLACE "@STYLE@" "\n${text_of_page.css}" page "${text_of_page.html}")
string(REPLACE "@SCRIPT@" "\n${text_of_run.js}${text_of_lanes.js}${text_of_application.js}${text_of_page.js}" page "${page}")
set(page_source ${PROJECT_BINARY_DIR}/viewer_page.cc)
file(CONFIGURE OUTPUT ${page_source} @ONLY CONTENT [[
#include <string_view>
namespace taffrail::sim {
extern const std::string_view kViewerPage;
const std::string_view kViewerPage = R"page(@page@)page";
}
]])
target_sources(sim_viewer PRIVATE ${page_source})
