import { isRetriable, type Logger } from '@millrace/base'
import { unrecordedIdsRecords } from '../subjects/records.ts'
import type { RegistryState } from '../subjects/state.ts'
import type { RegistryLog } from '../topic/registry-log.ts'

/** Wraps the log, to record the highest ids of another registry as soon as its topic has been read. No request waits for that. */
export function reservingIds(records: RegistryLog, state: RegistryState, log: Logger): RegistryLog {
  /** `state.restarts` when the ids were last checked. */
  let checked: number | null = null
  const keep = (): void => {
    if (unrecordedIdsRecords(state).length === 0) return
    records
      .write(() => ({ records: unrecordedIdsRecords(state), answer: null }))
      .catch((error: unknown) => {
        if (isRetriable(error)) checked = null
        log.warn(
          { error },
          'the highest schema ids cannot be recorded, so compaction may free those of deleted schemas',
        )
      })
  }
  keep()
  return {
    current: async () => {
      await records.current()
      if (checked === state.restarts) return
      checked = state.restarts
      keep()
    },
    write: (decide) => records.write(decide),
    close: () => records.close(),
  }
}
