# The mutants build compiles a mutated copy in place of each source file that has pairs in pairs/.
set(pairs_tool ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_LIST_DIR}/pairs.py)
file(GLOB pairs_files CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/pairs/*.txt)
list(APPEND pairs_files ${CMAKE_CURRENT_LIST_DIR}/pairs.py)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${pairs_files})

set(mutated_dir ${PROJECT_BINARY_DIR}/gen/mutated)
set(mutation_runtime ${CMAKE_CURRENT_LIST_DIR}/mutation.c ${mutated_dir}/mutation_list.h)
execute_process(COMMAND ${pairs_tool} sources OUTPUT_VARIABLE mutated_sources
                OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
string(REPLACE "\n" ";" mutated_sources "${mutated_sources}")
list(TRANSFORM mutated_sources PREPEND ${mutated_dir}/ OUTPUT_VARIABLE mutated_copies)
add_custom_command(OUTPUT ${mutated_dir}/mutation_list.h ${mutated_copies}
                   COMMAND ${pairs_tool} write ${mutated_dir}
                   DEPENDS ${mutated_sources} ${pairs_files} COMMENT "tests/mutants/pairs -> C" VERBATIM)

# Replaces each source in the named list that has mutations with its mutated copy.
function(use_mutated_copies list_name)
    set(result)
    foreach(source ${${list_name}})
        file(RELATIVE_PATH name ${PROJECT_SOURCE_DIR} ${source})
        if(name IN_LIST mutated_sources)
            set(source ${mutated_dir}/${name})
        endif()
        list(APPEND result ${source})
    endforeach()
    set(${list_name} ${result} PARENT_SCOPE)
endfunction()
