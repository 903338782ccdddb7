import type { Client, RecordDeletion, StartPosition } from '@millrace/client'
import { confirm, type ConfirmOptions, showsEffects } from '../../confirm.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { UsageError } from '../../failure.ts'
import { printJson } from '../../output.ts'
import { printTable } from '../../tables.ts'
import { boundaryOffsets } from '../../boundary-offsets.ts'
import { startPosition } from '../../start-position.ts'
import { recordDeletionEffects, requireSameTopic } from '../../topic-effects.ts'

interface DeleteOptions extends ClusterOptions, ConfirmOptions {
  readonly before: string
  readonly partition?: readonly number[]
}

/** Deletes the records before an offset or a time, in some partitions or in all. */
export async function deleteRecords(topic: string, options: DeleteOptions): Promise<void> {
  const before = startPosition('--before', options.before)
  await withClient(options, async ({ admin }) => {
    const described = await admin.describeTopic(topic)
    const all = described.partitions.map(({ partition }) => partition)
    const partitions = options.partition ?? all
    if (typeof before === 'object' && 'offset' in before && partitions.length > 1)
      throw new UsageError(
        `--before: each of the ${partitions.length} partitions has its own offsets.`,
        'Name one with --partition, or use a time.',
      )
    const deletions = await planDeletions(admin, { topic, partitions, before })
    const effects = () => recordDeletionEffects(admin, topic, deletions)
    if (!(await confirm(options, { question: 'Delete these records?', effects }))) return
    if (showsEffects(options)) await requireSameTopic(admin, described)
    const first = await admin.deleteRecordsOf(deletions)
    const rows = deletions.map(({ partition }, at) => ({ topic, partition, earliest: first[at] as number }))
    if (options.json === true) for (const row of rows) printJson(row)
    else
      printTable(
        ['PARTITION', 'EARLIEST'],
        rows.map(({ partition, earliest }) => [partition, earliest]),
      )
  })
}

interface Selection {
  readonly topic: string
  readonly partitions: readonly number[]
  readonly before: StartPosition
}

export async function planDeletions(
  admin: Client['admin'],
  { topic, partitions, before }: Selection,
): Promise<readonly RecordDeletion[]> {
  const topicPartitions = partitions.map((partition) => ({ topic, partition }))
  if (typeof before === 'object' && 'offset' in before)
    return topicPartitions.map((topicPartition) => ({ ...topicPartition, before: before.offset }))
  // Read the end offsets first, so that records that arrive in the meantime are kept.
  const ends = await boundaryOffsets(admin, topicPartitions, before === 'earliest' ? 'earliest' : 'latest')
  // Use `offsetsAt`, because it throws for a leaderless partition. `partitionOffsets` would return no offset for that
  // partition, so we would fall back to the end offset and delete all its records.
  const found = typeof before === 'object' ? await admin.offsetsAt(topic, before.timestamp) : []
  return ends.map(({ partition, offset }) => ({ topic, partition, before: found[partition]?.offset ?? offset }))
}
