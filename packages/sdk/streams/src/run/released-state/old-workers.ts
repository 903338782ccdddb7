import { MillraceError } from '@millrace/base'
import type { SubTopology } from '../../graph/topology.ts'
import type { Members } from '../assignment/members.ts'
import type { Placements } from '../partitions/placements.ts'

export interface OldWorkersDeps {
  readonly subTopology: SubTopology
  readonly placements: Pick<Placements, 'isMerged'>
  readonly members: Pick<Members, 'allCanMerge'>
}

/** Throws a retriable error while a worker is in the group that would misread the commits of a merged input. */
export function checkOldWorkers({ subTopology, placements, members }: OldWorkersDeps): void {
  const merged = subTopology.sources.find(({ topic }) => placements.isMerged(topic))
  if (merged === undefined || members.allCanMerge) return
  throw new MillraceError(
    'REQUEST_REFUSED',
    `The task reads its keys from all partitions of ${merged.topic}, and waits until all workers of the group do so.`,
    { retriable: true, fix: 'Stop the workers that run an earlier release of the library.' },
  )
}
