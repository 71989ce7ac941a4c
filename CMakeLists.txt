# The whole build in one file: it reads like the dependency picture in ARCHITECTURE.md.
#
#   cmake --preset release && cmake --build --preset release --target programs
#
# Sources are found by file list: a new .c file in a folder joins that folder's library, a new
# tests/unit/**/test_*.c becomes a test. Nobody edits this file to add either.
string(CONCAT tools_advice "Install it, or run tests/lib/deps, which gets it from conda-forge with micromamba. "
                           "Then run `. tests/lib/toolchain`, and configure again with `cmake --fresh`.")
if(CMAKE_VERSION VERSION_LESS 4.4)
    message(FATAL_ERROR "Flotilla needs CMake 4.4 or later, but this is ${CMAKE_VERSION}. ${tools_advice}")
endif()
cmake_minimum_required(VERSION 4.4)
file(STRINGS common/base/version.h FLOTILLA_VERSION REGEX "^#define FLOTILLA_VERSION ")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS common/base/version.h)
string(REGEX REPLACE ".*\"(.*)\"" "\\1" FLOTILLA_VERSION "${FLOTILLA_VERSION}")
string(REGEX MATCH "^[0-9.]+" version_number ${FLOTILLA_VERSION})
project(flotilla VERSION ${version_number} LANGUAGES C CXX
        DESCRIPTION "A durable replicated log that speaks the Kafka protocol")

include(CheckLinkerFlag)
include(CheckPIESupported)
include(GNUInstallDirs)
find_package(PkgConfig REQUIRED)
find_package(Python3 3.15 COMPONENTS Interpreter)
if(NOT Python3_FOUND)
    message(FATAL_ERROR "Flotilla needs Python 3.15 or later to generate code. ${tools_advice}")
endif()
set(oldest_GNU 16)
set(oldest_Clang 19) # the first with C23's constexpr and #embed
foreach(compiler CMAKE_C_COMPILER CMAKE_CXX_COMPILER)
    if(${compiler}_VERSION VERSION_LESS "${oldest_${${compiler}_ID}}")
        message(FATAL_ERROR "Flotilla needs GCC ${oldest_GNU} or later (or Clang ${oldest_Clang}), but ${${compiler}} "
                            "is version ${${compiler}_VERSION}. ${tools_advice}")
    endif()
endforeach()

option(FLOTILLA_WERROR "Warnings are errors" OFF)
option(FLOTILLA_TESTS "Build the tests and the examples" ON)
option(FLOTILLA_FUZZ "Build fuzz targets with libFuzzer (clang) instead of the replaying driver" OFF)
set(FLOTILLA_SANITIZE "" CACHE STRING "Sanitizers, as for -fsanitize= (address,undefined or thread)")
option(FLOTILLA_MUTANTS "Build in the mutations of tests/mutants/pairs, to prove that the tests detect them" OFF)
string(COMPARE EQUAL "${CMAKE_BUILD_TYPE}" "" has_no_build_type)
option(FLOTILLA_QUICK "Build sooner: little debug information, and no optimization outside the broker" ${has_no_build_type})

# ---------------------------------------------------------------------------------------------
# How everything is compiled
# ---------------------------------------------------------------------------------------------
set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF) # the two C++ wrappers use none
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
check_pie_supported(LANGUAGES C)

if(NOT CMAKE_BUILD_TYPE)
    set(CMAKE_BUILD_TYPE Release)
endif()
# Our ASSERT is always on and looks at no NDEBUG; -g so that a core of a release tells the story.
set(CMAKE_C_FLAGS_RELEASE "-O2 -g")
if(FLOTILLA_QUICK)
    set(CMAKE_C_FLAGS_RELEASE -O2)
endif()
# Tests need lines, not variables, which cost a quarter of the compiler's time. For a debugger: -DCMAKE_C_FLAGS=-g.
set(CMAKE_C_FLAGS_DEBUG "-O1 -fno-omit-frame-pointer")
string(PREPEND CMAKE_C_FLAGS "-g1 ")

include_directories(${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR}/gen)
add_compile_definitions(_GNU_SOURCE)
add_link_options(-Wl,--as-needed)
add_compile_options(-Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wpointer-arith
                    -Wvla -Wwrite-strings -Wundef -Wformat=2 -Wno-unused-parameter)
