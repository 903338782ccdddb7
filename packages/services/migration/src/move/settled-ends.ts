import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from '@millrace/client'
import { targetPartition, partitionsOf } from './ends.ts'
import type { MovedTopic } from './moved-topics.ts'

/** The end offsets of a mirror topic's partitions, null where there is no leader. */
export interface CopyEnds {
  /** The high watermarks. All records below them survive a promotion, but open transactions are aborted. */
  readonly ends: readonly (number | null)[]
  /**
   * The leaders' log end offsets. Records above the high watermark become visible once replicated, but can be lost if
   * their leader fails.
   */
  readonly logEnds: readonly (number | null)[]
  /** The last stable offsets. They are present only if there is an open transaction, which a promotion would abort. */
  readonly stableEnds?: readonly (number | null)[]
  /** Whether every partition has a leader, and its high watermark has reached its log end. */
  readonly isSettled: boolean
}

/** Long enough for a failed broker to leave the ISR. */
const CONVERGE_TIMEOUT_MS = 30_000
const POLL_MS = 250

/** Returns each mirror topic's end offsets, once all are settled or the timeout expires. */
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
  // Read the high watermarks before the log ends, so that a record that arrives in between is noticed.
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
