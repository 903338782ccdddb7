import { MillraceError } from '@millrace/base'
import type { SubTopology } from '../../graph/topology.ts'
import type { Members } from '../assignment/members.ts'
import type { Placements } from '../partitions/placements.ts'

export interface OldWorkersDeps {
  readonly subTopology: SubTopology
  readonly placements: Pick<Placements, 'isMerged'>
  readonly members: Pick<Members, 'allCanMerge'>
}

/** Throws a retriable error while a worker is in the group that would misread what the task stores. */
export function checkOldWorkers({ subTopology, placements, members }: OldWorkersDeps): void {
  if (members.allCanMerge) return
  const merged = subTopology.sources.find(({ topic }) => placements.isMerged(topic))
  const divided = subTopology.stores.find(({ parts }) => parts !== undefined)
  if (merged === undefined && divided === undefined) return
  const what =
    merged === undefined ? `stores ${divided?.name} in parts` : `reads its keys from all partitions of ${merged.topic}`
  throw new MillraceError('REQUEST_REFUSED', `The task ${what}, and waits until all workers of the group do so.`, {
    retriable: true,
    fix: 'Stop the workers that run an earlier release of the library.',
  })
}
