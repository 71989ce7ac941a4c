/* Lets the tests, which are written for cmocka 1, compile with cmocka 2. That version deprecates
 * assertions that they use, and defines a macro with the name of several of their helpers. */
#define CMOCKA_DISABLE_DEPRECATION_WARNINGS
#include_next <cmocka.h>
#undef stop
