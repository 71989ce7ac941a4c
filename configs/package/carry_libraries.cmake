# Runs at install time; see carry_libraries in package.cmake. glibc always comes from the system.
file(GET_RUNTIME_DEPENDENCIES EXECUTABLES ${programs} LIBRARIES ${loaded_libraries}
     RESOLVED_DEPENDENCIES_VAR libraries PRE_EXCLUDE_REGEXES "^ld-linux" "^lib(c|m|dl|rt|pthread|resolv)\\.so")
foreach(library ${libraries} ${loaded_libraries})
    get_filename_component(name ${library} NAME)
    if(NOT name MATCHES "${wanted}")
        continue()
    endif()
    file(REAL_PATH ${library} real_file)
    file(INSTALL ${real_file} DESTINATION "${CMAKE_INSTALL_PREFIX}/${private_libraries}" RENAME ${name})

    get_filename_component(real_name ${real_file} NAME)
    execute_process(COMMAND dpkg-query --search */${real_name} OUTPUT_VARIABLE owner COMMAND_ERROR_IS_FATAL ANY)
    string(REGEX MATCH "^[^:]+" package "${owner}")
    file(REAL_PATH /usr/share/doc/${package}/copyright licence)
    file(INSTALL ${licence} DESTINATION "${CMAKE_INSTALL_PREFIX}/share/doc/flotilla/licences" RENAME ${package})
endforeach()
