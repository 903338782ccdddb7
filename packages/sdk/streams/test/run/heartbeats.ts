import type { Worker } from '@millrace/streams'

/**
 * Makes a worker notice a rebalance within 100 ms instead of 3 s. There is no option for this: the heartbeat interval
 * follows from the session timeout, which must stay long for busy machines.
 */
export function quickenHeartbeats(worker: Worker): Worker {
  const member = worker['group']['member']
  Object.assign(member, { heartbeatMs: 100 })
  member['wakeUp'].wake()
  return worker
}
