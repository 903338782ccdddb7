import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from '@millrace/client'
import { targetPartition, partitionsOf } from './ends.ts'
import type { MovedTopic } from './moved-topics.ts'

/** Where the partitions of a copy end here; null without a leader. */
export interface CopyEnds {
  /** The high watermarks: all records below them stay, but those of open transactions are aborted. */
  readonly ends: readonly (number | null)[]
  /** The ends of the leaders' logs. Records from the high watermark on appear when they are replicated, and may be lost with their leader. */
  readonly logEnds: readonly (number | null)[]
  /** The last stable offsets, if one differs from `ends`: a transaction is open from there on, which a promotion aborts. */
  readonly stableEnds?: readonly (number | null)[]
  /** Every partition has a leader, and its two ends are the same. */
  readonly isSettled: boolean
}

/** Enough for a broker that has failed to leave the in-sync replicas. */
const CONVERGE_TIMEOUT_MS = 30_000
const POLL_MS = 250

/** The ends of these copies, in their order, as soon as all are settled or on timeout. */
export async function settledEnds(
  target: Client,
  topics: readonly MovedTopic[],
  waitMs: number = CONVERGE_TIMEOUT_MS,
): Promise<readonly CopyEnds[]> {
  const deadline = performance.now() + waitMs
  for (;;) {
    const found = await copyEnds(target, topics)
    if (found.every(({ isSettled }) => isSettled) || performance.now() >= deadline) return found
    await sleep(POLL_MS)
  }
}

async function copyEnds({ admin }: Client, topics: readonly MovedTopic[]): Promise<readonly CopyEnds[]> {
  const topicPartitions = partitionsOf(topics).map(targetPartition)
  // In this order, so that a record that comes in between does not go unnoticed.
  const watermarks = [...(await admin.partitionOffsets(topicPartitions, 'latest'))]
  const lastStable = [...(await admin.partitionOffsets(topicPartitions, 'last-stable'))]
  const ofLogs = [...(await admin.partitionOffsets(topicPartitions, 'log-end'))]
  return topics.map(({ partitions }) => {
    const [ends, logEnds] = [watermarks.splice(0, partitions), ofLogs.splice(0, partitions)]
    const stableEnds = lastStable.splice(0, partitions)
    const isSettled = ends.every((end, at) => end !== null && end === logEnds[at] && stableEnds[at] !== null)
    const hasOpenTransaction = stableEnds.some((stable, at) => stable !== null && stable < (ends[at] ?? 0))
    return { ends, logEnds, ...(hasOpenTransaction && { stableEnds }), isSettled }
  })
}
