# The program, linked with the archives in STARLING_ARCHIVES, from scripts/release/standalone.
# glibc stays shared: it resolves names through the machine's own modules, and simulations of Python
# agents preload a library.
add_executable(starling_standalone cli/main.cpp)
starling_compile(starling_standalone)
set_target_properties(starling_standalone PROPERTIES
  OUTPUT_NAME starling RUNTIME_OUTPUT_DIRECTORY linked SKIP_BUILD_RPATH ON)

# Linking the components as targets would bring their shared libraries.
starling_objects(objects cli)
list(TRANSFORM objects REPLACE "(.+)" "$<TARGET_OBJECTS:\\1>")
target_sources(starling_standalone PRIVATE ${objects})

set(archives
  jemalloc_pic zmq sodium ssl crypto sqlite3 re2 xxhash fmt seccomp boost_program_options)
list(TRANSFORM archives REPLACE "(.+)" "${STARLING_ARCHIVES}/lib\\1.a")
target_link_libraries(starling_standalone PRIVATE ${archives} tl::expected Threads::Threads)
target_link_options(starling_standalone PRIVATE
  -static-libstdc++ -static-libgcc LINKER:--gc-sections,--emit-relocs,-z,relro,-z,now)
