import { MillraceError } from '@millrace/base'
import type { Client } from '@millrace/client'
import { describe } from '../../graph/describe.ts'
import { formatList } from '../../graph/difference.ts'
import { Lineage } from '../../graph/lineage.ts'
import { inputsOfGroup, type KeyGroup } from '../../graph/placement.ts'
import type { Topology } from '../../graph/topology.ts'
import { readWatermarks } from '../resume/offset-metadata.ts'
import { findWatermarked } from '../resume/resume.ts'
import type { PartitionCounts } from './counts.ts'

/**
 * Rejects if a join with a smaller topic would remove tasks of an input that hold back the watermark of a repartition
 * topic. That watermark would advance to those of the remaining tasks, past the unread records of the removed ones.
 */
export async function checkMergedTasks(
  { client, topology }: { readonly client: Client; readonly topology: Topology },
  { group, sizes, tasks }: { readonly group: KeyGroup; readonly sizes: PartitionCounts; readonly tasks: number },
): Promise<void> {
  for (const { topic } of inputsOfGroup(group)) {
    if ((sizes.get(topic) ?? 0) <= tasks) continue
    const committed = await client.admin.groups.offsets(topology.name)
    const removed = committed.filter((commit) => commit.topic === topic && commit.partition >= tasks)
    if (removed.every((commit) => readWatermarks(commit).length === 0)) continue
    const { steps } = findWatermarked({ topology, lineage: new Lineage(describe(topology)), committed }, topic)
    if (steps.length > 0)
      throw new MillraceError(
        'CONFIG_INVALID',
        `This version of ${topology.name} would read ${topic} with fewer tasks, so the records of a partition that lags would be late for ${formatList(steps)}.`,
        { fix: `Give the new step the records of ${topic} through a repartition(name) of its own.` },
      )
  }
}
