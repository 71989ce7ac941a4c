# What is installed beside the programs, and the packages:
#
#   cmake --install build/release     the programs, man pages, shell completion, the manual and examples
#   cpack --preset release            a .deb and a .tar.gz in build/release/packages
#   configs/package/build-tarball     all steps for a .tar.gz that runs on glibc 2.34
#
# The components "deb" and "tarball" hold what only that package has.
set(here ${CMAKE_CURRENT_LIST_DIR})
set(private_libraries lib/flotilla)

# Only the programs link the commit, so a new commit compiles one file and links four.
set(FLOTILLA_COMMIT "" CACHE STRING "The commit of the sources, if neither git nor the archive names it")
set(generated_dir ${PROJECT_BINARY_DIR}/gen)
add_custom_target(find_commit
                  COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} -DOUTPUT=${generated_dir}
                          -DGIVEN=${FLOTILLA_COMMIT} -P ${here}/find_commit.cmake
                  BYPRODUCTS ${generated_dir}/commit.c ${generated_dir}/commit.cmake
                  COMMENT "Looking up the commit" VERBATIM)
add_library(commit OBJECT ${generated_dir}/commit.c)

# DT_RPATH, unlike DT_RUNPATH, also applies to the libraries that the carried libraries need.
foreach(program flotilla flotilla-broker flotilla-controller flotilla-schema-helper)
    target_link_libraries(${program} PRIVATE commit)
    set_target_properties(${program} PROPERTIES INSTALL_RPATH "$ORIGIN/../${private_libraries}")
    target_link_options(${program} PRIVATE -Wl,--disable-new-dtags)
endforeach()

# The man pages come from --help, so they are written when the programs are installed.
install(CODE "execute_process(COMMAND \"${Python3_EXECUTABLE}\" -B \"${here}/man_pages.py\"
              \"${PROJECT_BINARY_DIR}/bin\" \"${PROJECT_BINARY_DIR}/man\" COMMAND_ERROR_IS_FATAL ANY)")
file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/man/man1 ${PROJECT_BINARY_DIR}/man/man8)
install(DIRECTORY ${PROJECT_BINARY_DIR}/man/ TYPE MAN)
install(FILES configs/completion/flotilla.bash DESTINATION share/bash-completion/completions RENAME flotilla)
install(FILES configs/completion/flotilla.fish DESTINATION share/fish/vendor_completions.d)
install(FILES configs/completion/_flotilla DESTINATION share/zsh/site-functions)
install(CODE "execute_process(COMMAND \"${Python3_EXECUTABLE}\" -B \"${here}/assemble_manual.py\"
              \"${PROJECT_SOURCE_DIR}\" \"${PROJECT_BINARY_DIR}/manual\" COMMAND_ERROR_IS_FATAL ANY)")
install(DIRECTORY ${PROJECT_BINARY_DIR}/manual/ TYPE DOC USE_SOURCE_PERMISSIONS)
install(FILES LICENSE TYPE DOC RENAME copyright)

# Installs the shared libraries of the programs whose file names match `wanted`, with their licences.
# Further arguments are libraries that the programs load at run time.
function(carry_libraries component wanted)
    install(CODE "set(wanted [[${wanted}]])
                  set(loaded_libraries [[${ARGN}]])
                  set(programs \"$<TARGET_FILE:flotilla>;$<TARGET_FILE:flotilla-broker>;$<TARGET_FILE:flotilla-controller>\")
                  list(APPEND programs \"$<TARGET_FILE:flotilla-schema-helper>\")
                  set(private_libraries ${private_libraries})
                  set(compiler \"${CMAKE_C_COMPILER}\")
                  set(build_directory \"${PROJECT_BINARY_DIR}/gen\")
                  include(\"${here}/carry_libraries.cmake\")"
            COMPONENT ${component} EXCLUDE_FROM_ALL)
endfunction()

# A process has one copy of each library. The system's libcurl would get the tarball's OpenSSL, GnuTLS and
# zlib, which may be older than those it needs, so the tarball has its own libcurl.
find_library(CURL_LOADED NAMES libcurl.so.4 HINTS ${CURL_LIBRARY_DIRS} REQUIRED)
carry_libraries(tarball "." ${CURL_LOADED})
# Only libraft 0.22 is safe to use, and bookworm has it only in its backports.
carry_libraries(deb "^libraft")
install(FILES ${here}/flotilla-broker.service ${here}/flotilla-broker@.service ${here}/flotilla-controller.service
        DESTINATION lib/systemd/system COMPONENT deb EXCLUDE_FROM_ALL)
install(FILES ${here}/broker.yaml ${here}/controller.yaml DESTINATION /etc/flotilla COMPONENT deb EXCLUDE_FROM_ALL)
# Debian's zsh looks here, and not in share/zsh/site-functions.
install(FILES configs/completion/_flotilla DESTINATION share/zsh/vendor-completions COMPONENT deb EXCLUDE_FROM_ALL)

set(CPACK_GENERATOR DEB TGZ)
set(CPACK_PROJECT_CONFIG_FILE ${here}/per_generator.cmake)
set(CPACK_PACKAGE_DIRECTORY ${PROJECT_BINARY_DIR}/packages)
set(CPACK_FLOTILLA_VERSION ${FLOTILLA_VERSION})
set(CPACK_FLOTILLA_PROCESSOR ${CMAKE_SYSTEM_PROCESSOR})
set(CPACK_PACKAGE_CONTACT "Flotilla project" CACHE STRING "The Maintainer field of the .deb")
set(CPACK_STRIP_FILES ON)
set(CPACK_FLOTILLA_QUICK ${FLOTILLA_QUICK})
set(CPACK_FLOTILLA_BUILD_DIRECTORY ${PROJECT_BINARY_DIR})
set(CPACK_INSTALL_DEFAULT_DIRECTORY_PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE
                                                WORLD_READ WORLD_EXECUTE)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION database)
set(CPACK_DEBIAN_PACKAGE_DESCRIPTION "It contains the broker, the controller and the flotilla command.")
set(CPACK_DEBIAN_PACKAGE_DEPENDS passwd)
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS "libcurl4, ca-certificates") # for a bucket, a JWKS URL or a schema registry
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA ${here}/postinst ${here}/prerm ${here}/conffiles)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_COMPRESSION_TYPE xz)
include(CPack)
