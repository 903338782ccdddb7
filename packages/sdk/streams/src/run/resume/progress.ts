import type { NewOffset } from '@millrace/client'
import type { History } from '../../graph/history.ts'
import { type SubTopology, readsTopic } from '../../graph/topology.ts'
import type { ChannelTimes } from '../../task/event-time.ts'
import type { TaskCommit } from '../../task/task-options.ts'
import type { InputPosition } from '../input/input.ts'
import { type CommitOrigin, type CommittedStartOffsets, committedStartOffsets } from './changelog-start-offsets.ts'
import {
  readCommitMetadata,
  type ChangelogEnds,
  type ChangelogHashes,
  encodeMetadata,
  readWatermarks,
  wasSetManually,
} from './offset-metadata.ts'

/** Where a task resumes. */
export interface Progress extends CommittedStartOffsets {
  readonly offsets: readonly InputPosition[]
  readonly times: TaskCommit['times']
  /** For each table's source topic, the ID of the reader schema that decoded the stored rows. */
  readonly schemas?: Readonly<Record<string, string | undefined>>
  /** The IDs of the task's input topics. */
  readonly topicIds: Readonly<Record<string, string>>
  /** The hashes of the changelogs that each input topic feeds. */
  readonly changelogs?: Readonly<Record<string, ChangelogHashes | undefined>>
  /** The application version that runs the task. */
  readonly version?: number
  readonly committed: CommitOrigin
  /**
   * Whether the task should commit again, because the offset of some input is missing from the group or from the backup
   * topic (see `ProcessedOffset`).
   */
  readonly isCommitMissing?: boolean
  /**
   * The time of the last commit, in milliseconds since 1970. Null if no time is recorded, as in the commits of earlier
   * library releases.
   */
  readonly committedAt: number | null
  /**
   * The table topics from which tombstones may have disappeared before the task read them, such as recreated topics.
   * Their tables must be checked for deleted keys. Until that is done, every commit includes this list, so that a
   * restarted task still performs the check.
   */
  readonly unchecked: readonly string[]
}

/** Returns a text that changes whenever a task has other offsets to commit. */
export function positionText(offsets: readonly InputPosition[], adopting: readonly string[]): string {
  const all = offsets.map(({ offset, merged }) => (merged ? [merged.task?.offsets, ...merged.shown.values()] : offset))
  return JSON.stringify([all, adopting])
}

/**
 * Builds the offsets to commit. Their metadata includes each source's watermark, so that the task's next owner treats
 * the same records as late.
 */
export function offsetsToCommit(
  { sources }: SubTopology,
  progress: Pick<Progress, 'offsets' | 'times'> &
    Partial<
      Pick<Progress, 'topicIds' | 'startOffsets' | 'unchecked' | 'version' | 'changelogs' | 'adopting' | 'schemas'>
    > & { readonly ends?: ChangelogEnds | undefined },
  at: number,
): NewOffset[] {
  const { offsets, times, topicIds = {}, startOffsets, unchecked = [], version } = progress
  return offsets.flatMap(({ topic, partition, offset: reached, merged }) => {
    const offset = merged?.shown.get(partition) ?? reached
    const own = sources.filter((source) => source.topic === topic).map(({ name }) => [name, times[name] ?? {}] as const)
    const shared = { id: topicIds[topic], version, adopting: progress.adopting }
    const metadata = encodeMetadata(own, {
      ...shared,
      schema: progress.schemas?.[topic],
      offset,
      ends: progress.ends,
      changelogs: progress.changelogs?.[topic],
      // Store the changelog start offsets in the commit of every input topic, because the next application version may
      // keep only one of these inputs.
      ...(startOffsets ? { at, startOffsets } : {}),
      ...(unchecked.includes(topic) ? { isUnchecked: true } : {}),
      task: merged?.task,
      start: merged?.starts[partition],
    })
    const added = Array.from(merged?.shown ?? []).flatMap(([other, shown]) => {
      if (other === partition) return []
      const details = { ...shared, offset: shown, start: merged?.starts[other] }
      return { topic, partition: other, offset: shown, metadata: encodeMetadata([], details) }
    })
    return [{ topic, partition, offset, metadata }, ...added]
  })
}

/**
 * Reads what a task has stored in the metadata of its committed offsets, such as watermarks and changelog start
 * offsets.
 */
export function committedState(
  subTopology: SubTopology,
  partition: number,
  committed: readonly NewOffset[],
  since: History['since'] = {},
): Pick<Progress, 'times' | 'committed' | 'committedAt' | 'schemas'> & CommittedStartOffsets {
  const here = committed.filter((commit) => commit.partition === partition)
  const own = here.filter((commit) => readsTopic(subTopology, commit.topic))
  const ats = own.flatMap((commit) => readCommitMetadata(commit).at ?? [])
  return {
    ...committedStartOffsets(subTopology, here, since),
    times: Object.fromEntries(own.flatMap((commit) => timesOfSources(subTopology, commit))),
    schemas: Object.fromEntries(own.map((commit) => [commit.topic, readCommitMetadata(commit).schema])),
    committedAt: ats.length === 0 ? null : Math.max(...ats),
    committed: own.length > 0 ? (own.every(wasSetManually) ? 'set' : 'own') : committed.length > 0 ? 'others' : 'none',
  }
}

/**
 * Returns the committed watermarks of the source nodes that read a topic. Node names contain a sequence number, so
 * adding or removing a source can rename other sources. A source whose name is not in the commit gets the lowest
 * watermark committed for the topic.
 */
function timesOfSources({ sources }: SubTopology, committed: NewOffset): (readonly [string, ChannelTimes])[] {
  // Discard the watermark if a tool has rewound the offset but kept its metadata. Otherwise the replayed records would
  // be late.
  if (committed.offset < (readCommitMetadata(committed).offset ?? 0)) return []
  const all = new Map(readWatermarks(committed))
  const watermark = (times: ChannelTimes): number => times['']?.[0] ?? Number.MAX_SAFE_INTEGER
  const [earliest] = [...all.values()].toSorted((a, b) => watermark(a) - watermark(b))
  if (earliest === undefined) return []
  return sources.flatMap(({ name, topic }) =>
    topic === committed.topic ? [[name, all.get(name) ?? earliest] as const] : [],
  )
}
