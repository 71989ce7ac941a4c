# cpack reads this file once for each package. It selects the install components of that package.
if(CPACK_GENERATOR STREQUAL DEB)
    set(own_component deb)
else()
    set(own_component tarball)
endif()
set(CPACK_INSTALL_CMAKE_PROJECTS ${CPACK_FLOTILLA_BUILD_DIRECTORY} flotilla Unspecified /
                                 ${CPACK_FLOTILLA_BUILD_DIRECTORY} flotilla ${own_component} /)