# uthash out of memory: as ASSERT, not exit(), which would run handlers in a process that is broken.
add_compile_options("-Duthash_fatal(message)=abort()")
if(FLOTILLA_WERROR)
    add_compile_options(-Werror)
endif()
if(FLOTILLA_MUTANTS)
    include(tests/mutants/mutants.cmake)
endif()
if(FLOTILLA_SANITIZE)
    add_compile_options(-fsanitize=${FLOTILLA_SANITIZE} -fno-sanitize-recover=all)
    add_link_options(-fsanitize=${FLOTILLA_SANITIZE})
else()
    add_compile_options(-fstack-protector-strong)
    add_link_options(-Wl,-z,relro,-z,now)
    if(CMAKE_BUILD_TYPE STREQUAL Release)
        add_compile_options(-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2)
    endif()
endif()
find_program(MOLD mold) # links several times faster
if(MOLD AND CMAKE_C_COMPILER_ID STREQUAL GNU AND NOT CMAKE_CROSSCOMPILING AND NOT FLOTILLA_SANITIZE MATCHES thread)
    check_linker_flag(C -fuse-ld=mold MOLD_WORKS) # that of Debian trixie cannot read GCC 16's linker scripts
    if(MOLD_WORKS)
        add_link_options(-fuse-ld=mold)
    endif()
endif()
if(FLOTILLA_FUZZ)
    if(NOT CMAKE_C_COMPILER_ID MATCHES Clang)
        message(FATAL_ERROR "FLOTILLA_FUZZ needs clang: cmake --preset fuzz")
    endif()
    add_compile_options(-fsanitize=fuzzer-no-link)
endif()

# ---------------------------------------------------------------------------------------------
# What comes from outside (tests/lib/deps installs it on Debian)
# ---------------------------------------------------------------------------------------------
include(configs/cmake/dependencies.cmake)

# RE2 and libprotobuf have only a C++ interface. Their wrappers are built like the libraries themselves,
# without our C warnings and sanitizers, and programs are still linked by the C compiler.
set(CMAKE_CXX_LINKER_PREFERENCE_PROPAGATES OFF)
add_library(re2_shim STATIC common/regex/re2_shim.cc)
set_target_properties(re2_shim PROPERTIES CXX_STANDARD 23
                      COMPILE_OPTIONS "-O2;-Wall;-fstack-protector-strong")
