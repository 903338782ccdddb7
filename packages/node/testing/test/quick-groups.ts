import type { Client, ClientOptions } from '@millrace/client'
import { createClientIn } from '@millrace/client/internal'
import { PROCESS } from '../../../sdk/client/src/process-world.ts'

/**
 * Three partitions per internal topic instead of the costly default of 50. In a three-node cluster, every node is still
 * a coordinator.
 */
export const FEW_PARTITIONS = {
  'offsets.topic.num.partitions': '3',
  'transaction.state.log.num.partitions': '3',
  'share.coordinator.state.topic.num.partitions': '3',
}

/**
 * Settings that make group coordinators act within 100 ms. Session timeouts are unchanged, so that sessions do not
 * expire on a busy machine.
 */
export const QUICK_COORDINATORS = {
  ...FEW_PARTITIONS,
  'group.consumer.assignment.interval.ms': '0',
  'group.consumer.heartbeat.interval.ms': '100',
  'group.consumer.min.heartbeat.interval.ms': '100',
}

/**
 * Creates a client whose classic group members heartbeat every 100 ms instead of every 3 s, so that they notice
 * rebalances quickly. This is done by patching the client's timers. The only other way to get frequent heartbeats is a
 * short session timeout, and such sessions would expire on a busy machine.
 */
export function quickClient(options: ClientOptions): Client {
  const after: typeof PROCESS.after = (ms, run) => PROCESS.after(ms === 3_000 ? 100 : ms, run)
  // Set a connect timeout, because its default is also 3 s and the patched timers would shorten it.
  return createClientIn({ ...PROCESS, after }, { connectTimeoutMs: 60_000, ...options })
}
