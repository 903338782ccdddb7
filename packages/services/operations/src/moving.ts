import { setTimeout as sleep } from 'node:timers/promises'
import type { Client, Reassignment, TopicPartition } from '@millrace/client'
import { LONG_TIMEOUT, nameOf } from './cluster-view.ts'

const FIRST_POLL_MS = 50
const SLOWEST_POLL_MS = 500

/** Resolves when the moves of these partitions have completed. After each poll it calls `watch` with those that have not. */
export async function movesEnded(
  { admin }: Client,
  partitions: readonly TopicPartition[],
  watch: (moving: readonly Reassignment[]) => Promise<void> | void = () => undefined,
): Promise<void> {
  const mine = new Set(partitions.map(nameOf))
  for (let pauseMs = FIRST_POLL_MS; ; pauseMs = Math.min(2 * pauseMs, SLOWEST_POLL_MS)) {
    const moving = (await admin.reassignments(undefined, LONG_TIMEOUT)).filter((one) => mine.has(nameOf(one)))
    if (moving.length === 0) return
    await watch(moving)
    await sleep(pauseMs)
  }
}
