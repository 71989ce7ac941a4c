# cpack runs this before it archives the tarball. It compares the symbol versions that the files need
# from the system with those of glibc 2.34 and GCC 11, which RHEL 9, Amazon Linux 2023 and Ubuntu 22.04 have.
# A newer one is a warning, or an error with -D CPACK_FLOTILLA_PORTABLE=ON.
set(newest_GLIBC 2.34)
set(newest_GLIBCXX 3.4.29)
set(newest_CXXABI 1.3.13)
set(newest_GCC 11.0)

file(GLOB files RELATIVE ${CPACK_TEMPORARY_DIRECTORY}
     ${CPACK_TEMPORARY_DIRECTORY}/bin/* ${CPACK_TEMPORARY_DIRECTORY}/lib/flotilla/*)
if(NOT files)
    message(FATAL_ERROR "Cannot check the tarball's symbol versions: ${CPACK_TEMPORARY_DIRECTORY} has no programs.")
endif()
set(too_new "")
foreach(file ${files})
    execute_process(COMMAND ${CMAKE_COMMAND} -E env LC_ALL=C readelf --version-info ${CPACK_TEMPORARY_DIRECTORY}/${file}
                    OUTPUT_VARIABLE listing COMMAND_ERROR_IS_FATAL ANY)
    string(REGEX MATCHALL "Name: (GLIBC|GLIBCXX|CXXABI|GCC)_[^ ]+" needs "${listing}")
    foreach(need ${needs})
        string(REGEX MATCH "([A-Z]+)_(.*)" need ${need})
        set(newest ${newest_${CMAKE_MATCH_1}})
        set(needed ${CMAKE_MATCH_2})
        # Versions without a number, such as GLIBC_ABI_DT_RELR, are recent or private.
        if(NOT needed MATCHES "^[0-9]" OR needed VERSION_GREATER newest)
            string(APPEND too_new "  ${file} needs ${need}\n")
        endif()
    endforeach()
endforeach()

string(CONCAT problem "This tarball does not run on glibc ${newest_GLIBC}, only on systems with these versions:\n"
                      "${too_new}For a tarball that does, run configs/package/build-tarball on Debian bookworm.")
if(NOT too_new)
    message(NOTICE "The tarball needs glibc ${newest_GLIBC} and the libstdc++ of GCC 11, or later ones.")
elseif(CPACK_FLOTILLA_PORTABLE)
    message(FATAL_ERROR "${problem}")
else()
    message(WARNING "${problem}")
endif()
