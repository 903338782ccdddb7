import type { Worker } from '@millrace/streams'

/**
 * Shortens a worker's heartbeat interval from 3 s to 100 ms, so that it notices rebalances quickly. This patches a
 * private field. The interval is normally derived from the session timeout, which must stay long so that tests pass on
 * busy machines.
 */
export function quickenHeartbeats(worker: Worker): Worker {
  const member = worker['group']['member']
  Object.assign(member, { heartbeatMs: 100 })
  member['wakeUp'].wake()
  return worker
}
