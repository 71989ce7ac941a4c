/* duration_of is in common/base/time_text.h. */
#include "common/base/time_text.h"
