# Tests are found by file list (see docs/development/testing.md):
#   unit/<folder>/test_x.c    program test_<folder>_x, linked with the library of <folder>
#   sim/<folder>/test_x.c     program sim_x, linked with the cluster harness
#   fuzz/fuzz_x.c             program fuzz_x, corpus in fuzz/corpus/x/; a slow one says /* runs: 200 */
#   bench|clients|faults/x.c  program bench_x, clients_x, faults_x: tools of scripts, no tests of ctest
#   lib/*.c, sim/<folder>/*.c helpers: libraries testlib, sim and the three harnesses
#   fuzz/x.c                  helpers of fuzz targets: library inventor
#   ../examples/x.c           program x
# A file that needs another library says so in one comment line:   /* links: rpc rdkafka */
pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)
pkg_check_modules(RDKAFKA IMPORTED_TARGET rdkafka)
include_directories(${PROJECT_SOURCE_DIR})

set(logic_libs broker controller cli)
set(hangs_s 600) # a test that takes so long hangs; a busy machine is no failure
set(hangs_behind_s 3600) # of those that get only what other parts leave of the processors (run)
set(test_environment "ASAN_OPTIONS=detect_stack_use_after_return=1:strict_string_checks=1"
                     "UBSAN_OPTIONS=print_stacktrace=1")

# The libraries named in a "links:" comment of a source file. rdkafka is Debian's librdkafka, and a
# file that needs it is left out where it is missing: only tests/run installs it.
function(links_of source out)
    file(STRINGS ${source} line REGEX "^/\\* links: .*\\*/" LIMIT_COUNT 1)
    string(REGEX REPLACE "^/\\* links: *(.*[^ ]) *\\*/.*" "\\1" libs "${line}")
    string(REPLACE " " ";" libs "${libs}")
    list(TRANSFORM libs REPLACE "^rdkafka$" "PkgConfig::RDKAFKA")
    set(${out} ${libs} PARENT_SCOPE)
endfunction()

# The library a unit test's folder mirrors.
function(library_of folder name out)
    if(folder STREQUAL common/env AND name MATCHES ^env_uv)
        set(lib env_uv)
    elseif(folder STREQUAL common/net AND name MATCHES ^http)
        set(lib net_http)
    elseif(folder MATCHES "^controller/cli")
        set(lib cli)
    elseif(folder MATCHES "^controller/decode/helper")
        set(lib decode_helper)
    elseif(folder MATCHES "^controller/decode")
        set(lib decode)
    elseif(folder MATCHES "^lib") # tests of the tests' own helpers
        set(lib testlib)
    elseif(folder MATCHES "^common/([^/]+)")
        set(lib ${CMAKE_MATCH_1})
    elseif(folder MATCHES "^([^/]+)")
        set(lib ${CMAKE_MATCH_1})
    endif()
    if(NOT TARGET ${lib})
        message(FATAL_ERROR "tests/unit/${folder} mirrors no library")
    endif()
    set(${out} ${lib} PARENT_SCOPE)
endfunction()

# Helpers see the seams and the formats, not the programs, so that a test of storage builds
# while the broker does not.
flotilla_library(testlib DIR tests/lib/c LIBS env proto)
flotilla_library(sim DIR tests/sim/env NOT ^test_ LIBS testlib)
flotilla_library(raft_harness DIR tests/sim/raft NOT ^test_ LIBS sim raft)
flotilla_library(cluster_harness DIR tests/sim/cluster NOT ^test_ LIBS sim broker controller)
flotilla_library(random_harness DIR tests/sim/random NOT ^test_ LIBS cluster_harness cli)

