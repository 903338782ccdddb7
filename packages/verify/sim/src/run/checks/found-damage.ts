import { logName, type Operation } from '@millrace/history-checker'
import { CALL_FAILED, DISK_FAILED } from '@millrace/sim-world'

interface Origin {
  readonly log: string
  readonly offset: number
}

/**
 * Removes the effects of disk damage from a history. A poll is cut off at the first batch that was misdirected from
 * another partition's log, which no checksum reveals. The client's next poll is then treated as following a seek.
 *
 * All group operations are removed too, because a coordinator may also have read a damaged batch.
 */
export function withoutDamage(history: readonly Operation[], damageWasDone: boolean): readonly Operation[] {
  if (!damageWasDone) return history
  const origins = findOrigins(history)
  const astray = new Set<string>()
  return history
    .filter(({ group }) => group === undefined)
    .map((operation) => {
      if (operation.kind !== 'poll') return operation
      const reader = `${operation.client} ${logName(operation)}`
      const moved = astray.delete(reader) || operation.moved === true
      const bad = operation.values.findIndex(({ value, offset }) => {
        const origin = origins.get(value)
        return origin !== undefined && isMisplaced(origin, logName(operation), offset)
      })
      if (bad >= 0) astray.add(reader)
      const values = bad < 0 ? operation.values : operation.values.slice(0, bad)
      return { ...operation, values, moved }
    })
}

/** The partition to which each value was sent. */
function findOrigins(history: readonly Operation[]): ReadonlyMap<string, Origin> {
  const origins = new Map<string, Origin>()
  for (const operation of history)
    if (operation.kind === 'send')
      for (const { value, offset } of operation.values) origins.set(value, { log: logName(operation), offset })
  return origins
}

/**
 * Whether a misdirected write can explain a value read at `offset`. The value must have been sent to another partition,
 * and its offset there must be the same or unknown.
 */
function isMisplaced(origin: Origin, log: string, offset: number): boolean {
  return origin.log !== log && (origin.offset === offset || origin.offset === -1)
}

/** Whether a log line reports a finding of the scrubber that only damaged files could explain. */
export function isFalseFinding(text: string): boolean {
  if (!/^(a segment is damaged|an index does not match)/.test(text)) return false
  return !text.includes(DISK_FAILED) && !text.includes(CALL_FAILED)
}
