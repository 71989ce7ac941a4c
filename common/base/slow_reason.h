/* Why a broker is much slower than its peers. The values are sent in BrokerHeartbeat and
 * ClusterStatus, and the names appear in metrics and JSON. */
#ifndef FLOTILLA_BASE_SLOW_REASON_H
#define FLOTILLA_BASE_SLOW_REASON_H

enum slow_reason { SLOW_NONE, SLOW_CPU, SLOW_DISK, SLOW_NETWORK, SLOW_REASONS };

/* Both accept the values of later releases. */
static inline const char *slow_reason_name(unsigned reason)
{
    switch (reason) {
    case SLOW_CPU: return "cpu";
    case SLOW_DISK: return "disk";
    case SLOW_NETWORK: return "network";
    default: return "unknown";
    }
}

static inline const char *slow_reason_text(unsigned reason)
{
    switch (reason) {
    case SLOW_CPU: return "its process stalls or is short of CPU time";
    case SLOW_DISK: return "its disk is slow to sync";
    case SLOW_NETWORK: return "its network link is slow";
    default: return "see its log";
    }
}

#endif