file(GLOB_RECURSE unit_tests CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/unit unit/test_*.c)
foreach(test ${unit_tests})
    get_filename_component(folder ${test} DIRECTORY)
    string(REGEX REPLACE "^.*test_(.*)\\.c$" "\\1" name ${test})
    string(REPLACE "/" "_" program test_${folder}_${name})
    library_of(${folder} ${name} lib)
    links_of(${CMAKE_CURRENT_SOURCE_DIR}/unit/${test} more)
    add_executable(${program} unit/${test})
    target_compile_options(${program} PRIVATE $<$<CONFIG:Debug>:-O0>) # each line runs once: optimising it takes longer
    target_link_libraries(${program} PRIVATE ${more} testlib ${lib} PkgConfig::CMOCKA)
    add_test(NAME ${folder}/${name} COMMAND ${program} WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
    set_tests_properties(${folder}/${name} PROPERTIES LABELS unit TIMEOUT ${hangs_s} ENVIRONMENT "${test_environment}")
endforeach()

# Each of these takes over ten seconds, so the quick tier leaves them to the default tier.
set_tests_properties(broker/handlers/offsets common/raft/changes common/raft/compaction common/raft/host
                     common/raft/install common/raft/lag common/raft/replica common/storage/rlog_crash
                     common/storage/rlog_every_crash common/storage/rlog_faults controller/api/topics
                     controller/controller controller/state/snapshot controller/state/store
                     PROPERTIES LABELS "unit;long")

file(GLOB sim_tests CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/sim sim/*/test_*.c)
add_custom_target(simulation_tests)
foreach(test ${sim_tests})
    string(REGEX REPLACE "^.*/test_(.*)\\.c$" "\\1" name ${test})
    links_of(${CMAKE_CURRENT_SOURCE_DIR}/sim/${test} only)
    if(NOT only)
        set(only cluster_harness cli)
    endif()
    add_executable(sim_${name} sim/${test})
    target_link_libraries(sim_${name} PRIVATE ${only} PkgConfig::CMOCKA)
    add_dependencies(simulation_tests sim_${name})
    add_test(NAME sim/${name} COMMAND sim_${name} WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
    set_tests_properties(sim/${name} PROPERTIES LABELS "sim;slow" TIMEOUT ${hangs_behind_s} ENVIRONMENT "${test_environment}")
endforeach()
set_tests_properties(sim/storm PROPERTIES COST 100) # the longest begins first, not last as its name would have it

add_custom_command(OUTPUT shapes.c
                   COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/fuzz/shapes.py shapes.c ${schemas}
                   DEPENDS fuzz/shapes.py ${generate_parts} ${schemas} ${PROJECT_SOURCE_DIR}/common/config/topic.c
                   VERBATIM)
flotilla_library(inventor DIR tests/fuzz NOT "^(fuzz_|driver)" SOURCES shapes.c LIBS proto compress)
if(FLOTILLA_FUZZ) # the product's branches lead the fuzzer, not those of the world around it
    foreach(helper testlib sim raft_harness cluster_harness inventor)
        target_compile_options(${helper} PRIVATE -fno-sanitize=fuzzer-no-link)
    endforeach()
endif()

file(GLOB fuzz_targets CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/fuzz fuzz/fuzz_*.c)
foreach(target ${fuzz_targets})
    string(REGEX REPLACE "^fuzz_(.*)\\.c$" "\\1" name ${target})
    links_of(${CMAKE_CURRENT_SOURCE_DIR}/fuzz/${target} only)
    if(NOT only)
        set(only ${logic_libs})
    endif()
    add_executable(fuzz_${name} fuzz/${target})
    target_compile_options(fuzz_${name} PRIVATE -Wno-missing-prototypes)
    target_link_libraries(fuzz_${name} PRIVATE testlib ${only} PkgConfig::CMOCKA)
    if(FLOTILLA_FUZZ)
        target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
    else()
        target_sources(fuzz_${name} PRIVATE fuzz/driver.c)
        file(STRINGS fuzz/${target} runs REGEX "^/\\* runs: [0-9]+ \\*/" LIMIT_COUNT 1)
        string(REGEX REPLACE "[^0-9]" "" runs "${runs}")
        if(NOT runs)
            set(runs 2000)
        endif()
        add_test(NAME fuzz/${name} COMMAND fuzz_${name} -runs=${runs} tests/fuzz/corpus/${name}
                 WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
        set_tests_properties(fuzz/${name} PROPERTIES LABELS fuzz TIMEOUT ${hangs_s} ENVIRONMENT "${test_environment}")
    endif()
endforeach()

# Preloaded into the programs: they must not bring a sanitizer's runtime along.
foreach(preloaded lossdisk ailing)
    file(GLOB sources CONFIGURE_DEPENDS lib/preload/${preloaded}*.c)
    add_library(${preloaded} MODULE ${sources})
    target_compile_options(${preloaded} PRIVATE -fno-sanitize=all)
    target_link_options(${preloaded} PRIVATE -fno-sanitize=all)
    set_target_properties(${preloaded} PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)
    target_link_libraries(${preloaded} PRIVATE ${CMAKE_DL_LIBS})
endforeach()

# Programs without a test of their own: tools and examples that scripts run.
function(tool program source)
    cmake_parse_arguments(PARSE_ARGV 2 arg "" "" "LIBS")
    links_of(${source} more)
    if("PkgConfig::RDKAFKA" IN_LIST more AND NOT RDKAFKA_FOUND)
        message(STATUS "No librdkafka: ${program} is not built")
        return()
    endif()
    add_executable(${program} ${source})
    target_link_libraries(${program} PRIVATE ${more} ${arg_LIBS})
    set_target_properties(${program} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
endfunction()

foreach(folder bench clients faults)
    file(GLOB tools CONFIGURE_DEPENDS ${folder}/*.c)
    foreach(source ${tools})
        get_filename_component(name ${source} NAME_WE)
        tool(${folder}_${name} ${source} LIBS testlib)
    endforeach()
endforeach()

file(GLOB examples CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/examples/*.c)
foreach(source ${examples})
    get_filename_component(name ${source} NAME_WE)
    tool(${name} ${source} LIBS rpc env_uv config)
endforeach()
