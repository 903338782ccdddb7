import type { NewOffset } from '@millrace/client'
import type { History } from '../../graph/history.ts'
import { type SubTopology, readsTopic } from '../../graph/topology.ts'
import type { ChannelTimes } from '../../task/event-time.ts'
import type { TaskCommit } from '../../task/task-options.ts'
import type { InputPosition } from '../input/input.ts'
import { type CommitOrigin, type CommittedStartOffsets, committedStartOffsets } from './changelog-start-offsets.ts'
import {
  readCommitMetadata,
  type ChangelogHashes,
  encodeMetadata,
  readWatermarks,
  wasSetManually,
} from './offset-metadata.ts'

/** Where a task resumes. */
export interface Progress extends CommittedStartOffsets {
  readonly offsets: readonly InputPosition[]
  readonly times: TaskCommit['times']
  /** The `TableSchemas` with which the stored rows were read. */
  readonly schemas?: Readonly<Record<string, string | undefined>>
  /** The IDs of the task's input topics. */
  readonly topicIds: Readonly<Record<string, string>>
  /** The hashes of the changelogs that each input topic feeds. */
  readonly changelogs?: Readonly<Record<string, ChangelogHashes | undefined>>
  /** The application version that runs the task. */
  readonly version?: number
  readonly committed: CommitOrigin
  /** Whether the task's commit for some input is missing from the group's offsets or from the processed offsets. */
  readonly isCommitMissing?: boolean
  /** The time of the last commit, in milliseconds since 1970; null if an earlier version made it. */
  readonly committedAt: number | null
  /**
   * Topics that may have lost tombstones before their tables saw them, such as recreated topics. Every commit records
   * them until the tables have been checked, in case the task stops first.
   */
  readonly unchecked: readonly string[]
}

/**
 * The offsets to commit. Their metadata has the watermark of each source, so that a late record is late for the next
 * worker, too.
 */
export function offsetsToCommit(
  { sources }: SubTopology,
  progress: Pick<Progress, 'offsets' | 'times'> &
    Partial<
      Pick<Progress, 'topicIds' | 'startOffsets' | 'unchecked' | 'version' | 'changelogs' | 'adopting' | 'schemas'>
    >,
  at: number,
): NewOffset[] {
  const { offsets, times, topicIds = {}, startOffsets, unchecked = [], version } = progress
  return offsets.map(({ topic, partition, offset }) => {
    const own = sources.filter((source) => source.topic === topic).map(({ name }) => [name, times[name] ?? {}] as const)
    const metadata = encodeMetadata(own, {
      id: topicIds[topic],
      version,
      schema: progress.schemas?.[topic],
      adopting: progress.adopting,
      offset,
      changelogs: progress.changelogs?.[topic],
      // The start offsets are stored with every topic, because the next application version may read only one of the
      // topics.
      ...(startOffsets ? { at, startOffsets } : {}),
      ...(unchecked.includes(topic) ? { isUnchecked: true } : {}),
    })
    return { topic, partition, offset, metadata }
  })
}

/** What the offsets of a group record about a task, apart from where it resumes. */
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
 * Returns the committed watermarks of a topic's sources. Sources are numbered, so adding or removing one can rename the
 * others. A renamed source starts from the topic's lowest watermark.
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
