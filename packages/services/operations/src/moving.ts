import { exponentialBackoff, partitionName } from '@millrace/base'
import type { Reassignment, TopicPartition } from '@millrace/client'
import { type AdminClient, describePartitions, LONG_TIMEOUT, pause, plannedMove } from './cluster-view.ts'

const FIRST_POLL_MS = 50
const SLOWEST_POLL_MS = 500
/** The retry delays while a broker's metadata catches up with a move that the controller has completed. */
const ARRIVAL_PAUSES_MS = [50, 150, 300, 500, 1_000, 1_000, 2_000]

/** Where the replicas of a partition should be. */
export interface MoveTarget extends TopicPartition {
  readonly to: readonly number[]
}

/** A move that has ended without reaching its target. */
export interface MissedMove extends MoveTarget {
  /** The partition's current replicas, or null if the topic was deleted. */
  readonly actual: readonly number[] | null
}

/**
 * Waits for the moves to end, and returns the moves that did not reach their target, for example because another client
 * cancelled or replaced them. After each poll, calls `watch` with the moves still in progress.
 */
export async function awaitMoves(
  client: AdminClient,
  moves: readonly MoveTarget[],
  watch: (moving: readonly Reassignment[]) => Promise<void> | void = () => undefined,
): Promise<readonly MissedMove[]> {
  const targets = new Map(moves.map((move) => [partitionName(move), move.to]))
  const isAwaited = (reassignment: Reassignment): boolean =>
    isSameSet(plannedMove(reassignment, null).to, targets.get(partitionName(reassignment)) ?? [])
  for (let polls = 0; ; polls++) {
    const all = await client.admin.reassignments(undefined, LONG_TIMEOUT)
    const moving = all.filter(isAwaited)
    if (moving.length === 0) return missedMoves(client, moves)
    await watch(moving)
    await pause(client, exponentialBackoff({ first: FIRST_POLL_MS, max: SLOWEST_POLL_MS }, polls))
  }
}

async function missedMoves(client: AdminClient, moves: readonly MoveTarget[]): Promise<readonly MissedMove[]> {
  let partitions = await describePartitions(client.admin, moves)
  // Check the ISR as well as the replica list, because the replica list also includes new replicas that do not have all
  // records yet.
  const isUnconfirmed = (move: MoveTarget): boolean => {
    const found = partitions.get(partitionName(move))
    return found === undefined || !isSameSet(found.replicas, move.to) || !isSameSet(found.isr, move.to)
  }
  let unconfirmed = moves.filter(isUnconfirmed)
  for (const pauseMs of ARRIVAL_PAUSES_MS) {
    if (unconfirmed.length === 0) return []
    await pause(client, pauseMs)
    partitions = await describePartitions(client.admin, unconfirmed)
    unconfirmed = unconfirmed.filter(isUnconfirmed)
  }
  const moving = await client.admin.reassignments(undefined, LONG_TIMEOUT)
  const origins = new Map(
    moving.map((reassignment) => [partitionName(reassignment), plannedMove(reassignment, null).replicas]),
  )
  return unconfirmed
    .map((move) => ({
      ...move,
      actual: origins.get(partitionName(move)) ?? partitions.get(partitionName(move))?.replicas ?? null,
    }))
    .filter(({ actual, to }) => !isSameSet(actual ?? [], to))
}

function isSameSet(a: readonly number[], b: readonly number[]): boolean {
  return a.length === b.length && a.every((id) => b.includes(id))
}
