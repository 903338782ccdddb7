import { inspect } from 'node:util'
import type { SourceRecord, SourceRun } from '@millrace/connect'

type ChangedRow = Readonly<Record<string, unknown>> | null

export interface ChangeValue {
  readonly op: string
  readonly before: ChangedRow
  readonly after: ChangedRow
}

/** Returns the value of a change record, or null for a tombstone. */
export function valueOf(record: SourceRecord | undefined): ChangeValue | null {
  return (record?.value.value ?? null) as ChangeValue | null
}

/** Returns a record's operation and row: the before image for a delete, otherwise the after image. */
export function changeOf(record: SourceRecord): readonly [string, ChangedRow] {
  const value = valueOf(record)
  return value === null ? ['tombstone', null] : [value.op, value.after ?? value.before]
}

export function idsOf(records: readonly SourceRecord[]): readonly unknown[] {
  return records.map((record) => changeOf(record)[1]?.['id'])
}

/** Replays the records of a topic, and returns its rows in the order of their IDs. */
export function replay(records: readonly SourceRecord[], topic: string): readonly ChangedRow[] {
  const rows = new Map<string | number, ChangedRow>()
  for (const [at, record] of records.entries()) {
    const [change, key] = [valueOf(record), record.key?.value ? JSON.stringify(record.key.value) : at]
    if (record.topic !== topic) continue
    if (change?.op === 't') rows.clear()
    else if (change?.after) rows.set(key, change.after)
    else rows.delete(key)
  }
  return [...rows.values()].toSorted((one, other) => Number(one?.['id']) - Number(other?.['id']))
}

/** Returns the records that compaction leaves. To it, keys with different schemas differ. */
export function compact(records: readonly SourceRecord[]): readonly SourceRecord[] {
  const last = new Map(records.map((record) => [`${record.topic} ${inspect(record.key, { depth: null })}`, record]))
  return [...last.values()].filter((record) => valueOf(record) !== null)
}

/** Takes and commits the records that have arrived, and returns the task's status. */
export async function drain(run: SourceRun): Promise<string> {
  const takeOne = (): Promise<number> =>
    run.take(1, 50).then(
      ({ length }) => length,
      (error: Error) => (error.message.startsWith('only 0') ? 0 : Promise.reject(error)),
    )
  while ((await takeOne()) > 0);
  await run.commit()
  return run.reports.statuses[0] ?? ''
}

/** Describes the change events of a topic, such as `r1` for a read of the row with the ID 1. */
export function eventsIn(records: readonly SourceRecord[], topic: string): readonly string[] {
  return records
    .filter((record) => record.topic === topic && valueOf(record) !== null)
    .map((record) => `${changeOf(record)[0]}${(record.key?.value as { id?: number } | null)?.id ?? ''}`)
}
