# How many compilers fit into the free memory. The scripts and `pip install .` configure before
# every build, so the number is current.

# starling_number_in(out file prefix): the number after this prefix of a line, or an empty string.
function(starling_number_in out file prefix)
  set(line "")
  if(EXISTS "${file}")
    file(STRINGS "${file}" line REGEX "^${prefix} *[0-9]+" LIMIT_COUNT 1)
  endif()
  string(REGEX MATCH "[0-9]+" number "${line}")
  set(${out} "${number}" PARENT_SCOPE)
endfunction()

# starling_group_room(out folder): the MiB that this control group may still use, or an empty
# string if it has no limit. Its page cache counts as free. Versions 2 and 1 name the files
# differently.
function(starling_group_room out folder)
  starling_number_in(limit "${folder}/memory.max" "")
  if(NOT limit)
    starling_number_in(limit "${folder}/memory.limit_in_bytes" "")
  endif()
  starling_number_in(used "${folder}/memory.stat" "(anon|total_rss) ")
  set(room "")
  if(limit)
    math(EXPR room "(${limit} - (${used} + 0)) / 1048576")
  endif()
  set(${out} "${room}" PARENT_SCOPE)
endfunction()

# starling_free_memory(out root): the free MiB of the machine, or of the tightest control group
# around this process, because a container sees its host's memory. Tests pass a root directory.
function(starling_free_memory out root)
  starling_number_in(available "${root}/proc/meminfo" MemAvailable:)
  if(available)
    math(EXPR free "${available} / 1024")
  else()
    cmake_host_system_information(RESULT free QUERY AVAILABLE_PHYSICAL_MEMORY)
  endif()
  set(groups "")
  if(EXISTS "${root}/proc/self/cgroup")
    file(STRINGS "${root}/proc/self/cgroup" groups REGEX "^[0-9]+:(memory)?:")
  endif()
  foreach(group IN LISTS groups)
    string(REGEX REPLACE "^[0-9]+:([a-z]*):" "cgroup/\\1" path "${group}")
    string(REGEX MATCHALL "[^/]+" names "${path}")
    set(folder "${root}/sys/fs")
    foreach(name IN LISTS names)
      string(APPEND folder "/${name}")
      starling_group_room(room "${folder}")
      if(room LESS free)
        set(free ${room})
      endif()
    endforeach()
  endforeach()
  set(${out} ${free} PARENT_SCOPE)
endfunction()

# starling_jobs(out root cores): one job for each core and for each 2 GiB, and at least one.
function(starling_jobs out root cores)
  starling_free_memory(free "${root}")
  math(EXPR jobs "${free} / 2048")
  if(jobs GREATER cores)
    set(jobs ${cores})
  endif()
  if(jobs LESS 1)
    set(jobs 1)
  endif()
  set(${out} ${jobs} PARENT_SCOPE)
endfunction()
