#include "broker/context/context.h"

struct broker *broker_of(const struct request *r)
{
    return node_of(r)->owner;
}
