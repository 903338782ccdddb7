import { setTimeout as sleep } from 'node:timers/promises'
import { ErrorCode } from '@millrace/base'
import { type Admin, KafkaError, type QuorumDescription } from '@millrace/client'

/** The controllers that elect the active one and store the metadata. */
export interface Votes {
  readonly activeId: number
  readonly voters: readonly number[]
  /** Voters from which the active controller hears nothing. */
  readonly silent: readonly number[]
}

/** Running voters answer the active controller several times a second. */
const SILENT_MS = 3_000
const LOOK_AGAIN_MS = 1_000

/**
 * Asks the active controller for the voters. A new one may not have heard from all, so it is asked twice before a voter counts as silent. Null if the brokers
 * know no voters, as those of Kafka with ZooKeeper.
 */
export async function votesOf(admin: Admin): Promise<Votes | null> {
  try {
    const votes = votesIn(await admin.quorum.describe())
    if (votes.silent.length === 0) return votes
    await sleep(LOOK_AGAIN_MS)
    return votesIn(await admin.quorum.describe())
  } catch (error) {
    if (error instanceof KafkaError && error.code === ErrorCode.UNSUPPORTED_VERSION) return null
    throw error
  }
}

function votesIn({ leaderId, voters }: QuorumDescription): Votes {
  // By the clock of the active controller. Older brokers do not tell times.
  const now = voters.find(({ id }) => id === leaderId)?.lastFetch ?? -1
  const silent = voters.filter(({ id, lastFetch }) => id !== leaderId && now >= 0 && now - lastFetch > SILENT_MS)
  return { activeId: leaderId, voters: voters.map(({ id }) => id), silent: silent.map(({ id }) => id) }
}

/** How many more voters may fail; negative if too few answer. */
export function sparesOf({ voters, silent }: Pick<Votes, 'voters' | 'silent'>): number {
  const needed = Math.floor(voters.length / 2) + 1
  return voters.length - silent.length - needed
}

/** `1 more may fail`, `none may fail`. */
export function sparesText(votes: Pick<Votes, 'voters' | 'silent'>): string {
  const spares = sparesOf(votes)
  return spares <= 0 ? 'none may fail' : `${spares}${votes.silent.length > 0 ? ' more' : ''} may fail`
}
