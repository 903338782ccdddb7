import type { ConsumedRecord, Consumer } from '@millrace/client'

type Value = string | number | readonly number[] | null

/** One change made by a request. Newer nodes may write types and actions that this version does not know. */
export interface Change {
  readonly type: string
  readonly name: string
  readonly action: string
  readonly settings?: readonly {
    readonly name: string
    readonly from: string | null
    readonly to: string | null
    /** Set if the values are hidden because they are secret. */
    readonly isHidden?: true
  }[]
  readonly partitions?: readonly {
    readonly topic?: string
    readonly partition: number
    readonly from?: Value
    readonly to?: Value
    /** Why automatic balancing made the change. */
    readonly reason?: string
  }[]
}

/** A record of the topic `__changes`: who changed what. */
export interface ChangeRecord {
  /** The time of the change, in ISO 8601. */
  readonly time: string
  /** The user who made the change, or null if unauthenticated. */
  readonly user: string | null
  readonly host: string
  readonly clientId: string | null
  readonly changes: readonly Change[]
}

/** The names by which a change can be found: its resource, the topics of its partitions, and the user of an ACL. */
export function namesIn({ name, settings = [], partitions = [], type }: Change): readonly string[] {
  const principal = type === 'acl' ? settings.find((setting) => setting.name === 'principal') : undefined
  const user = (principal?.to ?? principal?.from)?.replace(/^User:/, '')
  return [name, ...partitions.flatMap(({ topic }) => topic ?? []), ...(user === undefined ? [] : [user])]
}

/** A change's settings, without the notes that a move keeps among them to restore a throttle later. */
export function shownSettings({ settings = [] }: Change): NonNullable<Change['settings']> {
  return settings.filter(({ name }) => !name.startsWith('millrace.moves.'))
}

/**
 * Reads a consumer of `__changes` to its end. Returns the change records, oldest first, and the number of invalid
 * records.
 */
export async function readChangeRecords(
  consumer: Consumer,
): Promise<{ readonly records: readonly ChangeRecord[]; readonly unreadable: number }> {
  const all: (ChangeRecord | null)[] = []
  for await (const batch of consumer.batches()) for (const record of batch) all.push(parseChangeRecord(record))
  // Sort by time, because nodes write concurrently and retry failed writes later.
  const records = all.filter((change) => change !== null).sort((a, b) => Date.parse(a.time) - Date.parse(b.time))
  return { records, unreadable: all.length - records.length }
}

function parseChangeRecord({ value }: ConsumedRecord): ChangeRecord | null {
  try {
    const record = JSON.parse(Buffer.from(value ?? []).toString()) as ChangeRecord
    return record.changes.every(isChange) && !Number.isNaN(Date.parse(record.time)) ? record : null
  } catch {
    return null
  }
}

function isChange(given: unknown): given is Change {
  const { type, name, action, settings = [], partitions = [] } = (given ?? {}) as Partial<Change>
  const areTexts = [type, name, action].every((field) => typeof field === 'string')
  return (
    areTexts &&
    [settings, partitions].every((list) => Array.isArray(list) && list.every((item) => item instanceof Object))
  )
}
