import type { Worker } from '../src/worker/worker.ts'

/**
 * Shortens a worker's heartbeat interval from 3 s to 100 ms, so that it notices rebalances sooner. No setting can do
 * this: the interval is derived from the session timeout, which must stay long on a busy machine.
 */
export function quickenHeartbeats(worker: Worker): Worker {
  const member = worker.assignments['group']['member']
  Object.assign(member, { heartbeatMs: 100 })
  member['wakeUp'].wake()
  return worker
}
