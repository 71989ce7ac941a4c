# Cross-compiles for arm64 with Clang, because Debian's cross GCC is too old. The libraries are in arm64-sysroot
# beside the build directory, where tests/parts/61-arm64 has tests/arm64/sysroot unpack them.
# ctest runs under qemu-user.
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
set(CMAKE_C_COMPILER clang-22)
set(CMAKE_CXX_COMPILER clang++-22)
foreach(language C CXX)
    set(CMAKE_${language}_COMPILER_TARGET aarch64-linux-gnu)
    set(CMAKE_${language}_COMPILER_EXTERNAL_TOOLCHAIN /usr) # libgcc and libstdc++ of that GCC
endforeach()

# CMake reads this file again for its compiler checks, which have other build directories.
get_filename_component(FLOTILLA_SYSROOT ${CMAKE_BINARY_DIR}/../arm64-sysroot ABSOLUTE CACHE)
list(APPEND CMAKE_TRY_COMPILE_PLATFORM_VARIABLES FLOTILLA_SYSROOT)
set(CMAKE_SYSROOT ${FLOTILLA_SYSROOT})
# Debian's cross toolchain has an older copy of libc's headers. All of them must come from the
# sysroot, because updates of libc change the layout of types such as pthread_cond_t.
set(CMAKE_C_FLAGS_INIT
    "-isystem ${CMAKE_SYSROOT}/usr/include/aarch64-linux-gnu -isystem ${CMAKE_SYSROOT}/usr/include")
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(ENV{PKG_CONFIG_SYSROOT_DIR} ${CMAKE_SYSROOT})
set(ENV{PKG_CONFIG_LIBDIR} ${CMAKE_SYSROOT}/usr/lib/aarch64-linux-gnu/pkgconfig)

set(CMAKE_CROSSCOMPILING_EMULATOR qemu-aarch64 -L ${CMAKE_SYSROOT})
