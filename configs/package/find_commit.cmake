# Runs in every build, and writes OUTPUT/commit.c for the programs and OUTPUT/commit.cmake for cpack.
# It leaves both untouched while the commit stays the same.
#
#   cmake -DSOURCE=DIRECTORY -DOUTPUT=DIRECTORY [-DGIVEN=COMMIT] -P find_commit.cmake
#
# The commit is the given one, or git's, or the one that `git archive` wrote into archived-commit.
cmake_minimum_required(VERSION 4.4)

if(NOT "${GIVEN}" STREQUAL "")
    if(NOT GIVEN MATCHES "^[0-9a-f]+$")
        message(FATAL_ERROR "FLOTILLA_COMMIT must be a commit hash, not '${GIVEN}'")
    endif()
    set(found ${GIVEN})
elseif(EXISTS ${SOURCE}/.git) # an archive may have been unpacked inside another repository
    set(git git --no-optional-locks -C ${SOURCE})
    execute_process(COMMAND ${git} log -1 --no-show-signature "--format=%H %ct" OUTPUT_VARIABLE found ERROR_QUIET)
    # A long test saves its result while others run. The next build must not link their programs again.
    execute_process(COMMAND ${git} status --porcelain --untracked-files=no --
                            . :!*.md :!docs/charts :!tests/results :!tests/fuzz/corpus
                    OUTPUT_VARIABLE changes ERROR_QUIET)
else()
    file(READ ${SOURCE}/configs/package/archived-commit found)
endif()

set(commit unknown)
if(found MATCHES "^([0-9a-f]+) ?([0-9]*)")
    string(SUBSTRING ${CMAKE_MATCH_1} 0 8 commit)
    set(commit_seconds ${CMAKE_MATCH_2})
    if(changes)
        string(APPEND commit .dirty)
    endif()
endif()

file(CONFIGURE OUTPUT ${OUTPUT}/commit.c CONTENT [[
#include "common/base/version.h"

const char *version_commit(void)
{
    return "@commit@";
}
]] @ONLY)
file(CONFIGURE OUTPUT ${OUTPUT}/commit.cmake CONTENT [[
set(commit @commit@)
set(commit_seconds @commit_seconds@)
]] @ONLY)
