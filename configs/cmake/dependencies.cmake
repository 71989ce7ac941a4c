# Finds the libraries that Flotilla needs, and reports all that are missing or unsuitable at once.
# tests/lib/deps installs them on Debian. The comment beside a version names what older ones lack.
include(CheckSymbolExists)
set(unusable_libraries "")

# report_unusable(what debian_package found [advice])
macro(report_unusable what debian_package found)
    string(APPEND unusable_libraries "  ${what}: ${found} (Debian package: ${debian_package})\n")
    foreach(advice ${ARGN})
        string(APPEND unusable_libraries "      ${advice}\n")
    endforeach()
endmacro()

# require_module(PREFIX module debian_package [advice...]) defines the target PkgConfig::PREFIX.
# `module` is a name for pkg-config, with an optional version.
macro(require_module prefix module debian_package)
    pkg_check_modules(${prefix} IMPORTED_TARGET ${module})
    if(NOT ${prefix}_FOUND)
        string(REGEX MATCH "^[^>=]+" module_name ${module})
        execute_process(COMMAND ${PKG_CONFIG_EXECUTABLE} --modversion ${module_name} ERROR_QUIET
                        OUTPUT_VARIABLE module_version OUTPUT_STRIP_TRAILING_WHITESPACE)
        if(module_version)
            report_unusable(${module} ${debian_package} "found version ${module_version}" ${ARGN})
        else()
            report_unusable(${module} ${debian_package} "not found" ${ARGN})
        endif()
    endif()
endmacro()

set(CMAKE_REQUIRED_DEFINITIONS -D_GNU_SOURCE)
check_symbol_exists(posix_spawn_file_actions_addclosefrom_np spawn.h HAS_GLIBC_2_34)
unset(CMAKE_REQUIRED_DEFINITIONS)
if(NOT HAS_GLIBC_2_34)
    unset(HAS_GLIBC_2_34 CACHE)
    report_unusable(glibc>=2.34 libc6-dev "the C library lacks posix_spawn_file_actions_addclosefrom_np")
endif()

# common/raft/guard.c asserts this version.
require_module(RAFT raft=0.22.1 libraft-dev
    "Flotilla follows the raft_step interface and the memory ownership rules of exactly this"
    "version, and libraft 0.15 loses acknowledged records."
    "Debian trixie and bookworm-backports have it. Elsewhere, build the tag v0.22.1 of"
    "https://github.com/cowsql/raft and add its lib/pkgconfig directory to PKG_CONFIG_PATH.")
require_module(UV         libuv>=1.19           libuv1-dev)           # uv_handle_type_name
require_module(ISAL       libisal               libisal-dev)
require_module(YAML       yaml-0.1              libyaml-dev)
require_module(SQLITE     sqlite3>=3.37         libsqlite3-dev)       # STRICT tables
require_module(MICROHTTPD libmicrohttpd>=0.9.71 libmicrohttpd-dev)    # enum MHD_Result
require_module(GNUTLS     gnutls                libgnutls28-dev)      # which libmicrohttpd uses
require_module(JANSSON    jansson>=2.14         libjansson-dev)       # json_object_getn
require_module(SMARTCOLS  smartcols>=2.31       libsmartcols-dev)     # scols_table_enable_noencoding
require_module(LZ4        liblz4                liblz4-dev)
require_module(ZSTD       libzstd>=1.4          libzstd-dev)          # ZSTD_compress2
require_module(SNAPPY     snappy                libsnappy-dev)
require_module(ZLIB       zlib                  zlib1g-dev)
require_module(PCRE2      libpcre2-8>=10.33     libpcre2-dev)         # PCRE2_EXTRA_ALT_BSUX
require_module(CRYPTO     libcrypto>=3.0        libssl-dev)           # openssl/core_names.h
require_module(SSL        libssl>=3.0           libssl-dev)
require_module(CJOSE      cjose>=0.6            libcjose-dev)         # cjose_jwk_import_json
require_module(EXPAT      expat                 libexpat1-dev)
# Only libcurl's headers are used here: common/curl loads it when needed.
require_module(CURL       libcurl>=7.85         libcurl4-openssl-dev) # CURLOPT_PROTOCOLS_STR
if(FLOTILLA_TESTS)
    require_module(CMOCKA cmocka libcmocka-dev "Only the tests need it, and -DFLOTILLA_TESTS=OFF leaves them out.")
endif()

find_path(UTHASH_INCLUDE_DIR uthash.h)
if(UTHASH_INCLUDE_DIR)
    include_directories(SYSTEM ${UTHASH_INCLUDE_DIR})
else()
    report_unusable(uthash.h uthash-dev "not found")
endif()

# It has no file for pkg-config.
find_path(UNISTRING_INCLUDE_DIR unistr.h)
find_library(UNISTRING_LIBRARY unistring)
if(NOT UNISTRING_INCLUDE_DIR OR NOT UNISTRING_LIBRARY)
    report_unusable(unistring libunistring-dev "not found")
endif()

# Not through pkg-config, which needs seconds for each query where RE2 depends on Abseil.
find_library(RE2_LIBRARY re2)
if(NOT RE2_LIBRARY)
    report_unusable(re2 libre2-dev "not found")
endif()

# Only flotilla-schema-helper uses libprotobuf. The versions that depend on Abseil have a CMake package,
# which avoids pkg-config too. A conda environment that is merely on the PATH is not searched.
find_package(protobuf CONFIG QUIET NO_SYSTEM_ENVIRONMENT_PATH)
if(protobuf_FOUND AND TARGET absl::strings)
    message(STATUS "Found protobuf, version ${protobuf_VERSION}")
    set(PROTOBUF_TARGET protobuf::libprotobuf)
else()
    require_module(PROTOBUF protobuf>=3.12 libprotobuf-dev) # optional fields in proto3
    set(PROTOBUF_TARGET PkgConfig::PROTOBUF)
    find_path(PROTOBUF_PARSER_INCLUDE_DIR google/protobuf/compiler/parser.h HINTS ${PROTOBUF_INCLUDEDIR})
    if(NOT PROTOBUF_PARSER_INCLUDE_DIR)
        report_unusable(google/protobuf/compiler/parser.h libprotoc-dev "not found")
    endif()
endif()

if(unusable_libraries)
    message(FATAL_ERROR "Flotilla needs these libraries, which are missing or have an unsuitable version:\n"
                        "${unusable_libraries}"
                        "On Debian bookworm or trixie, run tests/lib/deps to install them. On another system, "
                        "install their development packages, or build in a container: docker build -t flotilla .")
endif()
