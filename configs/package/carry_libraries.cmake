# Runs at install time; see carry_libraries in package.cmake. glibc always comes from the system.
# So do libstdc++ and libgcc_s: Debian's need a newer glibc than the programs do.
file(GET_RUNTIME_DEPENDENCIES EXECUTABLES ${programs} LIBRARIES ${loaded_libraries}
     RESOLVED_DEPENDENCIES_VAR libraries PRE_EXCLUDE_REGEXES "^ld-linux" "^lib(c|m|dl|rt|pthread|resolv)\\.so"
                                                             "^lib(stdc\\+\\+|gcc_s)\\.so")
execute_process(COMMAND getconf GNU_LIBC_VERSION OUTPUT_VARIABLE glibc COMMAND_ERROR_IS_FATAL ANY)
foreach(library ${libraries} ${loaded_libraries})
    get_filename_component(name ${library} NAME)
    if(NOT name MATCHES "${wanted}")
        continue()
    endif()
    file(REAL_PATH ${library} real_file)
    set(carried ${real_file})
    # See expat_random.c. With a later glibc than bookworm's, most other files need that glibc too.
    if(name MATCHES "^libexpat\\.so" AND glibc MATCHES "^glibc 2\\.36")
        set(carried ${build_directory}/${name})
        execute_process(COMMAND ${compiler} -O2 -fPIC -shared -s -o ${carried} ${CMAKE_CURRENT_LIST_DIR}/expat_random.c
                                -Wl,-soname,${name},-z,defs,-z,relro,-z,now
                                -Wl,--whole-archive -l:libexpat.a -Wl,--no-whole-archive
                        COMMAND_ERROR_IS_FATAL ANY)
    endif()
    file(INSTALL ${carried} DESTINATION "${CMAKE_INSTALL_PREFIX}/${private_libraries}" RENAME ${name})

    get_filename_component(real_name ${real_file} NAME)
    execute_process(COMMAND dpkg-query --search */${real_name} OUTPUT_VARIABLE owner COMMAND_ERROR_IS_FATAL ANY)
    string(REGEX MATCH "^[^:]+" package "${owner}")
    file(REAL_PATH /usr/share/doc/${package}/copyright licence)
    file(INSTALL ${licence} DESTINATION "${CMAKE_INSTALL_PREFIX}/share/doc/flotilla/licences" RENAME ${package})
endforeach()
