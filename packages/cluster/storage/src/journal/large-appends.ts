import { LIMITS } from '@millrace/base'
import { eachLimited } from '../disk/flow.ts'
import type { JournaledLog, Pending } from './group.ts'

/** The logs that have `largeAppendBytes` or more in these entries, with their bytes; null if there are none. */
export function largeAppendsOf(entries: readonly Pending[]): ReadonlyMap<JournaledLog, number> | null {
  let total = 0
  for (const { bytes } of entries) total += bytes
  if (total < LIMITS.largeAppendBytes) return null
  const logs = new Map<JournaledLog, number>()
  for (const { log, bytes } of entries) if (log !== null) logs.set(log, (logs.get(log) ?? 0) + bytes)
  for (const [log, bytes] of logs) if (bytes < LIMITS.largeAppendBytes) logs.delete(log)
  return logs.size > 0 ? logs : null
}

/** Syncs the appends of these logs in their segments. `done` gets the logs that were synced, and may be called synchronously. */
export function syncLargeAppends(
  logs: ReadonlyMap<JournaledLog, number>,
  done: (synced: ReadonlySet<JournaledLog | null>) => void,
): void {
  const synced = new Set<JournaledLog>()
  eachLimited(
    [...logs],
    LIMITS.parallelAppendSyncs,
    ([log, bytes], ended) =>
      log.sync.appends.run(bytes, (isSynced) => {
        if (isSynced) synced.add(log)
        ended(null)
      }),
    () => done(synced),
  )
}
