# The number of compilers on machines and in containers whose kernel files this test writes.
#   cmake -DSCRATCH=<folder> -P jobs_test.cmake
cmake_minimum_required(VERSION 3.25)
include(${CMAKE_CURRENT_LIST_DIR}/../cmake/starling_jobs.cmake)

# expect(jobs machine available_gib groups [file content]...), with 8 cores.
function(expect expected machine available groups)
  file(REMOVE_RECURSE ${SCRATCH})
  math(EXPR available "${available} << 20")
  file(WRITE ${SCRATCH}/proc/meminfo "MemTotal: 99999999 kB\nMemAvailable:   ${available} kB\n")
  file(WRITE ${SCRATCH}/proc/self/cgroup "${groups}\n")
  while(ARGN)
    list(POP_FRONT ARGN name content)
    file(WRITE ${SCRATCH}/sys/fs/cgroup/${name} "${content}\n")
  endwhile()
  starling_jobs(jobs ${SCRATCH} 8)
  if(NOT jobs EQUAL expected)
    message(SEND_ERROR "${machine} gets ${jobs} jobs instead of ${expected}")
  endif()
endfunction()

math(EXPR two "2 << 30")
math(EXPR seven "7 << 30")
expect(8 "A large machine" 64 0::/ memory.max max)
expect(2 "A busy laptop" 5 0::/)
expect(1 "A small board" 1 0::/)
expect(3 "A container" 64 0::/ memory.max ${seven})
expect(2 "A container in use" 64 0::/
  memory.max ${seven} memory.stat "anon_thp 0\nanon ${two}\nfile ${two}")
expect(1 "A service in a limited slice" 64 0::/a/b a/memory.max ${two} a/b/memory.max ${seven})
expect(3 "A container of version 1" 64 "5:cpu:/x\n4:memory:/docker/1"
  memory/memory.limit_in_bytes ${seven})
expect(3 "A throttled service" 64 0::/ memory.max max memory.high ${seven})
expect(2 "A container with 1.5 CPUs" 64 0::/ cpu.max "150000 100000")
expect(8 "A container without a quota" 64 0::/ cpu.max "max 100000")
expect(1 "A quota of version 1" 64 "5:cpu,cpuacct:/docker/1\n4:memory:/docker/1"
  cpu,cpuacct/cpu.cfs_quota_us 100000 cpu,cpuacct/cpu.cfs_period_us 100000)
expect(8 "Version 1 without a quota" 64 5:cpu:/
  cpu/cpu.cfs_quota_us -1 cpu/cpu.cfs_period_us 100000)
expect(8 "Version 1 without a limit" 64 4:memory:/
  memory/memory.limit_in_bytes 9223372036854771712)

unset(ENV{OMP_NUM_THREADS})
starling_core_count(cores)
set(ENV{OMP_NUM_THREADS} 999)
starling_core_count(with_variable)
if(NOT with_variable EQUAL cores)
  message(SEND_ERROR "OMP_NUM_THREADS turns ${cores} cores into ${with_variable}")
endif()
