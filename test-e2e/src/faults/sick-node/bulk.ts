import { setTimeout as sleep } from 'node:timers/promises'
import { sum } from '@millrace/base'
import { Load, nowUs } from '../../harness/trial/load.ts'
import type { Stage } from '../../harness/trial/stage.ts'
import { computeFigures, type Measured } from './figures.ts'

export const BULK_TOPIC = 'bulk'
const VALUE = Buffer.alloc(1_000, 'x')
/** The number of records that are sent, and timed, as one write. */
const WRITE_RECORDS = 100
/** The number of writes in flight while the full rate is measured. */
const SATURATING_WRITES = 48
const MEASURE_MS = 10_000

/** Measures the records per second that the cluster takes once it is warm, and then sends a share of that rate. */
export async function startBulk(stage: Stage, partitions: number, share: number): Promise<Measured & { rate: number }> {
  const client = stage.connect()
  const producer = client.producer({ compression: 'none' })
  const acknowledged = Array.from({ length: partitions }, () => 0)
  const write = async (number: number): Promise<void> => {
    const partition = number % partitions
    await producer.sendAll(
      Array.from({ length: WRITE_RECORDS }, () => ({ topic: BULK_TOPIC, partition, value: VALUE })),
    )
    acknowledged[partition] = (acknowledged[partition] ?? 0) + WRITE_RECORDS
  }
  const endMs = performance.now() + 2 * MEASURE_MS
  let writes = 0
  const writers = Array.from({ length: SATURATING_WRITES }, async () => {
    while (performance.now() < endMs) await write(writes++)
  })
  const [[before, sinceUs]] = await Promise.all([
    sleep(MEASURE_MS).then(() => [sum(acknowledged), nowUs()] as const),
    ...writers,
  ])
  const rate = Math.round((share * 1_000_000 * (sum(acknowledged) - before)) / (nowUs() - sinceUs))
  const load = new Load(stage, { rate: rate / WRITE_RECORDS }, write)
  return {
    rate,
    loads: [load],
    async figures(fault) {
      // Retention has deleted the oldest records, so the missing ones are counted by offsets.
      const all = acknowledged.map((_, partition) => ({ topic: BULK_TOPIC, partition }))
      const ends = await client.admin.partitionOffsets(all, 'latest')
      const lost = sum(acknowledged.map((records, at) => Math.max(0, records - (ends[at] ?? 0))))
      return { bulk: { ...computeFigures(load.sent, fault, partitions), lost } }
    },
  }
}
