# Tests are found by file list (see docs/development/testing.md):
#   unit/<folder>/test_x.c    program test_<folder>_x
#   sim/<folder>/test_x.c     program sim_x
#   fuzz/fuzz_x.c             program fuzz_x, with fuzz/corpus/x/ and x.inputs; a slow one says /* runs: 200 */
#   bench|clients|faults/x.c  program bench_x, clients_x, faults_x: tools of scripts, no tests of ctest
#   lib/c, sim/<folder>/*.c   helpers: libraries testlib, sim and the three harnesses
#   fuzz/x.c                  helpers of fuzz targets: library inventor
#   ../examples/x.c           program x
# Test programs link one shared library. Tools, and fuzz targets under libFuzzer, are linked
# statically and name their libraries in one comment line: /* links: rpc rdkafka */
pkg_check_modules(RDKAFKA IMPORTED_TARGET rdkafka)
pkg_check_modules(RABBITMQ IMPORTED_TARGET librabbitmq)
include_directories(${PROJECT_SOURCE_DIR})
if(CMOCKA_VERSION VERSION_GREATER_EQUAL 2)
    include_directories(BEFORE SYSTEM lib/cmocka2)
endif()
string(REPLACE " -g" "" CMAKE_C_FLAGS_RELEASE "${CMAKE_C_FLAGS_RELEASE}") # tests need only line numbers

set(logic_libs broker controller cli)
set(hangs_s 600) # a test that takes so long hangs; a busy machine is no failure
set(hangs_behind_s 3600) # of those that get only what other parts leave of the processors (run)
set(test_environment "ASAN_OPTIONS=detect_stack_use_after_return=1:strict_string_checks=1"
                     "UBSAN_OPTIONS=print_stacktrace=1")
if(FLOTILLA_QUICK) # as in the default tier of tests/run
    list(APPEND test_environment SIM_SEEDS_MAX=2)
endif()

# The libraries named in a "links:" comment of a source file. rdkafka is Debian's librdkafka, and a
# file that needs it is left out where it is missing: only tests/run installs it.
function(links_of source out)
    file(STRINGS ${source} line REGEX "^/\\* links: .*\\*/" LIMIT_COUNT 1)
    string(REGEX REPLACE "^/\\* links: *(.*[^ ]) *\\*/.*" "\\1" libs "${line}")
    string(REPLACE " " ";" libs "${libs}")
    list(TRANSFORM libs REPLACE "^rdkafka$" "PkgConfig::RDKAFKA")
    list(TRANSFORM libs REPLACE "^rabbitmq$" "PkgConfig::RABBITMQ")
    set(${out} ${libs} PARENT_SCOPE)
endfunction()

flotilla_library(testlib DIR tests/lib/c NOT "^test\\.c" LIBS env proto)
flotilla_library(sim DIR tests/sim/env NOT ^test_ LIBS testlib)
flotilla_library(raft_harness DIR tests/sim/raft NOT ^test_ LIBS sim raft)
flotilla_library(cluster_harness DIR tests/sim/cluster NOT ^test_ LIBS sim broker broker_rest broker_sqs controller cli s3)
flotilla_library(random_harness DIR tests/sim/random NOT ^test_ LIBS cluster_harness cli)

# The product and the harnesses, for all test programs. An edit links this library again, but none of
# the programs.
get_property(archives GLOBAL PROPERTY FLOTILLA_LIBRARIES)
list(REMOVE_ITEM archives random_harness decode_helper) # few programs need them
add_library(flotilla_tests SHARED)
foreach(archive ${archives})
    target_sources(flotilla_tests PRIVATE $<TARGET_OBJECTS:${archive}>)
    get_target_property(used ${archive} LINK_LIBRARIES)
    list(REMOVE_ITEM used ${archives} re2_shim)
    target_link_libraries(flotilla_tests PUBLIC ${used})
endforeach()
target_link_libraries(flotilla_tests PUBLIC PkgConfig::CMOCKA PRIVATE re2_shim stdc++)
target_link_options(flotilla_tests PRIVATE -Wl,-Bsymbolic-functions)
set_target_properties(flotilla_tests PROPERTIES LINKER_LANGUAGE C LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)
set(CMAKE_LINK_DEPENDS_NO_SHARED ON)

add_library(test_main OBJECT lib/c/test.c)

function(test_program program source group)
    add_executable(${program} ${source})
    target_link_libraries(${program} PRIVATE test_main flotilla_tests)
    # Most lines of a test run once, so optimizing them costs more than it saves.
    target_compile_options(${program} PRIVATE -O0 -Wp,-U_FORTIFY_SOURCE)
    add_dependencies(${group} ${program})
    if(source MATCHES "^sim/random/")
        target_link_libraries(${program} PRIVATE random_harness)
    elseif(source MATCHES "^unit/controller/decode/")
        target_link_libraries(${program} PRIVATE decode_helper)
    endif()
