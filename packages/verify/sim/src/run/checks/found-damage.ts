import { logName, type Operation } from '@millrace/history-checker'
import { DAMAGED } from '../../workload/values.ts'

interface Origin {
  readonly log: string
  readonly offset: number
}

/**
 * Adapts the history for the checkers if disks were damaged. A batch with a wrong CRC is damage that the client has noticed, and not a value. A disk may
 * also have written a batch into the log of another partition, which no client can notice. The rest of that response is treated as unread, and the next
 * poll of the client starts at a new position. A coordinator may have read such a batch, too, so the responses to groups are not checked.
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
        return value.startsWith(DAMAGED) || (origin !== undefined && isMisplaced(origin, logName(operation), offset))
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

/** Whether the offset is unknown because the producer got no response. */
function isMisplaced(origin: Origin, log: string, offset: number): boolean {
  return origin.log !== log && (origin.offset === offset || origin.offset === -1)
}
