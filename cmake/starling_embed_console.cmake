# A script for cmake -P. It writes the console's files to `output` as C++ strings, which
# server/console/page.cpp declares. A file that is not given becomes an empty string.
set(text "#include <string_view>\nnamespace starling::cli {\n")
foreach(name index_html console_js console_css icon_svg)
  set(hex "")
  if(DEFINED ${name})
    file(READ ${${name}} hex HEX)
  endif()
  string(LENGTH "${hex}" digits)
  math(EXPR size "${digits} / 2")
  string(REGEX REPLACE "(..)" "\\\\x\\1" escaped "${hex}")
  string(APPEND text "extern const std::string_view console_${name}{\"${escaped}\", ${size}};\n")
endforeach()
file(WRITE ${output} "${text}}\n")
