/* The version of this build. CMakeLists.txt reads it from here for the packages. */
#ifndef FLOTILLA_BASE_VERSION_H
#define FLOTILLA_BASE_VERSION_H

#define FLOTILLA_VERSION "0.3.0-dev"

#endif
