/* The version and the commit of this build. CMakeLists.txt reads the version from here. */
#ifndef FLOTILLA_BASE_VERSION_H
#define FLOTILLA_BASE_VERSION_H

#define FLOTILLA_VERSION "0.8.0"

/* Eight hexadecimal digits, followed by ".dirty" if tracked sources had changes; or "unknown". */
const char *version_commit(void);

#endif
