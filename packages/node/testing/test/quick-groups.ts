import type { Client, ClientOptions } from '@millrace/client'
import { createClientIn } from '@millrace/client/internal'
import { PROCESS } from '../../../sdk/client/src/process-world.ts'

/** A partition of an internal topic costs as much as any other, and the default is 50. With three, each of three nodes is a coordinator. */
export const FEW_PARTITIONS = {
  'offsets.topic.num.partitions': '3',
  'transaction.state.log.num.partitions': '3',
  'share.coordinator.state.topic.num.partitions': '3',
}

/** Group coordinators that act within a tenth of a second. Sessions keep their length, so that none expires on a busy machine. */
export const QUICK_COORDINATORS = {
  ...FEW_PARTITIONS,
  'group.consumer.assignment.interval.ms': '0',
  'group.consumer.heartbeat.interval.ms': '100',
  'group.consumer.min.heartbeat.interval.ms': '100',
}

/**
 * A client whose members of classic groups send a heartbeat every 100 ms instead of every 3 s, and so learn of a rebalance at once. The option for that
 * is a short session, which would expire on a busy machine.
 */
export function quickClient(options: ClientOptions): Client {
  const after: typeof PROCESS.after = (ms, run) => PROCESS.after(ms === 3_000 ? 100 : ms, run)
  // The default connect timeout is 3 s too, and would be shortened.
  return createClientIn({ ...PROCESS, after }, { connectTimeoutMs: 60_000, ...options })
}
