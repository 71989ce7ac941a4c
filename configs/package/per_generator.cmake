# cpack reads this file once for each package. It selects its install components and names it.
if(CPACK_FLOTILLA_QUICK)
    message(FATAL_ERROR "This is a quick build, which is not fully optimized. "
                        "For packages, first run: cmake --preset release && cmake --build --preset release")
endif()
if(CPACK_GENERATOR STREQUAL DEB)
    set(own_component deb)
else()
    set(own_component tarball)
    set(CPACK_PRE_BUILD_SCRIPTS ${CMAKE_CURRENT_LIST_DIR}/check_symbol_versions.cmake)
endif()
set(CPACK_INSTALL_CMAKE_PROJECTS ${CPACK_FLOTILLA_BUILD_DIRECTORY} flotilla Unspecified /
                                 ${CPACK_FLOTILLA_BUILD_DIRECTORY} flotilla ${own_component} /)

# A development version sorts before its release, and by the time of its commit among its own kind:
# 0.3.0~dev+20270131120000.1a2b3c4d. Without a commit time, it is the time of packaging.
include(${CPACK_FLOTILLA_BUILD_DIRECTORY}/gen/commit.cmake)
set(version ${CPACK_FLOTILLA_VERSION})
set(CPACK_DEBIAN_PACKAGE_VERSION ${version})
if(version MATCHES "-")
    if(commit_seconds)
        set(ENV{SOURCE_DATE_EPOCH} ${commit_seconds})
    endif()
    string(TIMESTAMP time "%Y%m%d%H%M%S" UTC)
    string(REPLACE "-" "~" CPACK_DEBIAN_PACKAGE_VERSION "${version}+${time}.${commit}")
    string(APPEND version +${commit})
endif()
set(CPACK_PACKAGE_FILE_NAME flotilla-${version}-linux-${CPACK_FLOTILLA_PROCESSOR})
string(APPEND CPACK_DEBIAN_PACKAGE_DESCRIPTION "\nIt was built from commit ${commit}.")
