/* What most sources include. A build with FLOTILLA_QUICK parses it once and gives it to every source,
 * which saves a tenth of the compiler's time. No source includes it. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/env/env.h"
#include "proto/dump.h"
#include "proto/wire.h"