endfunction()

foreach(group unit_tests simulation_tests fuzz_targets tools)
    add_custom_target(${group})
endforeach()

file(GLOB_RECURSE unit_tests CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/unit unit/test_*.c)
foreach(test ${unit_tests})
    get_filename_component(folder ${test} DIRECTORY)
    string(REGEX REPLACE "^.*test_(.*)\\.c$" "\\1" name ${test})
    string(REPLACE "/" "_" program test_${folder}_${name})
    test_program(${program} unit/${test} unit_tests)
    add_test(NAME ${folder}/${name} COMMAND ${program} WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
    set_tests_properties(${folder}/${name} PROPERTIES LABELS unit TIMEOUT ${hangs_s} ENVIRONMENT "${test_environment}")
endforeach()

# Each of these takes over ten seconds with sanitizers, and too long under emulation.
set_tests_properties(broker/handlers/offsets common/raft/changes common/raft/compaction common/raft/host
                     common/raft/install common/raft/lag common/raft/replica common/storage/rlog_crash
                     common/storage/rlog_every_crash common/storage/rlog_faults controller/api/topics
                     controller/controller controller/state/snapshot controller/state/store
                     PROPERTIES LABELS "unit;long")

file(GLOB sim_tests CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/sim sim/*/test_*.c)
foreach(test ${sim_tests})
    string(REGEX REPLACE "^.*/test_(.*)\\.c$" "\\1" name ${test})
    test_program(sim_${name} sim/${test} simulation_tests)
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

add_library(fuzz_driver OBJECT fuzz/driver.c)
target_compile_options(fuzz_driver PRIVATE -Wno-missing-prototypes)
file(GLOB fuzz_targets CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/fuzz fuzz/fuzz_*.c)
foreach(target ${fuzz_targets})
    string(REGEX REPLACE "^fuzz_(.*)\\.c$" "\\1" name ${target})
    links_of(${CMAKE_CURRENT_SOURCE_DIR}/fuzz/${target} only)
    if(NOT only)
        set(only ${logic_libs})
    endif()
    add_executable(fuzz_${name} fuzz/${target})
    target_compile_options(fuzz_${name} PRIVATE -Wno-missing-prototypes)
    add_dependencies(fuzz_targets fuzz_${name})
    if(FLOTILLA_FUZZ)
        target_link_libraries(fuzz_${name} PRIVATE testlib ${only} PkgConfig::CMOCKA)
        target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
    else()
        list(REMOVE_ITEM only ${archives})
        target_link_libraries(fuzz_${name} PRIVATE fuzz_driver flotilla_tests ${only})
        file(STRINGS fuzz/${target} runs REGEX "^/\\* runs: [0-9]+ \\*/" LIMIT_COUNT 1)
        string(REGEX REPLACE "[^0-9]" "" runs "${runs}")
        if(NOT runs)
            set(runs 2000)
        endif()
        file(GLOB corpus CONFIGURE_DEPENDS fuzz/corpus/${name} fuzz/corpus/${name}.inputs) # one may be missing
        add_test(NAME fuzz/${name} COMMAND fuzz_${name} -runs=${runs} ${corpus}
                 WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
        set_tests_properties(fuzz/${name} PROPERTIES LABELS fuzz TIMEOUT ${hangs_s} ENVIRONMENT "${test_environment}")
    endif()
endforeach()

# Preloaded into the programs: they must not bring a sanitizer's runtime along.
foreach(preloaded lossdisk ailing slowdisk)
    file(GLOB sources CONFIGURE_DEPENDS lib/preload/${preloaded}*.c)
    add_library(${preloaded} MODULE ${sources})
    target_compile_options(${preloaded} PRIVATE -fno-sanitize=all)
    target_link_options(${preloaded} PRIVATE -fno-sanitize=all)
    set_target_properties(${preloaded} PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)
    target_link_libraries(${preloaded} PRIVATE ${CMAKE_DL_LIBS})
    add_dependencies(tools ${preloaded})
endforeach()
add_dependencies(test_lib_lossdisk lossdisk)

# Programs without a test of their own: tools and examples that scripts run.
function(tool program source)
    cmake_parse_arguments(PARSE_ARGV 2 arg "" "" "LIBS")
    links_of(${source} more)
    foreach(client RDKAFKA RABBITMQ)
        if("PkgConfig::${client}" IN_LIST more AND NOT ${client}_FOUND)
            message(STATUS "The library ${client} is missing: ${program} is not built")
            return()
        endif()
    endforeach()
    add_executable(${program} ${source})
    target_link_libraries(${program} PRIVATE ${more} ${arg_LIBS})
    add_dependencies(tools ${program})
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
