import type { Worker } from '../src/worker/worker.ts'

/**
 * Lets a worker learn of a rebalance within 100 ms instead of 3 s. No setting does that: the interval follows from the session timeout, which has to stay long
 * on a busy machine.
 */
export function quickenHeartbeats(worker: Worker): Worker {
  const member = worker.assignments['group']['member']
  Object.assign(member, { heartbeatMs: 100 })
  member['wakeUp'].wake()
  return worker
}
