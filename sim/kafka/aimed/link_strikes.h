// The aimed faults that move a leadership, or break or garble single links (KafkaFault says what
// each does).
#pragma once

#include "sim/kafka/aimed/stage.h"

namespace taffrail::sim {

/// Asks the present leader once to hand the group over to a broker that is `fit`.
void ask_to_hand_over(SimCluster& cluster, const PartitionKey& key,
                      const std::function<bool(uint32_t)>& fit);

/// Fails the run if the deposed leader is then confirmed as the leader (I-R13).
void depose(Stage& stage, const Fault& fault);
void lend(Stage& stage, const Fault& fault);
void cut_controller(Stage& stage, const Fault& fault);
void lose_answers(Stage& stage, const Fault& fault);
void stale_leader(Stage& stage, const Fault& fault);
/// Strikes the lane of the shard with the lowest number among those that have a lane from nodes[0]
/// to nodes[1], so that several faults meet on one lane.
void break_lane(Stage& stage, const Fault& fault);
/// Takes SimNet::on_the_way, so a later one ends an earlier one.
void garble(Stage& stage, const Fault& fault);

}  // namespace taffrail::sim
