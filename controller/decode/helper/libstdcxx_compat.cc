// Lets the helper run with the libstdc++ of GCC 11, which the oldest supported systems have. The
// headers of GCC 13 and later refer to two functions that it lacks, so they are defined here.
#include <string>

#if defined(_GLIBCXX_RELEASE) && _GLIBCXX_RELEASE >= 13
template void std::string::_M_replace_cold(char *, size_t, const char *, size_t, size_t);

// <iostream> names this function only to demand a library that initializes std::cout by itself.
// The helper uses no standard stream, and libprotobuf initializes those that it uses.
namespace std {
void ios_base_library_init() {}
}
#endif
