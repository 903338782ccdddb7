import { partitionName } from '@millrace/base'
import type { TopicPartition } from '@millrace/client'
import { type AdminClient, pause } from './cluster-view.ts'

const POLL_MS = 100
const MAX_POLLS = 30

/** Records above the high watermark of a leader. */
export interface Backlog extends TopicPartition {
  readonly broker: number
  readonly lag: number
}

/**
 * Waits a few seconds until the ISRs have these records, and returns the backlogs that remain. A full ISR is no proof
 * of that: with Millrace 0.2, a follower joins at the high watermark, which can be far below the records that were
 * acknowledged with acks=1. Later records are not awaited, so that a busy partition passes.
 */
export async function awaitBacklogs(client: AdminClient, backlogs: readonly Backlog[]): Promise<readonly Backlog[]> {
  if (backlogs.length === 0) return []
  const { admin } = client
  const brokers = [...new Set(backlogs.map(({ broker }) => broker))]
  const starts = await admin.partitionOffsets(backlogs.map(toPartition), 'latest')
  let open = backlogs.map((backlog, at) => ({ ...backlog, end: (starts[at] ?? Infinity) + backlog.lag }))
  for (let polls = 0; polls < MAX_POLLS && open.length > 0; polls++) {
    await pause(client, POLL_MS)
    const partitions = open.map(toPartition)
    const watermarks = await admin.partitionOffsets(partitions, 'latest')
    // `end` may lie beyond the log, because the watermark was read after the lag. The lag then drops to zero.
    const replicas = (await admin.logDirs.describe(brokers, { partitions })).flatMap((logDir) => logDir.replicas)
    const lagging = new Set(replicas.filter(({ lag, moving }) => lag > 0 && !moving).map(partitionName))
    open = open.filter((backlog, at) => lagging.has(partitionName(backlog)) && (watermarks[at] ?? -1) < backlog.end)
  }
  return open
}

function toPartition({ topic, partition }: TopicPartition): TopicPartition {
  return { topic, partition }
}
