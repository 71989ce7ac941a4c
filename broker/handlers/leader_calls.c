/* Passes LeaderCalls messages from other brokers to this broker's channel. */
#include "broker/context/context.h"
#include "broker/coordinator/leader_channel.h"
#include "broker/handlers/handlers.h"

void handle_leader_calls(struct request *take_r)
{
    leader_channel_receive(broker_of(take_r)->leader_channel, take_r);
}
