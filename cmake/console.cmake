# Embeds the console's files in the gateway. The assembler reads them, so an edit costs only a link.
# src/gateway/console/pages.cc reads the table: for each file its name, a zero, its size in 4 bytes and its content.
# ccache recognizes .incbin, and does not cache this source.
set(console ${PROJECT_SOURCE_DIR}/src/gateway/console)
file(GLOB_RECURSE console_files CONFIGURE_DEPENDS RELATIVE ${console}
  ${console}/pages/*.html ${console}/pages/*.css ${console}/pages/*.js ${console}/pages/*.svg)
list(APPEND console_files policy.txt)
set(console_table)
foreach(name ${console_files})
  string(APPEND console_table ".asciz \"${name}\"\n.long 2f - 1f\n1: .incbin \"${console}/${name}\"\n2:\n")
endforeach()
set(console_source ${PROJECT_BINARY_DIR}/console_files.cc)
file(CONFIGURE OUTPUT ${console_source} @ONLY CONTENT [[
asm(R"table(
.pushsection .rodata
.globl taffrail_console_files
.hidden taffrail_console_files
taffrail_console_files:
@console_table@.byte 0
.popsection
)table");
]])
list(TRANSFORM console_files PREPEND ${console}/)
set_source_files_properties(${console_source} PROPERTIES OBJECT_DEPENDS "${console_files}")
target_sources(gateway PRIVATE ${console_source})
