include(CMakePackageConfigHelpers)
set(config_dir ${CMAKE_INSTALL_LIBDIR}/cmake/starling)

# A build of some targets, such as that of scripts/demo, can be installed too: what is missing is
# built first.
foreach(target IN ITEMS starling starling_program starling_simulation starling_serving)
  if(TARGET ${target})
    install(CODE "
      if(NOT EXISTS \"$<TARGET_FILE:${target}>\")
        list(APPEND starling_not_built ${target})
      endif()")
  endif()
endforeach()
install(CODE "
  if(starling_not_built)
    message(STATUS \"Building what is not built yet: \${starling_not_built}\")
    execute_process(COMMAND \"${CMAKE_COMMAND}\" --build \"${CMAKE_BINARY_DIR}\"
      --config \"\${CMAKE_INSTALL_CONFIG_NAME}\" --parallel ${starling_compilers}
      --target \${starling_not_built} COMMAND_ERROR_IS_FATAL ANY)
  endif()")

install(TARGETS starling EXPORT starlingTargets)
install(DIRECTORY include/starling DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}
  FILES_MATCHING PATTERN "*.hpp")
if(TARGET starling_program)
  install(TARGETS starling_program)
  # Man pages and completions: the program makes them from its table of commands.
  set(help_dir ${PROJECT_BINARY_DIR}/help)
  install(CODE "
    file(REMOVE_RECURSE \"${help_dir}\")
    execute_process(COMMAND \"$<TARGET_FILE:starling_program>\" man --quiet --out \"${help_dir}\"
      OUTPUT_QUIET COMMAND_ERROR_IS_FATAL ANY)")
  install(DIRECTORY ${help_dir}/man/ DESTINATION ${CMAKE_INSTALL_MANDIR})
  foreach(shell IN ITEMS bash-completion zsh fish)
    install(DIRECTORY ${help_dir}/${shell} DESTINATION ${CMAKE_INSTALL_DATADIR})
  endforeach()
endif()
if(TARGET starling_simulation)
  install(TARGETS starling_simulation EXPORT starlingSimTargets)
  install(EXPORT starlingSimTargets NAMESPACE starling:: DESTINATION ${config_dir})
endif()
if(TARGET starling_serving)
  install(TARGETS starling_serving EXPORT starlingServerTargets)
  install(EXPORT starlingServerTargets NAMESPACE starling:: DESTINATION ${config_dir})
endif()
install(EXPORT starlingTargets NAMESPACE starling:: DESTINATION ${config_dir})
# BUILD_SHARED_LIBS may be unset; the target knows what it became.
get_target_property(library_type starling TYPE)
string(COMPARE EQUAL "${library_type}" STATIC_LIBRARY STARLING_IS_STATIC)
configure_package_config_file(cmake/starlingConfig.cmake.in starlingConfig.cmake
  INSTALL_DESTINATION ${config_dir})
# Programs that ask for an earlier release compile against this one.
write_basic_package_version_file(starlingConfigVersion.cmake COMPATIBILITY SameMajorVersion)
install(FILES
  ${PROJECT_BINARY_DIR}/starlingConfig.cmake
  ${PROJECT_BINARY_DIR}/starlingConfigVersion.cmake
  cmake/starling_packages.cmake
  DESTINATION ${config_dir})

# starling_pkg_config(target name description module...): the file <name>.pc. Its paths start from
# its own folder, so that an installation can move.
function(starling_pkg_config target name description)
  if(NOT TARGET ${target})
    return()
  endif()
  string(REPLACE - _ library ${name})
  list(JOIN ARGN " " modules)
  file(RELATIVE_PATH headers ${CMAKE_INSTALL_FULL_LIBDIR} ${CMAKE_INSTALL_FULL_INCLUDEDIR})
  configure_file(cmake/starling.pc.in ${name}.pc @ONLY)
  install(FILES ${PROJECT_BINARY_DIR}/${name}.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
endfunction()

set(modules libzmq libsodium libxxhash re2 sqlite3 fmt)
set(library_modules "")
if(STARLING_IS_STATIC)
  set(library_modules ${modules})
endif()
starling_pkg_config(starling starling "${PROJECT_DESCRIPTION}" ${library_modules})
starling_pkg_config(starling_simulation starling-sim "Starling's simulator" starling ${modules})
starling_pkg_config(starling_serving starling-server "The local socket of an embedded Starling node"
  starling ${modules} openssl)
