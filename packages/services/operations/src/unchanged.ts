import { setTimeout as sleep } from 'node:timers/promises'
import type { Client, TopicMetadata } from '@millrace/client'
import { LONG_TIMEOUT, METADATA_DELAY_MS, nameOf, plannedMove, succeededItems } from './cluster-view.ts'
import type { PlannedMove } from './plan.ts'

/**
 * The moves whose partitions still have the replicas for which they were planned. A plan may be carried out for hours, and must not undo what others have done since: a
 * replica that was added would be removed again.
 */
export async function unchangedIn({ admin }: Client, moves: readonly PlannedMove[]): Promise<readonly PlannedMove[]> {
  const names = [...new Set(moves.map(({ topic }) => topic))]
  const look = async (stalled: readonly PlannedMove[]): Promise<readonly PlannedMove[]> => {
    // Some may have been deleted.
    const topics = await admin.describeTopics(names, LONG_TIMEOUT).catch(succeededItems<TopicMetadata>)
    const present = new Map(
      topics.flatMap(({ name: topic, partitions }) =>
        partitions.map(({ partition, replicas }) => [nameOf({ topic, partition }), replicas.join()]),
      ),
    )
    for (const move of stalled) present.set(nameOf(move), move.replicas.join())
    return moves.filter((move) => present.get(nameOf(move)) === move.replicas.join())
  }
  const found = await look([])
  if (found.length === moves.length) return found
  await sleep(METADATA_DELAY_MS)
  return look(await stalledMoves(admin))
}

/** The reassignments that wait for a stopped broker. A plan starts from their old replicas, and replaces them. */
async function stalledMoves(admin: Client['admin']): Promise<readonly PlannedMove[]> {
  const [{ brokers }, moving] = await Promise.all([
    admin.describeCluster(LONG_TIMEOUT),
    admin.reassignments(undefined, LONG_TIMEOUT),
  ])
  const running = new Set(brokers.map(({ id }) => id))
  return moving.map((one) => plannedMove(one, null)).filter(({ to }) => !to.every((id) => running.has(id)))
}