target_link_libraries(re2_shim PRIVATE ${RE2_LIBRARY})
file(GLOB protobuf_sources CONFIGURE_DEPENDS controller/decode/helper/*.cc)
add_library(protobuf_shim STATIC ${protobuf_sources})
# Most of the time for each file would go to libprotobuf's headers, so they are compiled as one.
set_target_properties(protobuf_shim PROPERTIES CXX_STANDARD 23 UNITY_BUILD ON
                      COMPILE_OPTIONS "-O1;-Wall;-fstack-protector-strong")
target_link_libraries(protobuf_shim PRIVATE ${PROTOBUF_TARGET})
if(FLOTILLA_QUICK) # libprotobuf itself does most of the work
    target_compile_options(protobuf_shim PRIVATE -O0)
endif()

# FLOTILLA_QUICK leaves the optimization of all that the broker links as it is.
function(build_quickly library folder)
    set(header ${PROJECT_SOURCE_DIR}/configs/cmake/precompiled.h)
    if(NOT FLOTILLA_QUICK)
        if(FLOTILLA_SANITIZE) # CI then notices a name that collides with that header
            target_compile_options(${library} PRIVATE --include=${header})
        endif()
        return()
    endif()
    # A precompiled header fits only one level of optimization, so each level's first library makes it.
    set(maker base)
    if(folder MATCHES "^controller" AND CMAKE_BUILD_TYPE STREQUAL Release)
        target_compile_options(${library} PRIVATE -O0 -Wp,-U_FORTIFY_SOURCE)
        set(maker controller_plan)
    endif()
    if(library STREQUAL maker)
        target_precompile_headers(${library} PRIVATE ${header})
    else()
        target_precompile_headers(${library} REUSE_FROM ${maker})
    endif()
endfunction()

# ---------------------------------------------------------------------------------------------
# flotilla_library(name DIR folder [ONLY regex] [NOT regex] [SOURCES ...] [LIBS ...])
#
# One folder, one static library. Files named main.c belong to executables. ONLY and NOT choose by
# path below the folder. A folder without sources makes an empty library that only passes LIBS on.
# ---------------------------------------------------------------------------------------------
function(flotilla_library name)
    cmake_parse_arguments(PARSE_ARGV 1 arg "" "DIR;ONLY;NOT" "SOURCES;LIBS")
    set(folder ${PROJECT_SOURCE_DIR}/${arg_DIR})
    file(GLOB sources CONFIGURE_DEPENDS RELATIVE ${folder} ${folder}/*.c)
    list(FILTER sources EXCLUDE REGEX "(^|/)main\\.c$")
    if(arg_ONLY)
        list(FILTER sources INCLUDE REGEX "${arg_ONLY}")
    endif()
    if(arg_NOT)
        list(FILTER sources EXCLUDE REGEX "${arg_NOT}")
    endif()
    list(TRANSFORM sources PREPEND ${folder}/)
    if(FLOTILLA_MUTANTS)
        use_mutated_copies(sources)
    endif()
    list(APPEND sources ${arg_SOURCES})
    if(sources)
        add_library(${name} STATIC ${sources})
        set_target_properties(${name} PROPERTIES OUTPUT_NAME flotilla_${name}
                              ARCHIVE_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)
        target_link_libraries(${name} PUBLIC ${arg_LIBS})
        set_property(GLOBAL APPEND PROPERTY FLOTILLA_LIBRARIES ${name})
        build_quickly(${name} ${arg_DIR})
    else()
        add_library(${name} INTERFACE)
        target_link_libraries(${name} INTERFACE ${arg_LIBS})
    endif()
endfunction()

# flotilla_program(name MAIN file LIBS ...): nothing while the file does not exist.
function(flotilla_program name)
    cmake_parse_arguments(PARSE_ARGV 1 arg "" "MAIN" "LIBS")
    if(EXISTS ${PROJECT_SOURCE_DIR}/${arg_MAIN})
        add_executable(${name} ${arg_MAIN})
        target_link_libraries(${name} PRIVATE ${arg_LIBS})
        set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
        install(TARGETS ${name} RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
    endif()
endfunction()

# ---------------------------------------------------------------------------------------------
# proto/generate.py: schemas -> C, into the build tree, included as "proto/gen/<name>.h"
# ---------------------------------------------------------------------------------------------
set(GENERATE ${PROJECT_SOURCE_DIR}/proto/generate.py)
file(GLOB_RECURSE schemas CONFIGURE_DEPENDS proto/schema/*.schema)
file(GLOB generate_parts CONFIGURE_DEPENDS proto/*.py)
set(generated)
if(EXISTS ${GENERATE} AND schemas)
    set(gen_dir ${PROJECT_BINARY_DIR}/gen/proto/gen)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${generate_parts})
    execute_process(COMMAND ${Python3_EXECUTABLE} -B ${GENERATE} --list-outputs --out ${gen_dir} ${schemas}
                    OUTPUT_VARIABLE generated OUTPUT_STRIP_TRAILING_WHITESPACE
                    COMMAND_ERROR_IS_FATAL ANY)
    string(REPLACE "\n" ";" generated "${generated}")
    add_custom_command(OUTPUT ${generated}
                       COMMAND ${Python3_EXECUTABLE} -B ${GENERATE} --out ${gen_dir} ${schemas}
                       DEPENDS ${generate_parts} ${schemas} proto/kafka_error.h
                       COMMENT "proto/schema -> C" VERBATIM)
endif()

# controller/cli/interface/*.commands -> the tables of the commands, and "controller/cli/gen/commands.h"
set(cli_gen ${PROJECT_BINARY_DIR}/gen/controller/cli/gen)
set(cli_generate ${PROJECT_SOURCE_DIR}/controller/cli/interface/generate_tables.py)
file(GLOB cli_interface CONFIGURE_DEPENDS controller/cli/interface/*.commands)
add_custom_command(OUTPUT ${cli_gen}/commands.h ${cli_gen}/commands.c ${cli_gen}/shared.c
                   COMMAND ${Python3_EXECUTABLE} -B ${cli_generate} ${cli_gen} ${cli_interface}
                   DEPENDS ${cli_generate} ${cli_interface}
                   COMMENT "controller/cli/interface -> C" VERBATIM)

# ---------------------------------------------------------------------------------------------
# Which way things may point. A library may include what stands in its LIBS, and nothing else.
# ---------------------------------------------------------------------------------------------
flotilla_library(base     DIR common/base SOURCES ${mutation_runtime}  LIBS PkgConfig::ISAL PkgConfig::CRYPTO ${UNISTRING_LIBRARY})
flotilla_library(compress DIR common/compress                          LIBS base PkgConfig::LZ4 PkgConfig::ZSTD PkgConfig::SNAPPY PkgConfig::ZLIB)
flotilla_library(config   DIR common/config                            LIBS base PkgConfig::YAML)
flotilla_library(filter   DIR common/filter                            LIBS base)
flotilla_library(proto    DIR proto SOURCES ${generated}               LIBS base)
flotilla_library(health   DIR common/health                            LIBS proto)
flotilla_library(regex    DIR common/regex                             LIBS re2_shim)
flotilla_library(env      DIR common/env     NOT ^env_uv               LIBS base)
flotilla_library(env_uv   DIR common/env     ONLY ^env_uv              LIBS env PkgConfig::UV)
flotilla_library(bridge   DIR common/bridge                            LIBS env_uv)
flotilla_library(net      DIR common/net     NOT ^http                 LIBS env proto)
flotilla_library(storage  DIR common/storage                           LIBS env proto compress)
flotilla_library(raft     DIR common/raft                              LIBS storage net PkgConfig::RAFT)
flotilla_library(identity DIR common/identity                          LIBS env proto)
flotilla_library(security DIR common/security                          LIBS config env proto PkgConfig::CRYPTO)
flotilla_library(activity DIR common/activity                          LIBS config health security)
flotilla_library(history  DIR common/history                           LIBS identity security storage)
flotilla_library(tls      DIR common/tls                               LIBS net security PkgConfig::SSL)
flotilla_library(net_http DIR common/net     ONLY ^http                LIBS env_uv net tls PkgConfig::MICROHTTPD PkgConfig::GNUTLS)
flotilla_library(cloud    DIR common/cloud                             LIBS env config curl_loader PkgConfig::CRYPTO PkgConfig::EXPAT PkgConfig::JANSSON)
flotilla_library(rpc      DIR common/rpc                               LIBS activity cloud identity net security)
flotilla_library(kafka_client DIR common/kafka_client                  LIBS rpc)
flotilla_library(curl_loader DIR common/curl                           LIBS base ${CMAKE_DL_LIBS})
flotilla_library(oauth    DIR common/oauth                             LIBS security tls curl_loader PkgConfig::CJOSE PkgConfig::JANSSON)
flotilla_library(remote   DIR common/remote                            LIBS env proto config storage)
flotilla_library(s3       DIR common/s3                                LIBS cloud remote tls)
flotilla_library(node     DIR common/node                              LIBS raft rpc config oauth remote health history)
flotilla_library(program  DIR common/program                           LIBS config env_uv identity net_http oauth s3 tls)

flotilla_library(broker_metadata       DIR broker/metadata       LIBS rpc storage config)
flotilla_library(broker_partition      DIR broker/partition      LIBS raft config security)
flotilla_library(broker_agent          DIR broker/agent          LIBS broker_metadata broker_partition node)
flotilla_library(broker_coordinator    DIR broker/coordinator    LIBS broker_partition broker_metadata)
flotilla_library(broker_forwarding     DIR broker/forwarding     LIBS broker_coordinator)
flotilla_library(broker_staging        DIR broker/staging        LIBS broker_forwarding broker_mirror)
flotilla_library(broker_mirror         DIR broker/mirror         LIBS broker_coordinator kafka_client)
flotilla_library(broker_tiering        DIR broker/tiering        LIBS broker_partition broker_metadata remote)
flotilla_library(broker_transactions   DIR broker/transactions   LIBS broker_coordinator broker_agent)
flotilla_library(broker_group_core     DIR broker/group/core     LIBS broker_partition regex)
flotilla_library(broker_group_classic  DIR broker/group/classic  LIBS broker_group_core)
flotilla_library(broker_group_consumer DIR broker/group/consumer LIBS broker_group_classic broker_metadata)
flotilla_library(broker_group_streams  DIR broker/group/streams  LIBS broker_group_consumer)
flotilla_library(broker_group_share    DIR broker/group/share    LIBS broker_group_core broker_metadata)
flotilla_library(broker_group          DIR broker/group          LIBS broker_group_streams broker_group_share broker_mirror health history)
flotilla_library(broker_lag            DIR broker/lag            LIBS broker_group)
flotilla_library(broker_recovery_point DIR broker/recovery_point LIBS broker_group broker_mirror broker_tiering)
flotilla_library(broker_share          DIR broker/share          LIBS broker_forwarding broker_group_core broker_sqs health)
flotilla_library(broker_gateway        DIR broker/gateway        LIBS broker_coordinator broker_agent)
flotilla_library(broker_rest           DIR broker/rest           LIBS broker_gateway PkgConfig::JANSSON)
flotilla_library(broker_sqs            DIR broker/sqs            LIBS broker_gateway filter PkgConfig::JANSSON)
flotilla_library(broker_context        DIR broker/context        LIBS broker_gateway broker_lag broker_share broker_staging broker_tiering broker_transactions broker_recovery_point)
flotilla_library(broker_handlers       DIR broker/handlers       LIBS broker_context)
flotilla_library(broker                DIR broker                LIBS broker_handlers)
flotilla_library(http_api_server       DIR broker/http           LIBS broker_rest broker_sqs net_http bridge)

flotilla_library(controller_plan       DIR controller/plan       LIBS proto)
flotilla_library(controller_inventory  DIR controller/inventory  LIBS security PkgConfig::JANSSON)
flotilla_library(controller_notify     DIR controller/notify     LIBS cloud health history)
flotilla_library(controller_state      DIR controller/state      LIBS controller_plan node PkgConfig::SQLITE)
flotilla_library(controller_bootstrap  DIR controller/bootstrap  LIBS controller_state config)
flotilla_library(controller_reconcile  DIR controller/reconcile  LIBS controller_state config)
flotilla_library(controller_registry   DIR controller/registry   LIBS controller_state decode)
flotilla_library(controller_schema_copy DIR controller/schema_copy LIBS controller_registry)
flotilla_library(controller_mirror     DIR controller/mirror     LIBS controller_inventory controller_reconcile controller_schema_copy kafka_client)
flotilla_library(controller_remote     DIR controller/remote     LIBS controller_state)
flotilla_library(controller_restore    DIR controller/restore    LIBS controller_reconcile controller_remote)
flotilla_library(controller_context    DIR controller/context    LIBS controller_bootstrap controller_mirror controller_restore)
flotilla_library(controller_recovery   DIR controller/recovery   LIBS controller_context)
flotilla_library(controller_api        DIR controller/api        LIBS controller_context controller_notify filter)
flotilla_library(controller            DIR controller            LIBS controller_api controller_recovery)
flotilla_library(decode                DIR controller/decode     LIBS proto config env curl_loader PkgConfig::JANSSON)
flotilla_library(decode_helper         DIR controller/decode/helper LIBS protobuf_shim decode regex PkgConfig::CRYPTO PkgConfig::PCRE2)

flotilla_library(cli_format      DIR controller/cli/format               LIBS storage rpc tls config PkgConfig::JANSSON PkgConfig::SMARTCOLS)
flotilla_library(cli_arguments   DIR controller/cli/arguments SOURCES ${cli_gen}/shared.c LIBS cli_format)
flotilla_library(cli_files       DIR controller/cli/files                LIBS cli_format)
flotilla_library(cli_record_text DIR controller/cli/records              LIBS cli_format)
flotilla_library(cli_views       DIR controller/cli/views                LIBS cli_format remote health)
flotilla_library(dev             DIR controller/cli/dev                  LIBS config)
flotilla_library(cli_client      DIR controller/cli/client               LIBS cli_arguments cli_files cli_record_text cli_views decode kafka_client)
flotilla_library(cli_local       DIR controller/cli/commands/local       LIBS cli_client dev)
flotilla_library(cli_security    DIR controller/cli/commands/security    LIBS cli_client)
flotilla_library(cli_records     DIR controller/cli/commands/records     LIBS cli_client regex)
flotilla_library(cli_transaction DIR controller/cli/commands/transaction LIBS cli_client)
flotilla_library(cli_operations  DIR controller/cli/commands/operations  LIBS cli_client)
flotilla_library(cli_topic       DIR controller/cli/commands/topic       LIBS cli_operations cli_records)
flotilla_library(cli_cluster     DIR controller/cli/commands/cluster     LIBS cli_topic cli_security controller_notify)
flotilla_library(cli_group       DIR controller/cli/commands/group       LIBS cli_topic)
flotilla_library(cli_queues      DIR controller/cli/commands/queues      LIBS cli_group cli_records)
flotilla_library(cli_mirror      DIR controller/cli/commands/mirror      LIBS cli_group cli_records cli_security controller_inventory)
flotilla_library(cli_remote      DIR controller/cli/commands/remote      LIBS cli_client)
flotilla_library(cli_schema      DIR controller/cli/commands/schema      LIBS cli_client)
flotilla_library(cli_cluster_file DIR controller/cli/commands/cluster_file LIBS cli_mirror cli_queues cli_schema cli_cluster filter)
flotilla_library(cli             DIR controller/cli SOURCES ${cli_gen}/commands.c LIBS cli_cluster cli_cluster_file cli_local cli_mirror cli_queues cli_remote cli_schema cli_security cli_transaction)

if(FLOTILLA_QUICK) # the generated files are many and small, and their names cannot collide
    file(GLOB proto_by_hand proto/*.c)
    set_source_files_properties(${proto_by_hand} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
    set_target_properties(proto PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 16)
endif()

set(install_script controller/cli/commands/cluster/install.sh)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${install_script})
file(READ ${install_script} install_script_bytes HEX)
string(REGEX REPLACE ".." "0x\\0," install_script_bytes ${install_script_bytes})
file(CONFIGURE OUTPUT gen/install_script.c CONTENT "const char deployment_install_script[] = { ${install_script_bytes} 0 };\n")
target_sources(cli_cluster PRIVATE ${PROJECT_BINARY_DIR}/gen/install_script.c)

set(console_dir ${PROJECT_SOURCE_DIR}/controller/console)
set(console_assets ${PROJECT_BINARY_DIR}/gen/console_assets.c)
file(GLOB_RECURSE console_web CONFIGURE_DEPENDS ${console_dir}/web/*)
add_custom_command(OUTPUT ${console_assets}
                   COMMAND ${Python3_EXECUTABLE} -B ${console_dir}/embed.py ${console_dir}/web ${console_assets}
                   DEPENDS ${console_dir}/embed.py ${console_web}
                   COMMENT "controller/console/web -> C" VERBATIM)
flotilla_library(console DIR controller/console SOURCES ${console_assets} LIBS controller_api cli net_http bridge)
flotilla_library(registry_http DIR controller/registry/http LIBS console controller_api net_http bridge)

flotilla_program(flotilla-broker     MAIN broker/main.c         LIBS broker http_api_server program)
flotilla_program(flotilla-controller MAIN controller/main.c     LIBS controller console registry_http program)
flotilla_program(flotilla            MAIN controller/cli/main.c LIBS cli env_uv)
flotilla_program(flotilla-schema-helper MAIN controller/decode/helper/main.c LIBS decode_helper)
add_dependencies(flotilla flotilla-schema-helper) # which it starts, as the controller does
add_custom_target(programs)
add_dependencies(programs flotilla flotilla-broker flotilla-controller)

include(configs/package/package.cmake)

if(FLOTILLA_TESTS)
    enable_testing()
    add_subdirectory(tests)
endif()

# ---------------------------------------------------------------------------------------------
# cmake --build --preset release --target format
# ---------------------------------------------------------------------------------------------
file(GLOB_RECURSE our_files CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR}
     proto/*.[ch] common/*.[ch] broker/*.[ch] controller/*.[ch] examples/*.[ch] tests/*.[ch])
find_program(CLANG_FORMAT clang-format-19) # pinned: every version formats a little differently
if(CLANG_FORMAT AND our_files)
    add_custom_target(format COMMAND ${CLANG_FORMAT} -i ${our_files}
                      WORKING_DIRECTORY ${PROJECT_SOURCE_DIR} VERBATIM)
endif()
